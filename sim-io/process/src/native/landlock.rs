//! The second barrier: Linux itself keeps a node within its grants, should the policy have a bug.
//!
//! Landlock covers the contents and names of files. Depending on the kernel it also covers truncation (6.2), TCP (6.7), signals
//! and abstract Unix sockets (6.12), and named Unix sockets (7.1). Metadata and UDP rest on the policy alone.
//!
//! Invariant: it allows everything that the policy allows, so a run is the same without it.

use std::path::Path;
use std::{env, io};

use landlock::{
    ABI, Access, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, Scope,
    path_beneath_rules,
};

use super::grants::Grants;

/// The newest version whose restrictions are used. An older kernel enforces those that it has.
const VERSION: ABI = ABI::V9;

/// Whether nodes use Landlock. `SIM_LANDLOCK=0` is for file systems on which its rules do not work.
pub(crate) fn is_enabled() -> io::Result<bool> {
    match env::var_os("SIM_LANDLOCK") {
        None => Ok(true),
        Some(value) if value == "0" || value == "1" => Ok(value == "1"),
        Some(value) => {
            Err(io::Error::other(format!("invalid SIM_LANDLOCK `{}`: expected 0 or 1", value.display())))
        }
    }
}

/// Restricts this thread and those that it starts. Does nothing on a kernel without Landlock.
pub(crate) fn restrict(grants: &Grants) -> Result<(), RulesetError> {
    // A rule belongs to an inode, and those below `/proc/self` do not last. Landlock protects the memory and descriptors of
    // other processes without a rule.
    let paths = grants.paths().chain([Path::new("/proc")]);
    Ruleset::default()
        .handle_access(AccessFs::from_all(VERSION))?
        .handle_access(AccessNet::from_all(VERSION))?
        .scope(Scope::from_all(VERSION))?
        .create()?
        // To execute a file, Linux also needs the right to read it.
        .add_rules(path_beneath_rules(paths, AccessFs::from_read(VERSION)))?
        .restrict_self()
        .map(drop)
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the files and sockets are real")]
mod tests {
    use std::fs;
    use std::net::{TcpListener, TcpStream};
    use std::os::unix::fs::OpenOptionsExt;
    use std::os::unix::net::{UnixListener, UnixStream};
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};
    use std::rc::Rc;

    use rustix::process::{Pid, test_kill_process};

    use super::*;
    use crate::host_call::HostCall;
    use crate::native::policy::Reply;
    use crate::start::start;

    /// Starts a node process, lets Linux run all of its calls, and returns the result of `main`.
    fn without_policy(grants: Grants, main: impl FnOnce() -> String + 'static) -> String {
        let process = start(Box::new(|| Some(main())), &Rc::new(grants)).unwrap();
        loop {
            let call = process.listener.next().expect("the main function returns");
            if HostCall::of(&call) == Some(HostCall::Returned) {
                let [_, address, len, ..] = call.arguments;
                return String::from_utf8(process.memory().bytes(address, len as usize).unwrap()).unwrap();
            }
            process.reply(Reply::unchecked(&call));
        }
    }

    #[sim_io::test]
    fn landlock_holds_without_the_policy() {
        // SAFETY: with the flag 1, the call only returns the version.
        let version = unsafe { libc::syscall(libc::SYS_landlock_create_ruleset, 0_usize, 0_usize, 1) };
        assert!(version > 0, "this test needs a kernel with Landlock");
        let temporary = tempfile::tempdir().unwrap();
        let [folder, kept, new, hidden, socket] =
            ["readable", "readable/kept", "readable/new", "hidden", "socket"]
                .map(|name| temporary.path().join(name));
        fs::create_dir(&folder).unwrap();
        fs::write(&kept, "kept").unwrap();
        fs::copy("/bin/true", &hidden).unwrap();
        let (tcp, _unix) = (TcpListener::bind("127.0.0.1:0").unwrap(), UnixListener::bind(&socket).unwrap());
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let (address, foreign) = (tcp.local_addr().unwrap(), Pid::from_child(&child));

        let allowed = without_policy(Grants::new(&[folder], None), move || {
            let open = |path, flags| fs::File::options().read(true).custom_flags(flags).open(path).err();
            // With the version of Landlock that covers each.
            let attempts = [
                (1, "read a granted file", open(&kept, 0)),
                (1, "read a hidden file", open(&hidden, 0)),
                (1, "execute", Some(Command::new(&hidden).exec())),
                (1, "create", open(&new, libc::O_CREAT)),
                (3, "truncate", open(&kept, libc::O_TRUNC)),
                (1, "write", fs::write(&kept, "changed").err()),
                (1, "remove", fs::remove_file(&kept).err()),
                (1, "inspect a process", fs::read_link(format!("/proc/{}/fd/0", foreign.as_raw_pid())).err()),
                (4, "connect by TCP", TcpStream::connect(address).err()),
                (6, "signal", test_kill_process(foreign).err().map(io::Error::from)),
                (9, "connect to a Unix socket", UnixStream::connect(&socket).err()),
            ];
            let allowed = attempts.into_iter().filter(|(since, _, error)| {
                *since <= version
                    && error.as_ref().map(io::Error::kind) != Some(io::ErrorKind::PermissionDenied)
            });
            allowed.map(|(_, name, _)| name).collect::<Vec<_>>().join(", ")
        });
        assert_eq!(allowed, "read a granted file");
        assert!(child.wait().unwrap().success());
    }

    #[sim_io::test]
    fn a_variable_turns_landlock_off() {
        let hidden = tempfile::NamedTempFile::new().unwrap();
        let path = hidden.path().to_owned();
        // SAFETY: the test has a process of its own.
        let set = |value| unsafe { env::set_var("SIM_LANDLOCK", value) };
        set("0");
        assert_eq!(without_policy(Grants::new(&[], None), || format!("{:?}", fs::read(path))), "Ok([])");
        set("off");
        assert_eq!(is_enabled().unwrap_err().to_string(), "invalid SIM_LANDLOCK `off`: expected 0 or 1");
    }
}
