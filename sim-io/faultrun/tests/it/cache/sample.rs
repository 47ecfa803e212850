//! Small images in the formats of archives and registries.

use std::collections::BTreeMap;
use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::{Value, json};
use sim_images::Digest;

use super::tar::Tar;

pub const OURS: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
const OCI: &str = "application/vnd.oci.image";

pub struct Sample {
    pub layers: Vec<Vec<u8>>,
    pub config: Value,
}

/// The files of an OCI layout.
#[derive(Clone, Default)]
pub struct Layout(pub BTreeMap<String, Vec<u8>>);

impl Sample {
    /// Each layer is in the notation of [`Tar::of`].
    pub fn of(layers: &[&str]) -> Self {
        Self::of_layers(layers.iter().map(|layer| Tar::of(layer).0).collect())
    }

    pub fn of_layers(layers: Vec<Vec<u8>>) -> Self {
        let diff_ids: Vec<_> = layers.iter().map(|layer| Digest::of(layer).to_string()).collect();
        let rootfs = json!({ "type": "layers", "diff_ids": diff_ids });
        Self { layers, config: json!({ "os": "linux", "architecture": OURS, "rootfs": rootfs }) }
    }

    pub fn setting(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.config[key] = value.into();
        self
    }

    pub fn digest(&self) -> Digest {
        Digest::of(self.config.to_string().as_bytes())
    }

    /// As `docker save` wrote it before Docker 25. A repeated layer is a link.
    pub fn saved(&self, names: &[&str]) -> Vec<u8> {
        let paths: Vec<_> = (0..self.layers.len()).map(|index| format!("{index}/layer.tar")).collect();
        let mut tar = Tar::default();
        for (index, layer) in self.layers.iter().enumerate() {
            tar = match self.layers[..index].iter().position(|earlier| earlier == layer) {
                Some(earlier) => tar.entry(b'2', &paths[index], &format!("../{}", paths[earlier]), b""),
                None => tar.entry(b'0', &paths[index], "", layer),
            };
        }
        let config = format!("{}.json", self.digest().hex());
        let manifest = json!([{ "Config": config, "RepoTags": names, "Layers": paths }]).to_string();
        let tar = tar.entry(b'0', &config, "", self.config.to_string().as_bytes());
        tar.entry(b'0', "manifest.json", "", manifest.as_bytes()).0
    }
}

impl Layout {
    /// Returns the descriptor.
    fn blob(&mut self, media_type: &str, bytes: Vec<u8>) -> Value {
        let (digest, size) = (Digest::of(&bytes), bytes.len());
        self.0.insert(blob_path(digest), bytes);
        json!({ "mediaType": format!("{OCI}.{media_type}"), "digest": digest.to_string(), "size": size })
    }

    /// Returns the descriptor of the manifest.
    pub fn image(&mut self, sample: &Sample, compress: fn(&[u8]) -> Vec<u8>) -> Value {
        let layers: Vec<_> =
            sample.layers.iter().map(|layer| self.blob("layer.v1.tar+gzip", compress(layer))).collect();
        let config = self.blob("config.v1+json", sample.config.to_string().into());
        let manifest = json!({ "schemaVersion": 2, "mediaType": format!("{OCI}.manifest.v1+json"), "config": config, "layers": layers });
        let mut descriptor = self.blob("manifest.v1+json", manifest.to_string().into());
        descriptor["platform"] =
            json!({ "os": sample.config["os"], "architecture": sample.config["architecture"] });
        descriptor
    }

    /// Adds an index in which `sample` follows an attestation, another architecture and a variant for newer processors.
    pub fn platforms(&mut self, sample: &Sample) -> Value {
        let mut other = |key, value| self.image(&Sample::of(&["wrong"]).setting(key, value), gzip);
        let mut manifests =
            vec![other("os", "unknown"), other("architecture", "s390x"), other("os", "linux")];
        manifests[2]["platform"]["variant"] = json!("v3");
        manifests.push(self.image(sample, gzip));
        self.blob("index.v1+json", json!({ "schemaVersion": 2, "manifests": manifests }).to_string().into())
    }

    /// Writes `index.json`, with a name or tag for each descriptor.
    pub fn listing(mut self, images: &[(&str, &Value)]) -> Self {
        let named = |&(name, descriptor): &(&str, &Value)| {
            let mut descriptor = descriptor.clone();
            descriptor["annotations"] = json!({ "org.opencontainers.image.ref.name": name });
            descriptor
        };
        let index = json!({ "schemaVersion": 2, "manifests": images.iter().map(named).collect::<Vec<_>>() });
        self.0.insert("index.json".into(), index.to_string().into());
        self.0.insert("oci-layout".into(), br#"{"imageLayoutVersion":"1.0.0"}"#.into());
        self
    }

    pub fn of(name: &str, sample: &Sample, compress: fn(&[u8]) -> Vec<u8>) -> Self {
        let mut layout = Self::default();
        let descriptor = layout.image(sample, compress);
        layout.listing(&[(name, &descriptor)])
    }

    pub fn archive(&self) -> Vec<u8> {
        self.0.iter().fold(Tar::default(), |tar, (path, bytes)| tar.entry(b'0', path, "", bytes)).0
    }
}

pub fn blob_path(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}

/// In two members.
pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let member = |part| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(part).unwrap();
        encoder.finish().unwrap()
    };
    let (first, second) = bytes.split_at(bytes.len() / 2);
    [member(first), member(second)].concat()
}

/// In two frames, each followed by a skippable one.
pub fn zstd(bytes: &[u8]) -> Vec<u8> {
    let skippable = b"\x50\x2a\x4d\x18\x02\0\0\0ab".to_vec();
    let frame = |part: &[u8]| compress_to_vec(part, CompressionLevel::Fastest);
    let (first, second) = bytes.split_at(bytes.len() / 2);
    [frame(first), skippable.clone(), frame(second), skippable].concat()
}
