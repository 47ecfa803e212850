//! The environment of a command, and how a timeline stores it.
//!
//! | variable | in the timeline | at a replay |
//! |---|---|---|
//! | of the shell or the terminal | nothing | the command never has it |
//! | one of [`HARMLESS`] | its value | that value |
//! | any other, which may be a secret | an [`Outline`] | the shell's value, or else a stand-in of the same length; a tool gets no stand-in |
//!
//! Programs copy their environment, so even a variable that they ignore can move their holds. If the failure does not depend on that, a
//! timeline has only the [lean](Variables::lean) form: `HOME`, and the settings of tools.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use sim_runtime::rng::hash_bytes;

use faultrun_common::{Environment, has_secret, secrets_of};

/// They differ between shells, or lead to processes and descriptors that a node lacks. `*` stands for any ending.
const VOLATILE: &str = "_ PWD OLDPWD SHLVL PS1 PROMPT_COMMAND COLUMNS LINES TERM TERM_* TERMINAL_* COLORTERM LS_COLORS \
    WINDOW WINDOWID DISPLAY WAYLAND_DISPLAY XAUTHORITY STY TMUX* ZELLIJ* SSH_AUTH_SOCK SSH_AGENT_PID SSH_CLIENT \
    SSH_CONNECTION SSH_TTY GPG_TTY XDG_SESSION_* XDG_RUNTIME_DIR XDG_VTNR DBUS_* GNOME_* KONSOLE_* KITTY_* ALACRITTY_* \
    WEZTERM_* ITERM_* VTE_* WT_* WSL_INTEROP VSCODE_* INVOCATION_ID JOURNAL_STREAM SYSTEMD_EXEC_PID MAKEFLAGS \
    CARGO_MAKEFLAGS SIM_RUNTIME_ONE_RUN FAULTRUN_SECRET_*";

/// Their values are paths of this machine, numbers, or words that a tool defines. Each name is exact, since a family such as `UV_*`
/// also has options and URLs.
const HARMLESS: &str = "PATH HOME TMPDIR SHELL LD_LIBRARY_PATH USER LOGNAME TZ CI NO_COLOR SSL_CERT_DIR SSL_CERT_FILE \
    LANG LANGUAGE LC_ALL LC_COLLATE LC_CTYPE LC_MESSAGES LC_MONETARY LC_NUMERIC LC_TIME \
    XDG_CACHE_HOME XDG_CONFIG_HOME XDG_DATA_HOME \
    PYTHONPATH PYTHONHOME PYTHONHASHSEED PYTHONUNBUFFERED PYTHONDONTWRITEBYTECODE PYTHONOPTIMIZE PYTHONUTF8 PYTHONIOENCODING \
    PYTHONDEVMODE PYTHONFAULTHANDLER PYTHONASYNCIODEBUG PYTHONNOUSERSITE PYTEST_DISABLE_PLUGIN_AUTOLOAD PYENV_ROOT PYENV_VERSION \
    VIRTUAL_ENV VIRTUAL_ENV_PROMPT CONDA_PREFIX UV_CACHE_DIR UV_PROJECT_ENVIRONMENT NODE_ENV NODE_PATH JAVA_HOME CLASSPATH \
    GOROOT GOPATH GOCACHE GOMODCACHE GOTOOLCHAIN GODEBUG GOGC GOMAXPROCS GOTRACEBACK \
    RUST_BACKTRACE RUST_LIB_BACKTRACE RUST_LOG RUST_MIN_STACK RUST_TEST_THREADS RUST_TEST_NOCAPTURE RUST_RECURSION_COUNT \
    RUSTUP_HOME RUSTUP_TOOLCHAIN RUSTUP_TOOLCHAIN_SOURCE CARGO CARGO_HOME CARGO_MANIFEST_DIR CARGO_MANIFEST_PATH OUT_DIR \
    CARGO_TARGET_DIR CARGO_TARGET_TMPDIR CARGO_CRATE_NAME CARGO_BIN_NAME CARGO_PKG_NAME CARGO_PKG_VERSION CARGO_PKG_VERSION_MAJOR \
    CARGO_PKG_VERSION_MINOR CARGO_PKG_VERSION_PATCH CARGO_PKG_VERSION_PRE CARGO_PKG_RUST_VERSION CARGO_PKG_LICENSE CARGO_PKG_README";
/// cargo sets these for the executables of a package, so no shell has them at a replay.
const EXECUTABLES: &str = "CARGO_BIN_EXE_*";

