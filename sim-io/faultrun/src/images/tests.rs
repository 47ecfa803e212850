//! Sizes, and fuzzing of the readers.

#[path = "../../tests/it/cache/tar.rs"]
mod writer;

use std::io::{self, Write};

use flate2::write::GzEncoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use sim_images::{Cache, TreeBuilder};
use test_support::quick_or_full;

use self::writer::{Tar, set_checksum};
use super::size::{Limit, Size};
use super::*;

#[test]
fn sizes_are_read_and_shown_in_binary_units() {
    for (text, shown) in [
        ("0", "0 B"),
        ("1023", "1023 B"),
        ("1536K", "1.5 MiB"),
        ("40GiB", "40.0 GiB"),
        ("2048T", "2048.0 TiB"),
    ] {
        assert_eq!(text.parse::<Size>().unwrap().to_string(), shown);
    }
    for text in ["", "G", "1.5G", "-1", "1GB", "1iB", "99999999999T"] {
        assert!(text.parse::<Size>().is_err(), "{text}");
    }
}

/// Overwrites a few places of `bytes`, as `seed` decides.
fn mutated(bytes: &[u8], seed: u64) -> Vec<u8> {
    const WORDS: [&[u8]; 9] = [
        b"\0",
        b"/",
        b"..",
        b".wh.",
        b"x",
        b"1",
        b"77777777777",
        b"\n",
        b"\x80\0\0\0\xff\xff\xff\xff\xff\xff\xff\xff",
    ];
    /// The fields of a header.
    const OFFSETS: [usize; 10] = [0, 1, 100, 108, 124, 136, 156, 157, 345, 5];
    let draw = |round: u64, what: &str| {
        let digest = Digest::of(format!("{seed} {round} {what}").as_bytes());
        usize::from_str_radix(&digest.hex()[..7], 16).unwrap()
    };
    let mut bytes = bytes.to_vec();
    for round in 0..=seed % 3 {
        let (anywhere, byte) = (draw(round, "place") % bytes.len(), [draw(round, "byte") as u8]);
        let start = anywhere / 512 * 512;
        let is_header = tar::is_header(&bytes[start..]);
        let place = if is_header { start + OFFSETS[anywhere % OFFSETS.len()] } else { anywhere };
        let word = WORDS.get(draw(round, "word") % 12).copied().unwrap_or(&byte);
        bytes[place..].iter_mut().zip(word).for_each(|(old, new)| *old = *new);
        if is_header {
            set_checksum(&mut bytes[start..]);
        }
    }
    bytes
}

#[test]
fn a_damaged_layer_gives_a_tree_or_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let cache = Cache::open(folder.path()).unwrap();
    let records = [("path", "a/long"), ("mtime", "1.5"), ("size", "1"), ("SCHILY.xattr.user.a", "b")];
    let plain = Tar::of("a/ a/f=1 l->a l/g=2 h=>a/f .wh.b a/.wh..wh..opq").pax(&records).and("p=3").0;
    let mut gzip = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&plain).unwrap();
    let zstd = compress_to_vec(&plain[..], CompressionLevel::Fastest);

    for layer in [plain, gzip.finish().unwrap(), zstd] {
        let is_accepted = |bytes: Vec<u8>| {
            let (mut stream, mut tree) = (io::Cursor::new(bytes), TreeBuilder::new(&cache));
            let Ok(mut archive) = compression::decompressed(&mut stream) else { return false };
            let applied = layer::apply(&mut archive, &mut tree, &cache, Limit { max_size: Size(1 << 20) }, 0);
            let tree = tree.finish().unwrap();
            assert_eq!(TreeBuilder::on(&cache, &tree).finish().unwrap(), tree);
            applied.is_ok()
        };
        let seeds = 0..quick_or_full(60, 20_000);
        assert!(seeds.filter(|&seed| !is_accepted(mutated(&layer, seed))).count() > 10);
        assert!(is_accepted(layer));
    }
}
