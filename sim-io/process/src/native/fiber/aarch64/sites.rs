//! Finds each `svc #0` of this process, and replaces it by a jump to a stub.
//!
//! Only sections of code are searched: the constants in the same segment can have the same bytes. Other threads may run meanwhile, since
//! the architecture allows the exchange of these two instructions.
#![expect(clippy::disallowed_methods, reason = "the code comes from real files")]

use std::ffi::{c_int, c_void};
use std::fs::{self, File};
use std::io;
use std::ops::Range;

use sim_binary::Header;

use super::Stub;
use crate::native::fiber::switch::{real_call, untrapped_code};
use crate::native::memory::page_bytes;

const SVC: u32 = 0xd400_0001;
/// `mov x8, #139`. The return from a signal handler needs the stack of its caller, and unwinders know it by these instructions.
const BEFORE_SIGRETURN: u32 = 0xd280_1168;
const SHF_EXECINSTR: u64 = 4;

/// The reach of a jump.
const REACH: u64 = 128 << 20;
/// Room for stubs is looked for in such steps.
const STEP: u64 = 1 << 20;

const RUNNABLE: c_int = libc::PROT_READ | libc::PROT_EXEC;

unsafe extern "C" {
    fn __clear_cache(start: *mut c_void, end: *mut c_void);
}

/// The instruction at `from` that jumps to `to`.
pub(super) fn jump(from: u64, to: u64) -> u32 {
    0x1400_0000 | (to.wrapping_sub(from) >> 2) as u32 & 0x03ff_ffff
}

/// The addresses of the pages that have stubs.
pub(super) struct Stubs(Vec<Range<u64>>);

impl Stubs {
    pub(super) const NONE: Self = Self(Vec::new());

    /// Code that has its stubs stays as it is.
    pub(super) fn cover_process(&mut self) -> io::Result<()> {
        let maps = fs::read("/proc/self/maps")?;
        let maps = String::from_utf8_lossy(&maps);
        let mappings = maps.lines().filter_map(Mapping::of_code).filter(|it| it.path != "[vdso]");

        for mapping in mappings {
            if self.0.iter().any(|pages| pages.contains(&mapping.range.start)) {
                continue;
            }
            let sites = mapping.sites().ok_or_else(|| mapping.obstacle())?;
            self.cover(&sites).map_err(|error| {
                io::Error::other(format!(
                    "the system calls of {} cannot be redirected: {error}",
                    mapping.path
                ))
            })?;
        }
        Ok(())
    }

    /// `sites` are in ascending order, and in one mapping. The executable can be larger than the reach of a jump.
    fn cover(&mut self, sites: &[u64]) -> io::Result<()> {
        for near in sites.chunk_by(|one, next| one / (REACH / 8) == next / (REACH / 8)) {
            let span = near[0]..near[near.len() - 1] + 4;
            let pages = map_near(&span, size_of::<Stub>() as u64 * near.len() as u64)?;
            self.0.push(pages.clone());
            let places = || near.iter().copied().zip((pages.start..).step_by(size_of::<Stub>()));

            for (site, address) in places() {
                // SAFETY: the pages are new, and have room for all.
                unsafe { (address as *mut Stub).write(Stub::new(site, address)) };
            }
            publish(&pages)?;

            protect(&span, RUNNABLE | libc::PROT_WRITE)?;
            for (site, address) in places() {
                // SAFETY: the instruction is writable, and its stub has the same effect on a thread that is no fiber.
                unsafe { (site as *mut u32).write_volatile(jump(site, address)) };
            }
            publish(&span)?;
        }
        Ok(())
    }
}

/// An executable line of `/proc/self/maps`.
struct Mapping<'a> {
    range: Range<u64>,
    is_constant: bool,
    offset: u64,
    /// Empty for anonymous memory.
    path: &'a str,
}

impl<'a> Mapping<'a> {
    fn of_code(line: &'a str) -> Option<Self> {
        let [range, access, offset, _device, _inode, path] =
            *Vec::from_iter(line.splitn(6, ' ').chain([""])).first_chunk()?;
        let (start, end) = range.split_once('-').filter(|_| access.contains('x'))?;
        let number = |text| u64::from_str_radix(text, 16).ok();
        Some(Self {
            range: number(start)?..number(end)?,
            is_constant: access == "r-xp",
            offset: number(offset)?,
            path: path.trim_start(),
        })
    }

