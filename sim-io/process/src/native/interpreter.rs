//! The files that Linux loads in one `execve`: the program, the interpreter of a script, and the dynamic linker.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use sim_binary::Header;

/// Linux reads this much of a script (`BINPRM_BUF_SIZE`).
const HEAD_BYTES: usize = 256;

pub(crate) fn interpreter(file: &File) -> Option<PathBuf> {
    match Format::of(file)? {
        Format::Script { interpreter, .. } => Some(interpreter),
        Format::Elf { linker } => linker,
        Format::ForeignElf => None,
    }
}

/// The kind of an executable file.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Format {
    Script {
        interpreter: PathBuf,
        argument: Option<std::ffi::OsString>,
    },
    Elf {
        linker: Option<PathBuf>,
    },
    /// For another architecture or word size.
    ForeignElf,
}

impl Format {
    pub(crate) fn of(file: &File) -> Option<Self> {
        match Header::of(file) {
            Some(header) if header.is_native => Some(Self::Elf { linker: dynamic_linker(file, &header) }),
            Some(_) => Some(Self::ForeignElf),
            None => Self::of_script(read(file, 0, HEAD_BYTES)?.strip_prefix(b"#!")?),
        }
    }

    /// All words after the interpreter are one argument. That may be cut off, but the interpreter may not.
    fn of_script(head: &[u8]) -> Option<Self> {
        fn trimmed(text: &[u8]) -> Option<&OsStr> {
            let is_text = |byte| !b" \t".contains(byte);
            Some(OsStr::from_bytes(&text[text.iter().position(is_text)?..=text.iter().rposition(is_text)?]))
        }
        let line = head.split(|byte| b"\n\0".contains(byte)).next()?;
        let mut parts = trimmed(line)?.as_bytes().splitn(2, |byte| b" \t".contains(byte));
        let (name, argument) = (parts.next()?, parts.next().and_then(trimmed).map(OsStr::to_owned));
        let is_cut_off = line.len() == HEAD_BYTES - 2 && argument.is_none() && line.ends_with(name);
        (!is_cut_off).then(|| Self::Script { interpreter: OsStr::from_bytes(name).into(), argument })
    }
}

fn dynamic_linker(file: &File, header: &Header) -> Option<PathBuf> {
    let segment = header.segments(file).into_iter().find(|segment| segment.kind == libc::PT_INTERP)?;
    let bytes = read(file, segment.offset, libc::PATH_MAX as usize)?;
    let name = bytes.split(|byte| *byte == 0).next().filter(|name| !name.is_empty())?;
    Some(OsStr::from_bytes(name).into())
}

/// At most `len` bytes.
fn read(file: &File, offset: u64, len: usize) -> Option<Vec<u8>> {
    let mut bytes = vec![0; len];
    let count = file.read_at(&mut bytes, offset).ok()?;
    bytes.truncate(count);
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::hash_bytes;

    use super::*;
    use crate::native::memory::create_memory_file;

    fn interpreter_of(bytes: &[u8]) -> Option<PathBuf> {
        let file = create_memory_file("program").unwrap();
        file.write_all_at(bytes, 0).unwrap();
        interpreter(&file)
    }

    #[test]
    fn a_script_names_its_interpreter_in_the_first_word() {
        for script in ["#!/bin/sh", "#!/bin/sh\nls", "#! \t/bin/sh -e\n"] {
            assert_eq!(interpreter_of(script.as_bytes()), Some("/bin/sh".into()), "{script:?}");
        }
        for script in ["", "#!", "#! \n/bin/sh", " #!/bin/sh"] {
            assert_eq!(interpreter_of(script.as_bytes()), None, "{script:?}");
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "programs are real files")]
    fn a_damaged_executable_gives_a_valid_path_or_none() {
        let intact = read(&File::open("/proc/self/exe").unwrap(), 0, 2_048).unwrap();
        assert!(interpreter_of(&intact).is_some_and(|linker| linker.is_file()));
        for seed in 0..2_000 {
            let random = |draw: u8| hash_bytes(seed, &[draw]) as usize;
            let mut bytes = intact.clone();
            (1..8).for_each(|draw| bytes[random(draw) % HEAD_BYTES] = random(draw + 8) as u8);
            bytes.truncate(random(0) % intact.len());
            if let Some(path) = interpreter_of(&bytes) {
                let name = path.as_os_str().as_bytes();
                assert!(!name.is_empty() && !name.contains(&0), "seed {seed}: {path:?}");
            }
        }
    }
}
