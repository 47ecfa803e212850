//! The methods of [`Process`] that say how a program is supervised: as process 1 or under it, and with which stop signal.

use super::Process;
use crate::abi::Signal;
use crate::machine::Role;

impl Process {
    /// Makes the program process 1 of its node, as the command of a container is.
    ///
    /// It adopts orphans, and ignores the signals for which it has no handler. When it ends, all processes of the node are killed,
    /// also those of other programs. While the node has such a command, another one runs as an ordinary program.
    ///
    /// Unlike in Linux, `abort` still ends it with `SIGABRT`.
    #[must_use]
    pub fn process_one(mut self) -> Self {
        self.settings.role = self.settings.role.max(Role::ProcessOne);
        self
    }

    /// Runs the program under a minimal process 1, as `docker run --init` does. It takes precedence over [`Process::process_one`].
    ///
    /// That process reaps orphans and passes signals on. When the program ends, all processes of the node are killed.
    #[must_use]
    pub fn init(mut self) -> Self {
        self.settings.role = Role::UnderInit;
        self
    }

    /// Sets the signal that asks the program to shut down, as in a rolling deploy. The default is `SIGTERM`.
    ///
    /// # Panics
    /// Unless `signal` is 1 to 64.
    #[must_use]
    #[track_caller]
    pub fn stop_signal(mut self, signal: i32) -> Self {
        assert!(Signal::new(signal).is_ok(), "invalid stop signal {signal}: expected 1 to {}", Signal::LAST);
        self.settings.stop_signal = Some(Signal(signal));
        self
    }
}
