//! Turns a manifest into an image in the cache, and checks every digest on the way.
//!
//! The tree after each layer is saved. Images with the same base read it once, and an interrupted command continues after
//! its last complete layer.

use std::io::{self, Read};

use serde_json::Value;
use sim_images::{Cache, Digest, Hasher, Image, ImageName, Saved, Tree, TreeBuilder};

use super::manifest::{self, Blob, Manifest, Source, check_digest};
use super::size::{Limit, Size};
use super::{Fallible, compression, layer, progress};

/// The cache, with the limit on what is put into it.
pub(super) struct Store {
    pub(super) cache: Cache,
    pub(super) limit: Limit,
}

/// The configuration of an image that runs on this machine, with the layers that it describes.
pub(super) struct Packed {
    config: String,
    layers: Vec<Layer>,
}

struct Layer {
    blob: Blob,
    /// The digest of the uncompressed bytes.
    diff_id: Digest,
    /// The key of the saved tree of this layer and all below it.
    key: Digest,
}

impl Packed {
    pub(super) fn read(source: &dyn Source, manifest: Manifest) -> Fallible<Self> {
        let config = manifest::read_document(&mut source.open(&manifest.config)?, manifest.config.digest)?;
        let json = manifest::json(&config)?;
        if !json["rootfs"].is_object() {
            return Err("it is not a container image: its configuration has no `rootfs`".into());
        }
        if !manifest::runs_here(&json) {
            return Err(manifest::other_platforms(&mut [&json].into_iter()).into());
        }
        let diff_ids = manifest::list(&json["rootfs"]["diff_ids"]);
        if diff_ids.len() != manifest.layers.len() {
            return Err("its manifest and its configuration have different numbers of layers".into());
        }
        let (mut layers, mut key) = (Vec::new(), Digest::of(b"layers"));
        for (blob, diff_id) in manifest.layers.into_iter().zip(diff_ids) {
            let diff_id = diff_id.as_str().unwrap_or_default().parse()?;
            key = Digest::of(format!("{key} {diff_id}").as_bytes());
            layers.push(Layer { blob, diff_id, key });
        }
        Ok(Self { config, layers })
    }
}

impl Store {
    /// `name` is for the display of progress. The caller gives the image its names.
    pub(super) fn unpack(&self, source: &dyn Source, packed: &Packed, name: &ImageName) -> Fallible<Image> {
        let Packed { config, layers } = packed;
        if let Some(image) = complete(self.cache.image_by_digest(Digest::of(config.as_bytes()))) {
            return Ok(image);
        }
        self.limit.check(layers.iter().fold(0, |sum, layer| layer.blob.size.saturating_add(sum)))?;

        let (mut tree, done, mut used_bytes) = self.saved_base(layers)?;
        for (index, layer) in layers.iter().enumerate().skip(done) {
            let place = format!("layer {} of {}", index + 1, layers.len());
            let mut apply = || {
                let label = format!("{name}: {place}");
                let mut stream = progress::shown(label, Size(layer.blob.size), source.open(&layer.blob)?);
                self.apply(layer, &mut stream, &tree, &mut used_bytes)
            };
            tree = apply().map_err(|error| format!("{place}: {error}"))?;
            let saved =
                Saved { label: "unpacked layer".into(), trees: vec![tree.clone()], data: used_bytes.into() };
            self.cache.save(layer.key, &saved)?;
        }
        Ok(self.cache.add_image(config, &tree)?)
    }

    /// The tree of as many of the first layers as the cache has, their number, and their unpacked size.
    fn saved_base(&self, layers: &[Layer]) -> Fallible<(Tree, usize, u64)> {
        for (index, layer) in layers.iter().enumerate().rev() {
            if let Some(Saved { mut trees, data: Value::Number(bytes), .. }) = self.cache.saved(layer.key)?
                && let Some((tree, bytes)) = trees.pop().zip(bytes.as_u64())
            {
                return Ok((tree, index + 1, bytes));
            }
        }
        Ok((TreeBuilder::new(&self.cache).finish()?, 0, 0))
    }

    fn apply(
        &self,
        layer: &Layer,
        stream: &mut dyn Read,
        base: &Tree,
        used_bytes: &mut u64,
    ) -> Fallible<Tree> {
        let mut tree = TreeBuilder::on(&self.cache, base);
        let mut compressed = Measured::new(stream, self.limit, 0);
        let mut decompressed = compression::decompressed(&mut compressed)?;
        let mut archive = Measured::new(&mut decompressed, self.limit, *used_bytes);
        layer::apply(&mut archive, &mut tree, &self.cache, self.limit, *used_bytes)?;
        let diff_id = archive.finish()?;
        *used_bytes = archive.bytes;
        drop(decompressed);
        check_digest(layer.blob.digest, compressed.finish()?)?;
        check_digest(Some(layer.diff_id), diff_id)?;
        Ok(tree.finish()?)
    }
}

/// The image, unless it is missing or damaged.
pub(super) fn complete(image: Result<Image, sim_images::Error>) -> Option<Image> {
    image.ok().filter(|image| image.tree().is_complete())
}

/// Hashes a stream, and ends it at the limit.
struct Measured<'a> {
    stream: &'a mut dyn Read,
    hasher: Hasher,
    limit: Limit,
    bytes: u64,
}

impl<'a> Measured<'a> {
    fn new(stream: &'a mut dyn Read, limit: Limit, bytes: u64) -> Self {
        Self { stream, hasher: Hasher::default(), limit, bytes }
    }

    /// Reads the rest, and returns the digest of the whole stream.
    fn finish(&mut self) -> io::Result<Digest> {
        io::copy(self, &mut io::sink())?;
        Ok(self.hasher.clone().finish())
    }
}

impl Read for Measured<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.stream.read(buffer)?;
        self.hasher.update(&buffer[..count]);
        self.bytes += count as u64;
        self.limit.check(self.bytes).map(|()| count)
    }
}
