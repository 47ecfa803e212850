//! What a debugger's command can do to a run.

/// An action that does more than look.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// It has opened a file for writing, or changed a name or an attribute.
    ChangesFiles,
    /// It has opened a connection.
    Connects,
    /// It has sent a signal to a process that it has not started.
    Signals,
    /// It begins to sleep.
    Sleeps,
}
