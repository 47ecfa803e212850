//! The arguments that only the body of a tokio test has: those of `#[tokio::test]`, and its date.

/// The end of the error for an unknown argument.
pub(crate) const ARGUMENTS: &str =
    ", or `start_date`, or tokio's `flavor`, `worker_threads`, `start_paused` or `crate`";

#[derive(Default)]
pub(crate) struct Flavor {
    is_given: bool,
    has_threads: bool,
    is_local: bool,
    worker_threads: Option<usize>,
    starts_paused: bool,
    start_date: Option<(u32, u32, u32)>,
}

impl Flavor {
    /// Returns whether the argument is one of these.
    pub(crate) fn read(&mut self, name: &str, value: &str) -> Result<bool, String> {
        let invalid = |expected| format!("invalid argument `{name} = {value}`: expected {expected}");
        match (name, value) {
            ("flavor", "\"current_thread\"") => self.has_threads = false,
            ("flavor", "\"multi_thread\"") => self.has_threads = true,
            ("flavor", "\"local\"") => self.is_local = true,
            ("flavor", _) => return Err(invalid("\"current_thread\", \"local\" or \"multi_thread\"")),
            ("worker_threads", _) => {
                let count = value.parse().ok().filter(|count| *count > 0);
                self.worker_threads = Some(count.ok_or_else(|| invalid("a number above 0"))?);
            }
            ("start_paused", _) => {
                self.starts_paused = value.parse().map_err(|_| invalid("`true` or `false`"))?
            }
            ("start_date", _) => {
                let expected = "a day in the years 1970 to 2261, such as \"2026-06-01\"";
                self.start_date = Some(read_date(value).ok_or_else(|| invalid(expected))?);
            }
            // Under any name, it is the tokio that `sim-tokio` uses.
            ("crate", _) => {}
            _ => return Ok(false),
        }
        self.is_given = true;
        Ok(true)
    }

    pub(crate) fn is_given(&self) -> bool {
        self.is_given
    }

    /// The last argument of `sim_tokio::attribute::run`. `simulated` is what the test has that needs a simulation.
    pub(crate) fn settings(&self, simulated: Option<&str>, names_seeds: bool) -> Result<String, String> {
        Ok(format!(
            "::sim_tokio::attribute::Settings {{
                flavor: {},
                start_date: ::core::option::Option::{:?},
                simulated: ::core::option::Option::{simulated:?},
                names_seeds: {names_seeds},
                package_folder: ::core::env!(\"CARGO_MANIFEST_DIR\"),
                build_folders: {BUILD_FOLDERS},
            }}",
            self.expression()?,
            self.start_date
        ))
    }

    fn expression(&self) -> Result<String, String> {
        let Self { is_given, has_threads, is_local, worker_threads, starts_paused, .. } = *self;
        if !is_given {
            return Ok("::core::option::Option::None".to_owned());
        }

        let setting = match (has_threads, worker_threads, starts_paused) {
            (false, Some(_), _) => {
                return Err("`worker_threads` requires `flavor = \"multi_thread\"`".to_owned());
            }
            (true, _, true) => return Err("`start_paused` requires `flavor = \"current_thread\"`".to_owned()),
            (true, Some(count), false) => format!(".worker_threads({count})"),
            (false, None, true) => ".start_paused(true)".to_owned(),
            (_, None, false) => String::new(),
        };
        let new = if has_threads { "new_multi_thread" } else { "new_current_thread" };
        Ok(format!(
            "::core::option::Option::Some(::sim_tokio::attribute::Flavor {{
                has_threads: {has_threads},
                is_local: {is_local},
                starts_paused: {starts_paused},
                builder: || {{
                    let mut builder = ::sim_tokio::attribute::Builder::{new}();
                    builder.enable_all(){setting};
                    builder
                }},
            }})"
        ))
    }
}

/// The value of `sim_tokio::attribute::BuildFolders`.
pub(crate) const BUILD_FOLDERS: &str =
    "[::core::option_env!(\"CARGO_TARGET_TMPDIR\"), ::core::option_env!(\"OUT_DIR\")]";

/// Reads a literal such as `"2026-06-01"`, if `Simulation::start_date` accepts that day. A panic there would satisfy `#[should_panic]`.
fn read_date(literal: &str) -> Option<(u32, u32, u32)> {
    let parts = literal.strip_prefix('"')?.strip_suffix('"')?.split('-');
    let numbers: Vec<u32> = parts.map(|part| part.parse().ok()).collect::<Option<_>>()?;
    let [year @ 1970..=2261, month @ 1..=12, day] = numbers[..] else { return None };

    let is_leap_year = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let days = match month {
        2 => 28 + u32::from(is_leap_year),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    (1..=days).contains(&day).then_some((year, month, day))
}