/// Tools read these, so a lean timeline names them.
const SETTINGS: &str = "PATH LD_LIBRARY_PATH LANG LANGUAGE LC_* TZ USER LOGNAME PYTHON* PYTEST_* PYENV_* VIRTUAL_ENV* \
    NODE_ENV NODE_OPTIONS NODE_PATH CLASSPATH GOFLAGS GOPROXY GOTOOLCHAIN GODEBUG GOGC GOMAXPROCS GOTRACEBACK RUST_* RUSTUP_TOOLCHAIN* \
    CARGO_PKG_* CARGO_CRATE_NAME CARGO_BIN_* CARGO_TARGET_* UV_*";

/// The settings that name people.
const PERSONAL: &str = "USER LOGNAME CARGO_PKG_AUTHORS";
/// A lean timeline has these besides the settings.
const ESSENTIAL: &str = "HOME CARGO_MANIFEST_DIR JAVA_HOME GOROOT GOCACHE CARGO_HOME RUSTUP_HOME";

/// A byte of its checksum would help to guess a shorter secret.
const LONG_SECRET_BYTES: usize = 16;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    Value(String),
    Withheld(Outline),
}

/// Enough to notice that a value has changed, and too little to find it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Outline {
    bytes: u16,
    checksum: Option<u8>,
}

impl Outline {
    fn of(value: &str) -> Self {
        let checksum = (value.len() >= LONG_SECRET_BYTES).then(|| hash_bytes(0, value.as_bytes()) as u8);
        Self { bytes: value.len().try_into().unwrap_or(u16::MAX), checksum }
    }

    fn fits(&self, value: &str) -> bool {
        let other = Self::of(value);
        self.bytes == other.bytes && self.checksum.zip(other.checksum).is_none_or(|(was, is)| was == is)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Variables(BTreeMap<String, Stored>);

/// The variables of this process that a command gets.
pub(super) fn of_shell() -> Environment {
    let all =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    all.filter(|(name, _)| !is_volatile(name)).collect()
}

pub(super) fn is_volatile(name: &str) -> bool {
    is_in(VOLATILE, name)
}

/// Appends the folders of the `present` `PATH` if the `recorded` one lacks the command, or has lost a folder. Otherwise it stays, since
/// any change can alter the run.
pub(super) fn complete_path(recorded: &mut String, present: &str, lacks_command: bool) {
    let has = |path: &str, folder: &str| path.split(':').any(|entry| entry == folder);
    let is_lost =
        |folder: &str| folder.starts_with('/') && !Path::new(folder).is_dir() && !has(present, folder);

    if lacks_command || recorded.split(':').any(is_lost) {
        let added = Vec::from_iter(present.split(':').filter(|folder| !has(recorded, folder)));
        recorded.extend(added.into_iter().flat_map(|folder| [":", folder]));
    }
}

fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|it| it.strip_suffix('*').map_or(it == name, |start| name.starts_with(start)))
}

/// Whether the value may stand in a timeline.
fn is_harmless(name: &str, value: &str) -> bool {
    let is_listed = is_in(HARMLESS, name) || is_in(EXECUTABLES, name) && Path::new(value).is_file();
    value.is_empty() || is_listed && !has_secret(name, value)
}

/// The values that are not known to be harmless, and have the form of a password whatever their names are.
pub(super) fn possible_passwords(environment: &Environment) -> impl Iterator<Item = &String> {
    const LEAST_BYTES: usize = 8;

    let has_form = |value: &str| {
        let classes = [char::is_ascii_lowercase, char::is_ascii_uppercase, char::is_ascii_digit];
        let is_mixed = classes.iter().all(|is_of_class| value.contains(|letter| is_of_class(&letter)));
        is_mixed
            && value.len() >= LEAST_BYTES
            && !value.contains(' ')
            && !value.starts_with(['/', '.'])
            && !value.contains("://")
    };
    let others =
        environment.iter().filter(|(name, _)| !is_in(HARMLESS, name) && !is_in("LC_* CARGO_PKG_*", name));
    others.map(|(_, value)| value).filter(move |value| has_form(value))
}

impl Variables {
    pub(super) fn record(shell: &Environment) -> Self {
        let secrets = secrets_of(shell);
        let store = |name: &str, value: &str| {
            if is_harmless(name, value) && secrets.masked(value) == value {
                Stored::Value(value.to_owned())
            } else {
                Stored::Withheld(Outline::of(value))
            }
        };
        Self(shell.iter().map(|(name, value)| (name.clone(), store(name, value))).collect())
    }

