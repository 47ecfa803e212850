//! Follows indexes to the manifest for this machine's platform. Docker's and OCI's formats have the same fields.

use std::io::Read;

use serde_json::Value;
use sim_cli::internal::out::escaped;
use sim_images::Digest;
use sim_runtime::marks::HELP;

use super::{Fallible, tar};

/// Four times the size that registries must accept for a manifest.
const MAX_DOCUMENT_BYTES: u64 = 16 << 20;
/// An archive of containerd has two.
const MAX_INDEX_DEPTH: usize = 4;

/// The architecture of the images that run here, in Go's spelling.
pub(super) const ARCHITECTURE: &str = match std::env::consts::ARCH.as_bytes() {
    b"x86_64" => "amd64",
    b"aarch64" => "arm64",
    _ => std::env::consts::ARCH,
};

/// An archive or a registry.
pub(super) trait Source {
    /// Opens a layer or a configuration. The caller checks its digest.
    fn open(&self, blob: &Blob) -> Fallible<Box<dyn Read + '_>>;

    /// Opens a manifest or an index.
    fn open_manifest(&self, blob: &Blob) -> Fallible<Box<dyn Read + '_>> {
        self.open(blob)
    }
}

/// A part of an image.
#[derive(Clone, Debug)]
pub(super) struct Blob {
    /// Its path in an archive.
    pub(super) path: String,
    /// The format of `docker save` has none for layers. The configuration has those of their uncompressed bytes.
    pub(super) digest: Option<Digest>,
    pub(super) size: u64,
}

impl Blob {
    fn described_by(descriptor: &Value) -> Fallible<Self> {
        let (digest, size) = (descriptor["digest"].as_str().zip(descriptor["size"].as_u64()))
            .ok_or("invalid manifest: a descriptor lacks `digest` or `size`")?;
        let digest: Digest = digest.parse()?;
        Ok(Self { path: format!("blobs/sha256/{}", digest.hex()), digest: Some(digest), size })
    }
}

#[derive(Debug)]
pub(super) struct Manifest {
    pub(super) config: Blob,
    pub(super) layers: Vec<Blob>,
}

impl Manifest {
    /// Reads `document`, which is a manifest or an index.
    pub(super) fn resolve(source: &dyn Source, mut document: Value) -> Fallible<Self> {
        for _ in 0..=MAX_INDEX_DEPTH {
            let Some(descriptors) = document["manifests"].as_array() else { return Self::read(&document) };
            let blob = Blob::described_by(for_this_platform(descriptors)?)?;
            document = json(&read_document(&mut source.open_manifest(&blob)?, blob.digest)?)?;
        }
        Err("invalid index: it is nested too deeply".into())
    }

    fn read(manifest: &Value) -> Fallible<Self> {
        if manifest["schemaVersion"] == 1 {
            return Err(
                format!("its manifest has the obsolete schema 1{HELP}convert it with `skopeo copy`").into()
            );
        }
        let layers = list(&manifest["layers"]).iter().map(Blob::described_by).collect::<Fallible<_>>()?;
        Ok(Self { config: Blob::described_by(&manifest["config"])?, layers })
    }
}

/// Prefers the variant that every processor can run, and takes a descriptor without a platform last.
fn for_this_platform(descriptors: &[Value]) -> Fallible<&Value> {
    let rank = |descriptor: &Value| match &descriptor["platform"] {
        Value::Null => Some(u32::MAX),
        platform => runs_here(platform).then(|| {
            let variant = platform["variant"].as_str().unwrap_or_default();
            variant.trim_start_matches('v').parse().unwrap_or(0)
        }),
    };
    let best =
        descriptors.iter().filter(|descriptor| rank(descriptor).is_some()).min_by_key(|found| rank(found));
    best.ok_or_else(|| {
        // Attestations have the platform `unknown/unknown`.
        let platforms = descriptors.iter().map(|descriptor| &descriptor["platform"]);
        other_platforms(&mut platforms.filter(|platform| platform["os"] != "unknown")).into()
    })
}

/// `platform` is that of a descriptor, or a configuration. A missing field matches.
pub(super) fn runs_here(platform: &Value) -> bool {
    let is = |key, wanted| platform[key].as_str().is_none_or(|value| value.is_empty() || value == wanted);
    is("os", "linux") && (is("architecture", ARCHITECTURE) || is("architecture", std::env::consts::ARCH))
}

/// The error for an image that cannot run here, with the names of its platforms.
#[derive(Debug)]
pub(super) struct OtherPlatforms(String);

impl std::fmt::Display for OtherPlatforms {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "it is for {}, and this machine needs linux/{ARCHITECTURE}", self.0)
    }
}

impl std::error::Error for OtherPlatforms {}

pub(super) fn other_platforms(platforms: &mut dyn Iterator<Item = &Value>) -> OtherPlatforms {
    let name =
        |platform: &Value| ["os", "architecture"].map(|key| platform[key].as_str().unwrap_or("?")).join("/");
    let names: Vec<String> = platforms.map(name).collect();
    let names = if names.is_empty() { "no platform".to_owned() } else { escaped(&names.join(", ")) };
    OtherPlatforms(names)
}

/// Reads a manifest, an index or a configuration.
pub(super) fn read_document(stream: &mut dyn Read, digest: Option<Digest>) -> Fallible<String> {
    let bytes = tar::read_up_to(stream, MAX_DOCUMENT_BYTES + 1)?;
    if bytes.len() as u64 > MAX_DOCUMENT_BYTES {
        return Err("a manifest or configuration is larger than 16 MiB".into());
    }
    check_digest(digest, Digest::of(&bytes))?;
    Ok(String::from_utf8(bytes).map_err(|_| "a manifest or configuration is not text")?)
}

pub(super) fn json(text: &str) -> Fallible<Value> {
    Ok(serde_json::from_str(text).map_err(|error| format!("invalid manifest or configuration: {error}"))?)
}

/// Go writes an empty list as `null`.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn check_digest(expected: Option<Digest>, found: Digest) -> Fallible<()> {
    match expected {
        Some(expected) if expected != found => {
            Err(format!("wrong digest: expected {expected}, found {found}").into())
        }
        _ => Ok(()),
    }
}
