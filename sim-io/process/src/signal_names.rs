//! The names of Linux's signals.

/// Without `SIG`, from signal 1 on.
pub(crate) const NAMES: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP \
    TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";

/// `SIGSEGV`, or `signal 40` for one without a name.
pub fn signal_name(number: i32) -> String {
    let name = NAMES.split(' ').zip(1..).find(|(_, known)| *known == number);
    name.map_or_else(|| format!("signal {number}"), |(name, _)| format!("SIG{name}"))
}

/// The number of a signal, as Docker reads it: `SIGQUIT`, `quit`, `3` or `SIGRTMIN+3`.
pub fn signal_number(text: &str) -> Option<i32> {
    const FIRST_REALTIME: i32 = 34;
    const LAST: i32 = 64;
    if let Ok(number) = text.parse::<i32>() {
        return (1..=LAST).contains(&number).then_some(number);
    }
    let text = text.to_ascii_uppercase();
    let name = match text.strip_prefix("SIG").unwrap_or(&text) {
        "CLD" => "CHLD",
        "IOT" => "ABRT",
        "POLL" => "IO",
        "RTMIN" => return Some(FIRST_REALTIME),
        "RTMAX" => return Some(LAST),
        name => name,
    };
    let offset = |prefix: &str| {
        name.strip_prefix(prefix)?.parse::<i32>().ok().filter(|offset| (1..=15).contains(offset))
    };
    let standard = NAMES.split(' ').zip(1..).find(|(known, _)| *known == name).map(|(_, number)| number);
    standard.or_else(|| Some(FIRST_REALTIME + offset("RTMIN+")?)).or_else(|| Some(LAST - offset("RTMAX-")?))
}

#[cfg(test)]
mod tests {
    use super::signal_number;

    #[test]
    fn reads_names_and_numbers() {
        let valid = ["SIGQUIT", "quit", "3", "SigWinch", "SIGRTMIN+3", "RTMAX-1", "SIGIOT", "64"];
        assert_eq!(valid.map(signal_number), [3, 3, 3, 28, 37, 63, 6, 64].map(Some));
        for invalid in ["", "SIG", "0", "65", "-9", "SIG9", "RTMIN+16", "RTMIN+-1", "TERM "] {
            assert_eq!(signal_number(invalid), None, "{invalid:?}");
        }
    }
}
