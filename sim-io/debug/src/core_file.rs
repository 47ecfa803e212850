//! Writes an ELF core file, as Linux would for the process that the program takes itself to be.
//!
//! ```text
//!   header │ segments │ notes: process, auxiliary vector, mapped files, registers of each thread │ memory
//! ```
//!
//! Memory that the process has not touched is left out: a debugger takes it from the mapped file, or reads zeros.
//! Not here: those files (`sysroot`).

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::ops::Range;

use sim_binary::{HEADER_BYTES, MACHINE, PT_LOAD, SEGMENT_BYTES};
use sim_guard::unwatched;
use sim_process::inspect::{Mapping, ProcessView, ThreadView};

const PAGE_BYTES: u64 = 4_096;
const CHUNK_BYTES: u64 = 1 << 20;
/// Touched pages that are closer share a segment, since a file can have only 65,534.
const MAX_GAP_BYTES: u64 = 256 << 10;

const ET_CORE: u16 = 4;
const PT_NOTE: u64 = 4;
const NT_PRSTATUS: u32 = 1;
const NT_PRFPREG: u32 = 2;
const NT_PRPSINFO: u32 = 3;
const NT_AUXV: u32 = 6;
const NT_SIGINFO: u32 = 0x5349_4749;
const NT_FILE: u32 = 0x4649_4c45;

/// A range of addresses, of which the file has the beginning.
struct Segment {
    range: Range<u64>,
    stored_bytes: u64,
    flags: u64,
}

/// Writes a core file of `process` to the empty file `out`. A debugger begins in `current_thread`, and shows `signal` as the
/// cause.
///
/// # Errors
/// Those of `out`, and if the process has ended or has no such thread.
pub fn write_core(
    process: &ProcessView,
    current_thread: u32,
    signal: Option<i32>,
    out: &mut File,
) -> io::Result<()> {
    let mappings = process.mappings();
    let notes = notes(process, &mappings, current_thread, signal.unwrap_or(0))?;
    let segments: Vec<_> = mappings.iter().flat_map(|mapping| segments_of(process, mapping)).collect();
    let count = u16::try_from(segments.len() + 1).ok().filter(|count| *count < u16::MAX);
    let count = count.ok_or_else(|| io::Error::other("the process has too many mappings for a core file"))?;

    let mut head = header(count);
    let notes_at = HEADER_BYTES + u64::from(count) * SEGMENT_BYTES;
    put_words(&mut head, &[PT_NOTE, notes_at, 0, 0, notes.len() as u64, 0, 4]);
    let mut end = (notes_at + notes.len() as u64).next_multiple_of(PAGE_BYTES);
    unwatched(|| {
        for Segment { range, stored_bytes, flags } in &segments {
            let len = range.end - range.start;
            put_words(
                &mut head,
                &[u64::from(PT_LOAD) | flags << 32, end, range.start, 0, *stored_bytes, len, PAGE_BYTES],
            );
            copy(process, range.start..range.start + stored_bytes, out, end)?;
            end += stored_bytes;
        }
        out.rewind()?;
        out.write_all(&[head, notes].concat())?;
        out.set_len(end)
    })
}

/// Whether a debugger can take the pages that the process has not written from the mapped file.
pub(crate) fn is_backed(mapping: &Mapping) -> bool {
    mapping.real.is_some() && !(mapping.is_shared && mapping.is_writable)
}

fn segments_of(process: &ProcessView, mapping: &Mapping) -> Vec<Segment> {
    let Range { start, end } = mapping.range;
    let own = || process.own_pages(mapping);
    let first = |bytes: u64| Vec::from_iter(Some(start..start + bytes));
    let stored = match () {
        () if !mapping.is_readable => return Vec::new(),
        () if is_backed(mapping) && (mapping.is_shared || own().is_empty()) => {
            // The ELF header leads to the build id.
            first(if mapping.offset == 0 { PAGE_BYTES } else { 0 })
        }
        () if mapping.is_shared || mapping.path.is_some() => {
            let file = unwatched(|| mapping.real.as_ref()?.metadata().ok());
            let in_file = file.map_or(u64::MAX, |it| it.len().saturating_sub(mapping.offset));
            first(in_file.min(end - start).next_multiple_of(PAGE_BYTES))
        }
        () => own(),
    };
    let flags = u64::from(mapping.is_executable) | u64::from(mapping.is_writable) << 1 | 4;
    let mut segments = vec![Segment { range: start..end, stored_bytes: 0, flags }];
    for part in stored {
        let last = segments.last_mut().expect("there is a first one");
        if part.start - (last.range.start + last.stored_bytes) <= MAX_GAP_BYTES {
            last.stored_bytes = part.end - last.range.start;
        } else {
            last.range.end = part.start;
            segments.push(Segment { range: part.start..end, stored_bytes: part.end - part.start, flags });
        }
    }
    segments
}

