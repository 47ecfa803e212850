//! The parts of a container engine that `faultrun` supplies to a node.

use std::ffi::OsString;
use std::rc::Rc;

/// The protocol that carries a DNS message.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Transport {
    /// One message in a datagram.
    Udp,
    /// Messages in a stream.
    Tcp,
}

/// Returns the answer to a DNS message, if that gets one.
pub type NameServer = Rc<dyn Fn(&[u8], Transport) -> Option<Vec<u8>>>;

/// A program that the simulator carries out itself. It gets the arguments. An error is printed, and gives the exit status 2.
pub type BuiltIn = fn(&[OsString]) -> Result<(), String>;

/// The namespaces that outlast the restart of a container, because they are not its own.
#[derive(Copy, Clone, Default, Debug)]
pub struct KeptNamespaces {
    /// Connections keep their ports.
    pub network: bool,
    /// `/dev/shm` and the objects of System V stay.
    pub ipc: bool,
}