    /// Removes the secrets that an earlier release has stored. Returns whether there were any.
    pub(super) fn withhold_secrets(&mut self) -> bool {
        let mut has_changed = false;
        for (name, stored) in &mut self.0 {
            if let Stored::Value(value) = stored
                && has_secret(name, value)
            {
                *stored = Stored::Withheld(Outline::of(value));
                has_changed = true;
            }
        }
        has_changed
    }

    /// Only the settings of tools, and those that are `quoted` in the command.
    pub(super) fn lean(&self, quoted: &[String]) -> Self {
        let is_needed = |name: &String| {
            is_in(SETTINGS, name) && !is_in(PERSONAL, name) || is_in(ESSENTIAL, name) || quoted.contains(name)
        };
        let mut lean = self.clone();
        lean.0.retain(|name, _| is_needed(name));
        lean
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let Stored::Value(value) = self.0.get(name)? else { return None };
        Some(value)
    }

    fn values_mut(&mut self) -> impl Iterator<Item = (&String, &mut String)> {
        self.0.iter_mut().filter_map(|(name, stored)| match stored {
            Stored::Value(value) => Some((name, value)),
            Stored::Withheld(_) => None,
        })
    }

    pub(super) fn change_values(&mut self, change: impl Fn(&str) -> String) {
        self.values_mut().for_each(|(_, value)| *value = change(value));
    }

    /// Replaces the paths outside `checkout` by those that `shell` has in the same variables.
    pub(super) fn take_tools_from(&mut self, shell: &Environment, checkout: &Path) {
        for (name, value) in self.values_mut().filter(|(_, value)| value.starts_with('/')) {
            let (own, others): (Vec<&str>, Vec<&str>) =
                value.split(':').partition(|path| Path::new(path).starts_with(checkout));
            if let Some(present) = shell.get(name).filter(|present| !others.is_empty() && **present != *value)
            {
                let added = present.split(':').filter(|path| !own.contains(path));
                *value = Vec::from_iter(own.iter().copied().chain(added)).join(":");
            }
        }
    }

    /// The names of those without a value.
    pub(super) fn withheld(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, stored)| matches!(stored, Stored::Withheld(_))).map(|(name, _)| name)
    }

    pub(super) fn restore(&self, shell: &Environment) -> Environment {
        let value = |name: &str, stored: &Stored| match (stored, shell.get(name)) {
            (Stored::Value(value), _) | (Stored::Withheld(_), Some(value)) => Some(value.clone()),
            // A tool would refuse a stand-in for its options. Only tests read what cargo says about their package.
            (Stored::Withheld(_), None) if is_in(SETTINGS, name) && !name.starts_with("CARGO_PKG_") => None,
            (Stored::Withheld(outline), None) => Some("?".repeat(outline.bytes.into())),
        };
        self.0.iter().filter_map(|(name, stored)| Some((name.clone(), value(name, stored)?))).collect()
    }

    /// Messages that name the variables in which `shell` differs, apart from those that are `set`. A lean timeline was seen not to need
    /// the variables that it lacks.
    pub(super) fn differences(&self, shell: &Environment, set: &Environment, is_lean: bool) -> Vec<String> {
        const KEPT: &str =
            "note: these variables differ in this shell, and stay as recorded unless `--set` changes them";
        const CHANGED: &str =
            "warning: these variables have changed, and the timeline lacks their old values";
        const MISSING: &str =
            "warning: the timeline lacks the values of these variables; set those that the command needs";
        let mut groups = BTreeMap::<_, Vec<&str>>::new();
        let new = shell.keys().filter(|name| !is_lean && !self.0.contains_key(*name));
        for name in self.0.keys().chain(new).filter(|name| !set.contains_key(*name)) {
            let message = match (self.0.get(name), shell.get(name)) {
                // `go test` and cargo add folders of their own to those of the shell.
                (Some(Stored::Value(old)), Some(now))
                    if name.ends_with("PATH") && format!(":{old}:").contains(&format!(":{now}:")) =>
                {
                    continue;
                }
                (Some(Stored::Value(old)), Some(now)) if old != now => KEPT,
                (Some(Stored::Withheld(old)), Some(now)) if !old.fits(now) => CHANGED,
                (Some(Stored::Withheld(_)), None) => MISSING,
                (None, _) => KEPT,
                _ => continue,
            };
            groups.entry(message).or_default().push(name);
        }
        groups.iter().map(|(message, names)| format!("{message}: {}", names.join(", "))).collect()
    }
}
