//! The place of a process in a pipeline.

use super::{Ended, Process};
use crate::abi::Fd;
use crate::child_end::{ChildEnd, StandardPipes};
use crate::objects::pipe::PipeEnd;

impl Process {
    pub(super) fn standard_pipes(&self) -> StandardPipes {
        let pipe = |number| Some(self.descriptors.get(Fd(number)).ok()?.downcast::<PipeEnd>()?.pipe.inode());
        StandardPipes { input: pipe(0), output: pipe(1) }
    }

    /// Its status as a shell reports it, if it has ended.
    pub(super) fn shell_status(&self) -> Option<u8> {
        Some(match self.ended()? {
            Ended::Exited(status) => status as u8,
            Ended::Killed(signal) => 128 + signal as u8,
            Ended::Returned(error) => error.is_some().into(),
        })
    }

    /// Describes a process that has ended, and is not yet released.
    pub(crate) fn child_end(&self) -> Option<ChildEnd> {
        let status = self.shell_status()?;
        let parent = self.parent_process()?;
        let pipes = self.first_pipes.get().unwrap_or_else(|| self.standard_pipes());
        let shares_output = pipes.output == parent.standard_pipes().output;
        Some(ChildEnd {
            program: self.program_name(),
            parent: parent.program_name(),
            status,
            pipes,
            shares_output,
        })
    }
}
