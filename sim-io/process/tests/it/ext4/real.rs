//! A real ext4 in an image, and what a power loss would leave of it: a copy of the mounted image, recovered by mounting it.
//!
//! Images are files in memory, and their mounts have no path. The kernel removes both, and the loop device, with the last
//! descriptor, so nothing stays behind when a test fails or is killed.

use std::ffi::CStr;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::Command;
use std::ptr::null;

use rustix::fs::{MemfdFlags, SeekFrom, memfd_create, seek};

use super::calls::{Caller, check};
use super::state::State;

const IMAGE_BYTES: u64 = 16 << 20;

fn path_of(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd()).into()
}

fn empty_image() -> io::Result<File> {
    let image = File::from(memfd_create("ext4", MemfdFlags::CLOEXEC)?);
    image.set_len(IMAGE_BYTES)?;
    Ok(image)
}

/// Copies an image without its holes.
fn copy(image: &File) -> io::Result<File> {
    let (copy, mut end) = (empty_image()?, 0);
    while let Ok(start) = seek(image, SeekFrom::Data(end)) {
        end = seek(image, SeekFrom::Hole(start))?;
        let mut bytes = vec![0; (end - start) as usize];
        image.read_exact_at(&mut bytes, start)?;
        copy.write_all_at(&bytes, start)?;
    }
    Ok(copy)
}

/// A free loop device for `image`, which is released when it is closed.
fn attach(image: &File) -> io::Result<File> {
    const LOOP_CTL_GET_FREE: libc::Ioctl = 0x4C82;
    const LOOP_CONFIGURE: libc::Ioctl = 0x4C0A;
    const LO_FLAGS_AUTOCLEAR: u32 = 4;
    // `struct loop_config`, with `fd` and `info.lo_flags`.
    let mut config = [0_u32; 76];
    (config[0], config[15]) = (image.as_raw_fd() as u32, LO_FLAGS_AUTOCLEAR);
    let control = File::open("/dev/loop-control")?;
    loop {
        // SAFETY: it takes no argument.
        let number = check(unsafe { libc::ioctl(control.as_raw_fd(), LOOP_CTL_GET_FREE) })?;
        let device = File::options().read(true).write(true).open(format!("/dev/loop{number}"))?;
        // SAFETY: `config` has the size of the struct, and outlives the call.
        match check(unsafe { libc::ioctl(device.as_raw_fd(), LOOP_CONFIGURE, config.as_ptr()) }) {
            // Somebody else has taken the device.
            Err(error) if error.raw_os_error() == Some(libc::EBUSY) => {}
            result => return result.map(|_| device),
        }
    }
}

/// Mounts an image with the default options, but without the timer that commits. Returns its root.
fn mount(image: &File) -> io::Result<OwnedFd> {
    const FSCONFIG_SET_STRING: u32 = 1;
    const FSCONFIG_CMD_CREATE: u32 = 6;
    const CLOEXEC: u32 = 1;
    let device = attach(image)?;
    let source = std::ffi::CString::new(path_of(&device).into_os_string().into_encoded_bytes())?;
    let options: [(&CStr, &CStr); 2] = [(c"source", &source), (c"commit", c"3600")];
    // SAFETY: the strings outlive the calls, and each descriptor is new.
    unsafe {
        let owned = |result| check(result).map(|fd| OwnedFd::from_raw_fd(fd));
        let context = owned(libc::syscall(libc::SYS_fsopen, c"ext4".as_ptr(), CLOEXEC))?;
        let fd = context.as_raw_fd();
        for (key, value) in options {
            check(libc::syscall(
                libc::SYS_fsconfig,
                fd,
                FSCONFIG_SET_STRING,
                key.as_ptr(),
                value.as_ptr(),
                0,
            ))?;
        }
        check(libc::syscall(libc::SYS_fsconfig, fd, FSCONFIG_CMD_CREATE, null::<u8>(), null::<u8>(), 0))?;
        owned(libc::syscall(libc::SYS_fsmount, fd, CLOEXEC, 0))
    }
}

/// A formatted image.
pub struct Ext4(File);

impl Ext4 {
    pub fn new() -> io::Result<Self> {
        let image = empty_image()?;
        let options = "-q -b 4096 -N 64 -O ^fast_commit -E lazy_itable_init=0".split(' ');
        let output = Command::new("mkfs.ext4").args(options).arg(path_of(&image)).output()?;
        if !output.status.success() {
            return Err(io::Error::other(format!("mkfs.ext4: {}", String::from_utf8_lossy(&output.stderr))));
        }
        Ok(Self(image))
    }

    /// Lets `act` make calls in an empty folder, and returns what a power loss leaves of it.
    pub fn after(&self, act: impl FnOnce(&mut Caller<'_>) -> io::Result<()>) -> io::Result<State> {
        const FOLDER: &str = "test";
        let image = copy(&self.0)?;
        let mounted = mount(&image)?;
        let root = path_of(&mounted).join(FOLDER);
        fs::create_dir(&root)?;
        File::open(&root)?.sync_all()?;
        let mut caller = Caller { root: &root, open: Vec::new() };
        act(&mut caller)?;
        let recovered = mount(&copy(&image)?)?;
        State::read(&path_of(&recovered).join(FOLDER))
    }
}
