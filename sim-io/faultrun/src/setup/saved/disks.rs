//! The disks and volumes that a step leaves, and their form in the cache.
//!
//! A disk is an index, and the bytes of its files. Files of images and unchanged initial files are only referred to.

use serde_json::{Value, json};
use sim_images::Cache;
use sim_io::NodeId;
use sim_process::{image_entry_of, origin_of};
use sim_world::fs::inodes::SharedBytes;
use sim_world::fs::{EncodedDisk, InitialDisk};

use super::Outcome;
use crate::model::cluster::Cluster;
use crate::model::prepared::Disks;

impl Outcome for Disks {
    fn save(&self, files: &mut Vec<SharedBytes>) -> Option<Value> {
        let hosts = self.hosts.iter().map(|(node, disk)| (json!(node.0), disk));
        let volumes = self.volumes.iter().map(|(name, disk)| (json!(name), disk));
        hosts.chain(volumes).map(|(name, disk)| Some(json!([name, save(disk, files)?]))).collect()
    }

    fn load(data: &Value, files: &[SharedBytes], cluster: &Cluster) -> Option<Self> {
        let mut disks = Self::default();
        for item in data.as_array()? {
            let disk = load(&item[1], files, cluster)?;
            match item[0].as_str() {
                Some(volume) => disks.volumes.insert(volume.to_owned(), disk),
                None => disks.hosts.insert(NodeId(item[0].as_u64()?.try_into().ok()?), disk),
            };
        }
        Some(disks)
    }
}

fn save(disk: &InitialDisk, files: &mut Vec<SharedBytes>) -> Option<Value> {
    let EncodedDisk { index, contents, origins } = disk.encode();
    let cache_folder = Cache::user_folder().ok()?;
    let mut add = |bytes: SharedBytes| match bytes.path() {
        // It is among the inputs, or belongs to an image. The cache can be moved.
        Some(path) => Some(json!([path.strip_prefix(&cache_folder).unwrap_or(path).to_str()?, bytes.len()])),
        None => {
            files.push(bytes);
            Some(json!(files.len() - 1))
        }
    };
    let index = add(SharedBytes::of(index))?;
    let contents = contents.into_iter().map(add).collect::<Option<Vec<_>>>()?;

    let entries = origins.iter().map(|origin| image_entry_of(&**origin)).collect::<Option<Vec<_>>>()?;
    // One file system takes its entries from one image.
    let image = entries.first().map(|entry| entry.tree().digest().to_string());
    let origins: Vec<u32> = entries.iter().map(|entry| entry.number()).collect();
    Some(json!({ "index": index, "files": contents, "image": image, "origins": origins }))
}

fn load(data: &Value, files: &[SharedBytes], cluster: &Cluster) -> Option<InitialDisk> {
    let cache_folder = Cache::user_folder().ok()?;
    let bytes = |file: &Value| match file[0].as_str() {
        Some(path) => Some(SharedBytes::of_file(cache_folder.join(path), file[1].as_u64()?)),
        None => files.get(usize::try_from(file.as_u64()?).ok()?).cloned(),
    };
    let index = bytes(&data["index"])?.to_vec();
    let contents = data["files"].as_array()?.iter().map(bytes).collect::<Option<_>>()?;

    let image = cluster.images.values().find(|image| data["image"] == image.tree().digest().to_string());
    let origin = |number: &Value| image?.tree().entry(number.as_u64()?.try_into().ok()?).map(origin_of);
    let origins = data["origins"].as_array()?.iter().map(origin).collect::<Option<_>>()?;
    InitialDisk::decode(EncodedDisk { index, contents, origins })
}
