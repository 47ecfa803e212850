//! The arguments of `#[tokio::test]`.

/// The end of the error for an unknown argument.
pub(crate) const ARGUMENTS: &str = ", or tokio's `flavor`, `worker_threads`, `start_paused` or `crate`";

#[derive(Default)]
pub(crate) struct Flavor {
    is_given: bool,
    has_threads: bool,
    is_local: bool,
    worker_threads: Option<usize>,
    starts_paused: bool,
}

impl Flavor {
    /// Returns whether the argument is one of tokio's.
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

    /// The last argument of `sim_tokio::attribute::run`.
    pub(crate) fn expression(&self) -> Result<String, String> {
        let Self { is_given, has_threads, is_local, worker_threads, starts_paused } = *self;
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
                builder: || {{
                    let mut builder = ::sim_tokio::attribute::Builder::{new}();
                    builder.enable_all(){setting};
                    builder
                }},
            }})"
        ))
    }
}
