//! A file to which a server appends records: length, checksum, bytes.
//!
//! Invariant: a crash leaves a prefix of the records. So writes that are separate stay separate, but keep their order.

use std::io;

use sim_tokio::fs::{self, File};

/// In a folder that always exists.
pub const PATH: &str = "/journal";

/// For a server that is a task. One that is a process uses `std::fs` with the functions below.
pub struct Journal(File);

impl Journal {
    /// Returns its records too, which are durable from now on.
    pub async fn open() -> io::Result<(Self, Vec<Vec<u8>>)> {
        let file = File::options().write(true).create(true).open(PATH).await?;
        let bytes = fs::read(PATH).await?;
        let (records, length) = records(&bytes);
        file.set_len(length).await?;
        file.sync_all().await?;
        fs::sync_dir("/").await?;
        Ok((Self(file), records.into_iter().map(Vec::from).collect()))
    }

    pub async fn append(&self, record: &[u8]) -> io::Result<()> {
        self.0.append(&frame(record)).await.map(drop)
    }

    pub async fn sync(&self) -> io::Result<()> {
        self.0.sync_all().await
    }
}

pub fn frame(record: &[u8]) -> Vec<u8> {
    let length = (record.len() as u32).to_le_bytes();
    [&length, &checksum(&length, record), record].concat()
}

/// Covers the length, so that zeros are no record.
fn checksum(length: &[u8], record: &[u8]) -> [u8; 4] {
    crc32fast::hash(&[length, record].concat()).to_le_bytes()
}

/// The records before the first damaged one, and the length to which the file must be cut.
pub fn records(file: &[u8]) -> (Vec<&[u8]>, u64) {
    let (mut records, mut rest) = (Vec::new(), file);
    while let Some((record, after)) = first_record(rest) {
        records.push(record);
        rest = after;
    }
    (records, (file.len() - rest.len()) as u64)
}

fn first_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, bytes) = bytes.split_first_chunk()?;
    let (sum, bytes) = bytes.split_first_chunk()?;
    let (record, rest) = bytes.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    (checksum(length, record) == *sum).then_some((record, rest))
}

#[cfg(test)]
mod tests {
    use sim_tokio::runtime::rng::Stream;

    use super::*;

    #[test]
    fn any_damage_leaves_a_prefix() {
        let mut random = Stream::derive(1, "journals");
        for _ in 0..2_000 {
            let written: Vec<Vec<u8>> = (0..5).map(|byte| vec![byte; random.below(9) as usize]).collect();
            let mut file: Vec<u8> = written.iter().flat_map(|record| frame(record)).collect();
            let at = random.below(file.len() as u64) as usize;
            match random.below(3) {
                0 => file.truncate(at),
                1 => file[at..].fill(0),
                _ => file[at] ^= random.range(1, 255) as u8,
            }
            let (read, length) = records(&file);
            assert_eq!(read, written[..read.len()]);
            assert_eq!(length as usize, read.iter().map(|record| frame(record).len()).sum::<usize>());
            let next = written.get(read.len()).map(|record| frame(record).len());
            assert!(next.is_none_or(|next| length as usize + next > at), "an intact record is missing");
        }
    }
}
