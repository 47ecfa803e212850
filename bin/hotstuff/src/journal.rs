//! Stable storage: an append-only file of blocks and safety states.
//!
//! An entry is its length, a checksum and its encoding. Recovery removes a torn end, on which no message depended.

use std::borrow::Cow;
use std::io;

use serde::{Deserialize, Serialize};
use sim_io::fs::{self, File};

use crate::block::{Block, encode};
use crate::safety::SafetyState;

/// The name of the file, in the root folder.
pub const FILE: &str = "journal";

#[derive(PartialEq, Debug, Serialize, Deserialize)]
pub enum Entry<'a> {
    Block(Cow<'a, Block>),
    State(Cow<'a, SafetyState>),
}

impl Entry<'_> {
    fn append_to(&self, bytes: &mut Vec<u8>) {
        let body = encode(self);
        bytes.extend((body.len() as u32).to_le_bytes());
        bytes.extend(crc32fast::hash(&body).to_le_bytes());
        bytes.extend(body);
    }

    /// Removes the first entry from `bytes`, if it is whole.
    pub fn take(bytes: &mut &[u8]) -> Option<Self> {
        let (len, rest) = bytes.split_first_chunk()?;
        let (checksum, rest) = rest.split_first_chunk()?;
        let (body, rest) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
        if crc32fast::hash(body) != u32::from_le_bytes(*checksum) {
            return None;
        }
        let entry = postcard::from_bytes(body).ok()?;
        *bytes = rest;
        Some(entry)
    }
}

pub struct Journal {
    file: File,
    unwritten: Vec<u8>,
}

impl Journal {
    /// Opens or creates the file. Returns the latest state and all blocks.
    pub async fn open() -> io::Result<(Self, SafetyState, Vec<Block>)> {
        let file = File::options().append(true).create(true).open(FILE).await?;
        fs::sync_dir("/").await?;
        let bytes = fs::read(FILE).await?;
        let (mut rest, mut state, mut blocks) = (bytes.as_slice(), SafetyState::default(), Vec::new());
        while let Some(entry) = Entry::take(&mut rest) {
            match entry {
                Entry::Block(block) => blocks.push(block.into_owned()),
                Entry::State(latest) => state = latest.into_owned(),
            }
        }
        file.set_len((bytes.len() - rest.len()) as u64).await?;
        // After a kill, whole entries may be in the page cache only.
        file.sync_data().await?;
        Ok((Self { file, unwritten: Vec::new() }, state, blocks))
    }

    /// The block becomes durable with the next state.
    pub fn add(&mut self, block: &Block) {
        Entry::Block(Cow::Borrowed(block)).append_to(&mut self.unwritten);
    }

    /// Makes the state and all added blocks durable.
    pub async fn save(&mut self, state: &SafetyState) -> io::Result<()> {
        Entry::State(Cow::Borrowed(state)).append_to(&mut self.unwritten);
        self.file.append(&self.unwritten).await?;
        self.unwritten.clear();
        self.file.sync_data().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_is_cut_zeroed_or_changed_in_any_bit_is_refused() {
        let entry = Entry::State(Cow::Owned(SafetyState { voted: 300, ..SafetyState::default() }));
        let mut bytes = Vec::new();
        entry.append_to(&mut bytes);
        assert_eq!(Entry::take(&mut &bytes[..]), Some(entry));
        assert_eq!(Entry::take(&mut &[0; 64][..]), None);
        for bit in 0..bytes.len() * 8 {
            let mut changed = bytes.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Entry::take(&mut &changed[..]), None);
            assert_eq!(Entry::take(&mut &bytes[..bit / 8]), None);
        }
    }
}
