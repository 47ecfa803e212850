//! The disks and volumes that a step leaves, and their form in the cache.
//!
//! A disk is a tree of numbered files with the bytes of its files, and one with its index. A tree alone cannot hold what a program
//! can observe, such as holes and four times for each file. Files of images and unchanged initial files are only referred to.

use std::fs::{self, File};
use std::io::Read;

use serde_json::{Value, json};
use sim_images::{Cache, Digest, Metadata, Tree, TreeBuilder};
use sim_io::NodeId;
use sim_process::{image_entry_of, origin_of};
use sim_world::fs::inodes::SharedBytes;
use sim_world::fs::{EncodedDisk, InitialDisk};

use super::Outcome;
use crate::model::cluster::Cluster;
use crate::model::prepared::Disks;

const INDEX: &str = "index";

impl Outcome for Disks {
    fn save(&self, cache: &Cache, trees: &mut Vec<Tree>) -> Option<Value> {
        let hosts = self.hosts.iter().map(|(node, disk)| (json!(node.0), disk));
        let volumes = self.volumes.iter().map(|(name, disk)| (json!(name), disk));
        hosts.chain(volumes).map(|(name, disk)| Some(json!([name, save(disk, cache, trees)?]))).collect()
    }

    fn load(data: &Value, trees: &[Tree], cluster: &Cluster) -> Option<Self> {
        let mut disks = Self::default();
        for item in data.as_array()? {
            let disk = load(&item[1], trees, cluster)?;
            match item[0].as_str() {
                Some(volume) => disks.volumes.insert(volume.to_owned(), disk),
                None => disks.hosts.insert(NodeId(item[0].as_u64()?.try_into().ok()?), disk),
            };
        }
        Some(disks)
    }
}

#[expect(clippy::disallowed_methods, reason = "the cache is real")]
fn save(disk: &InitialDisk, cache: &Cache, trees: &mut Vec<Tree>) -> Option<Value> {
    let (EncodedDisk { index, contents, origins }, mut tree) = (disk.encode(), TreeBuilder::new(cache));
    let mut add = |name: &str, source: &mut dyn Read| tree.file(name, Metadata::new(0o444), source).ok();
    add(INDEX, &mut &index[..])?;
    let cache_folder = Cache::user_folder().ok()?;
    let mut files = Vec::new();
    for (number, bytes) in contents.iter().enumerate() {
        files.push(match bytes.path() {
            // It is among the inputs.
            Some(path) if !path.starts_with(&cache_folder) => json!([path.to_str()?, bytes.len()]),
            Some(path) => add(&number.to_string(), &mut File::open(path).ok()?).map(|_| Value::Null)?,
            None => add(&number.to_string(), &mut &bytes.to_vec()[..]).map(|_| Value::Null)?,
        });
    }
    let entries = origins.iter().map(|origin| image_entry_of(&**origin)).collect::<Option<Vec<_>>>()?;
    // One file system takes its entries from one image.
    let image = entries.first().map(|entry| entry.tree().digest().to_string());
    let origins: Vec<u32> = entries.iter().map(|entry| entry.number()).collect();
    trees.push(tree.finish().ok()?);
    Some(json!({ "tree": trees.len() - 1, "files": files, "image": image, "origins": origins }))
}

#[expect(clippy::disallowed_methods, reason = "the cache is real")]
fn load(data: &Value, trees: &[Tree], cluster: &Cluster) -> Option<InitialDisk> {
    let tree = trees.get(usize::try_from(data["tree"].as_u64()?).ok()?)?;
    let index = tree.get(INDEX)?;
    let digest = index.contents()?.digest;
    let index = fs::read(index.contents_path()?).ok().filter(|index| Digest::of(index) == digest)?;
    let bytes = |(number, file): (usize, &Value)| match file[0].as_str() {
        Some(path) => Some(SharedBytes::of_file(path.into(), file[1].as_u64()?)),
        None => tree
            .get(number.to_string())
            .and_then(|file| Some(SharedBytes::of_file(file.contents_path()?, file.size()))),
    };
    let contents = data["files"].as_array()?.iter().enumerate().map(bytes).collect::<Option<_>>()?;
    let image = cluster.images.values().find(|image| data["image"] == image.tree().digest().to_string());
    let origin = |number: &Value| image?.tree().entry(number.as_u64()?.try_into().ok()?).map(origin_of);
    let origins = data["origins"].as_array()?.iter().map(origin).collect::<Option<_>>()?;
    InitialDisk::decode(EncodedDisk { index, contents, origins })
}