/// Pages of zeros, and pages that cannot be read, become holes.
fn copy(process: &ProcessView, range: Range<u64>, out: &mut File, position: u64) -> io::Result<()> {
    static ZEROS: [u8; PAGE_BYTES as usize] = [0; PAGE_BYTES as usize];
    let mut chunk = vec![0; (range.end - range.start).min(CHUNK_BYTES) as usize];
    for start in range.clone().step_by(CHUNK_BYTES as usize) {
        let len = process.read(start, &mut chunk[..(range.end - start).min(CHUNK_BYTES) as usize]);
        for (index, page) in (0..).zip(chunk[..len].chunks(ZEROS.len())).filter(|(_, page)| **page != ZEROS) {
            out.seek(SeekFrom::Start(position + (start - range.start) + index * PAGE_BYTES))?;
            out.write_all(page)?;
        }
    }
    Ok(())
}

fn header(segments: u16) -> Vec<u8> {
    let mut bytes = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec();
    bytes.extend([ET_CORE, MACHINE, 1, 0].map(u16::to_le_bytes).as_flattened());
    put_words(&mut bytes, &[0, HEADER_BYTES, 0]);
    let sizes = [0, 0, HEADER_BYTES as u16, SEGMENT_BYTES as u16, segments, 0, 0, 0];
    bytes.extend(sizes.map(u16::to_le_bytes).as_flattened());
    bytes
}

fn notes(process: &ProcessView, mappings: &[Mapping], current: u32, signal: i32) -> io::Result<Vec<u8>> {
    let mut threads = process.threads();
    let Some(at) = threads.iter().position(|thread| thread.id() == current) else {
        return Err(io::Error::other(format!("process {} has no thread {current}", process.id())));
    };
    threads[..=at].rotate_right(1);
    let mut notes = Vec::new();
    put_note(&mut notes, NT_PRPSINFO, &process_info(process));
    put_note(&mut notes, NT_AUXV, &process.auxiliary_vector());
    put_note(&mut notes, NT_FILE, &mapped_files(mappings));
    for thread in threads {
        let status = thread_status(&thread, signal);
        let status = status.ok_or_else(|| io::Error::other(format!("thread {} has ended", thread.id())))?;
        put_note(&mut notes, NT_PRSTATUS, &status);
        if let Some(info) = thread.signal_info(signal).filter(|_| thread.id() == current) {
            put_note(&mut notes, NT_SIGINFO, &info);
        }
        thread.float_registers().iter().for_each(|registers| put_note(&mut notes, NT_PRFPREG, registers));
    }
    Ok(notes)
}

/// `struct elf_prpsinfo`.
fn process_info(process: &ProcessView) -> Vec<u8> {
    let mut info = vec![0; 136];
    info[1] = b'R';
    info[24..28].copy_from_slice(&process.id().to_le_bytes());
    for (text, field) in [(process.name(), 40..55), (process.command_line().join(" "), 56..135)] {
        info[field].iter_mut().zip(text.bytes()).for_each(|(place, byte)| *place = byte);
    }
    info
}

/// `struct elf_prstatus`.
fn thread_status(thread: &ThreadView, signal: i32) -> Option<Vec<u8>> {
    let mut status = vec![0; 112];
    for (at, number) in [(0, signal.unsigned_abs()), (12, signal.unsigned_abs()), (32, thread.id())] {
        status[at..at + 4].copy_from_slice(&number.to_le_bytes());
    }
    put_words(&mut status, &thread.registers()?);
    // The floating-point registers follow.
    put_words(&mut status, &[1]);
    Some(status)
}

fn mapped_files(mappings: &[Mapping]) -> Vec<u8> {
    let backed = mappings.iter().filter(|mapping| is_backed(mapping));
    let files: Vec<_> = backed.filter_map(|mapping| Some((mapping, mapping.path.as_ref()?))).collect();
    let mut note = Vec::new();
    put_words(&mut note, &[files.len() as u64, PAGE_BYTES]);
    files
        .iter()
        .for_each(|(it, _)| put_words(&mut note, &[it.range.start, it.range.end, it.offset / PAGE_BYTES]));
    files.iter().for_each(|(_, path)| note.extend([path.as_os_str().as_encoded_bytes(), b"\0"].concat()));
    note
}

fn put_note(notes: &mut Vec<u8>, kind: u32, contents: &[u8]) {
    notes.extend([5, contents.len() as u32, kind].map(u32::to_le_bytes).as_flattened());
    notes.extend(b"CORE\0\0\0\0");
    notes.extend(contents);
    notes.resize(notes.len().next_multiple_of(4), 0);
}

fn put_words(bytes: &mut Vec<u8>, words: &[u64]) {
    words.iter().for_each(|word| bytes.extend(word.to_le_bytes()));
}