    /// The addresses of its system calls. `None` unless it is the unchanging code of an ELF file with sections.
    fn sites(&self) -> Option<Vec<u64>> {
        // The file of the executable may have been replaced.
        let is_own = fs::read_link("/proc/self/exe").is_ok_and(|own| own.as_os_str() == self.path);
        let file = File::open(if is_own { "/proc/self/exe" } else { self.path }).ok()?;
        let sections = Header::of(&file).filter(|_| self.is_constant)?.sections(&file);
        let base = self.range.start.wrapping_sub(self.offset);

        let mut sites = Vec::new();
        for section in sections.iter().filter(|section| section.flags & SHF_EXECINSTR != 0) {
            let start = section.offset.max(self.offset);
            let end = section.offset.saturating_add(section.len).min(self.range.end.wrapping_sub(base));
            // SAFETY: that part of the file is mapped, and only this module changes it.
            sites.extend(unsafe { calls_in(base.wrapping_add(start), end.saturating_sub(start)) });
        }
        sites.sort_unstable();
        (!sections.is_empty()).then_some(sites)
    }

    fn obstacle(&self) -> io::Error {
        let code = if self.path.starts_with('/') { self.path } else { "generated code" };
        io::Error::other(format!("the process has {code}, whose system calls cannot be trapped on AArch64"))
    }
}

/// # Safety
/// So many `bytes` can be read at `start`.
unsafe fn calls_in(start: u64, bytes: u64) -> Vec<u64> {
    let (end, pattern) = (start + bytes, SVC.to_le_bytes());
    let mut sites = Vec::new();
    let mut from = start;
    while from < end {
        // SAFETY: says the caller. Unlike our code, libc's search is fast in a debug build.
        let found =
            unsafe { libc::memmem(from as _, (end - from) as usize, pattern.as_ptr().cast(), 4) } as u64;
        if found == 0 {
            break;
        }

        // SAFETY: that word is within those bytes, and aligned.
        let ends_handler =
            || found >= start + 4 && unsafe { *((found - 4) as *const u32) } == BEFORE_SIGRETURN;
        if found.is_multiple_of(4) && !ends_handler() && !untrapped_code().contains(&found) {
            sites.push(found);
        }
        from = found + 1;
    }
    sites
}

/// Maps writable pages from which all of `span` is within reach. Lower addresses come first: the heap grows above the executable.
fn map_near(span: &Range<u64>, bytes: u64) -> io::Result<Range<u64>> {
    const FLAGS: c_int = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE;
    const PROTECTION: c_int = libc::PROT_READ | libc::PROT_WRITE;

    let bytes = bytes.next_multiple_of(page_bytes());
    let lowest = span.end.saturating_sub(REACH).next_multiple_of(STEP) + STEP;
    let mut places = (lowest..span.start + REACH - STEP - bytes).step_by(STEP as usize);
    // SAFETY: no mapping is replaced.
    let map = |at: u64| unsafe { libc::mmap(at as _, bytes as usize, PROTECTION, FLAGS, -1, 0) } as u64;
    let start =
        places.find(|at| map(*at) == *at).ok_or_else(|| io::Error::other("there is no room near them"))?;
    Ok(start..start + bytes)
}

/// Lets all threads run the instructions that were written to `range`.
fn publish(range: &Range<u64>) -> io::Result<()> {
    // SAFETY: the range is mapped.
    unsafe { __clear_cache(range.start as _, range.end as _) };
    protect(range, RUNNABLE)
}

/// It bypasses the stubs, which would take it for the arrival of new code.
fn protect(range: &Range<u64>, protection: c_int) -> io::Result<()> {
    let start = range.start / page_bytes() * page_bytes();
    // SAFETY: the pages stay executable.
    match unsafe { real_call(libc::SYS_mprotect, &[start, range.end - start, protection as u64, 0, 0, 0]) } {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error as c_int)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &str = "aaaab000-aaaac000 r-xp 00010000 fe:01 42       /lib/with space.so";

    #[test]
    fn only_lines_of_code_are_read() {
        let mapping = Mapping::of_code(LINE).unwrap();
        assert_eq!((mapping.range, mapping.offset), (0xaaaa_b000..0xaaaa_c000, 0x1_0000));
        assert_eq!(mapping.path, "/lib/with space.so");

        let generated = Mapping::of_code("1000-2000 rwxp 00000000 00:00 0").unwrap();
        assert!(generated.path.is_empty() && generated.sites().is_none());
        assert!(Mapping::of_code(&LINE.replace("r-xp", "r--p")).is_none());
    }

    #[test]
    fn a_cut_line_has_the_same_range_or_none() {
        for end in 0..LINE.len() {
            assert!(Mapping::of_code(&LINE[..end]).is_none_or(|it| it.range.end == 0xaaaa_c000), "{end}");
        }
    }
}
