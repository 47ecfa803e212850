//! Numbers of bytes as users write and read them, and the limit on the size of an image.

use std::fmt;
use std::str::FromStr;

use clap::Args;
use sim_runtime::marks::HELP;

const UNITS: [&str; 4] = ["K", "M", "G", "T"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Size(pub(super) u64);

impl FromStr for Size {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
        let power = match unit {
            "" => Some(0),
            _ => UNITS.iter().position(|known| *known == unit.trim_end_matches("iB")).map(|index| index + 1),
        };
        let bytes = number
            .parse()
            .ok()
            .zip(power)
            .and_then(|(number, power)| u64::checked_mul(number, 1 << (10 * power)));
        bytes.map(Self).ok_or("expected a number of bytes with an optional unit K, M, G or T, as in `40G`")
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.0.max(1).ilog2() as usize / 10).min(UNITS.len()) {
            0 => write!(f, "{} B", self.0),
            power => {
                let tenths = (u128::from(self.0) * 10) >> (10 * power);
                write!(f, "{}.{} {}iB", tenths / 10, tenths % 10, UNITS[power - 1])
            }
        }
    }
}

#[derive(Args, Clone, Copy, Debug)]
pub(super) struct Limit {
    /// Refuse an archive or an unpacked image that is larger.
    #[arg(long, value_name = "SIZE", default_value = "16G")]
    pub(super) max_size: Size,
}

impl Limit {
    pub(super) fn check(self, bytes: u64) -> std::io::Result<()> {
        if bytes <= self.max_size.0 {
            return Ok(());
        }
        let message = format!("it is larger than {}{HELP}raise the limit with --max-size", self.max_size);
        Err(std::io::Error::other(message))
    }
}
