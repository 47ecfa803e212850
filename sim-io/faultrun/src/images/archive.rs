//! Finds the images in an archive or a folder.
//!
//! | writer | list of images |
//! |---|---|
//! | `docker save`, `podman save`, skopeo's `docker-archive:` | `manifest.json`, an array |
//! | skopeo's `oci:` and `oci-archive:`, buildx, `ctr export` | `index.json` |
//! | `docker save` since Docker 25 | both |
//!
//! A plain tar file is read in place. A pipe or a compressed file is first copied to a temporary file in the cache, since
//! the list comes last.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use sim_cli::internal::out::escaped;
use sim_images::{Digest, ImageName, Kind};
use sim_runtime::marks::HELP;

use super::manifest::{self, Blob, Manifest, Source, list};
use super::tar::{self, Type};
use super::unpack::{Packed, Store};
use super::{Fallible, compression};

/// An image has at most four members for each of its layers.
const MAX_MEMBERS: usize = 100_000;
const MAX_LINKS: usize = 8;

pub(super) enum Archive {
    Folder(PathBuf),
    Tar { file: File, members: BTreeMap<String, Member> },
}

pub(super) enum Member {
    File {
        offset: u64,
        size: u64,
    },
    /// `docker save` stores a repeated layer once.
    Link(String),
}

/// An image that an archive lists.
pub(super) struct Listed {
    pub(super) names: Vec<ImageName>,
    /// An OCI layout may have a tag in place of a name.
    pub(super) tag: Option<String>,
    /// The error if the image does not run on this machine, or is invalid.
    pub(super) packed: Fallible<Packed>,
}

impl Archive {
    pub(super) fn open(path: &Path, store: &Store) -> Fallible<Self> {
        let mut file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.is_dir() {
            return Ok(Self::Folder(path.to_owned()));
        }
        if metadata.is_file() {
            store.limit.check(metadata.len())?;
            let is_plain = tar::is_header(&tar::read_up_to(&mut file, 512)?);
            file.rewind()?;
            if is_plain {
                return Self::index(file);
            }
        }
        Self::read(&mut file, store)
    }

    pub(super) fn read(stream: &mut dyn Read, store: &Store) -> Fallible<Self> {
        let (mut stream, mut copy) = (compression::decompressed(stream)?, store.cache.temporary()?);
        // The file has no name from here on, so an interruption leaves nothing behind.
        fs::remove_file(copy.path())?;
        let mut size = 0;
        loop {
            let chunk = tar::read_up_to(&mut stream, compression::BUFFER_BYTES as u64)?;
            if size == 0 && !tar::is_header(&chunk) {
                return Err("expected a tar archive, as `docker save` writes it".into());
            } else if chunk.is_empty() {
                return Self::index(copy.file().try_clone()?);
            }
            size += chunk.len() as u64;
            store.limit.check(size)?;
            copy.append(&chunk)?;
        }
    }

    fn index(mut file: File) -> Fallible<Self> {
        let (mut members, length) = (BTreeMap::new(), file.metadata()?.len());
        file.rewind()?;
        while let Some(header) = tar::read_header(&mut file)? {
            let (offset, size) = (file.stream_position()?, header.size);
            if size > length.saturating_sub(offset) {
                return Err(tar::truncated().into());
            }
            file.seek(SeekFrom::Start(offset + size + tar::padding(size)))?;
            let (path, target) =
                (String::from_utf8_lossy(&header.path), String::from_utf8_lossy(&header.target));
            let member = match header.member {
                Type::Inode(Kind::File) => Member::File { offset, size },
                Type::Inode(Kind::Symlink) => Member::Link(normalised(&format!("{path}/../{target}"))),
                Type::HardLink => Member::Link(normalised(&target)),
                Type::Inode(_) => continue,
            };
            members.insert(normalised(&path), member);
            if members.len() > MAX_MEMBERS {
                return Err(not_an_image().into());
            }
        }
        Ok(Self::Tar { file, members })
    }

    pub(super) fn images(&self) -> Fallible<Vec<Listed>> {
        let docker = self.document("manifest.json")?.filter(Value::is_array);
        let read = |images| list(&images).iter().map(|image| self.docker_image(image)).collect();
        let docker: Option<Fallible<Vec<Listed>>> = docker.map(read);
        match (docker.transpose()?, self.document("index.json")) {
            // `manifest.json` has one platform of each image, which can be another than ours.
            (Some(images), Ok(Some(index))) if images.iter().any(|image| image.packed.is_err()) => {
                let all = self.oci_images(&index);
                Ok(if !all.is_empty() && all.iter().all(|image| image.packed.is_ok()) { all } else { images })
            }
            (Some(images), _) => Ok(images),
            (None, index) => Ok(self.oci_images(&index?.ok_or_else(not_an_image)?)),
        }
    }

    fn docker_image(&self, image: &Value) -> Fallible<Listed> {
        let blob = |path: &Value| -> Fallible<Blob> {
            let path = normalised(path.as_str().ok_or("invalid `manifest.json`: a path is missing")?);
            Ok(Blob { size: self.member(&path)?.limit(), digest: None, path })
        };
        let read = || {
            let mut config = blob(&image["Config"])?;
            // Its name is `DIGEST.json`, `blobs/sha256/DIGEST` or `sha256:DIGEST`.
            let name = config.path.trim_end_matches(".json").rsplit(['/', ':']).next();
            config.digest = name.and_then(Digest::from_hex);
            let layers = list(&image["Layers"]).iter().map(blob).collect::<Fallible<_>>()?;
            Packed::read(self, Manifest { config, layers })
        };
        let names = list(&image["RepoTags"]).iter().filter_map(Value::as_str).map(str::parse);
        Ok(Listed { names: names.collect::<Result<_, _>>()?, tag: None, packed: read() })
    }

    /// Descriptors with the same name are the platforms of one image.
    fn oci_images(&self, index: &Value) -> Vec<Listed> {
        let mut groups: BTreeMap<Option<&str>, Vec<&Value>> = BTreeMap::new();
        for descriptor in list(&index["manifests"]) {
            let annotation = |key: &str| descriptor["annotations"][key].as_str();
            // Signatures and attestations that belong to another entry.
            if descriptor["platform"]["os"] == "unknown"
                || annotation("io.containerd.manifest.subject").is_some()
            {
                continue;
            }
            let name =
                annotation("io.containerd.image.name").or(annotation("org.opencontainers.image.ref.name"));
            groups.entry(name).or_default().push(descriptor);
        }
        let listed = |(reference, descriptors): (Option<&str>, Vec<&Value>)| {
            let name = reference.filter(|name| name.contains([':', '/'])).and_then(|name| name.parse().ok());
            let manifest = Manifest::resolve(self, json!({ "manifests": descriptors }));
            Listed {
                tag: reference.filter(|_| name.is_none()).map(str::to_owned),
                names: Vec::from_iter(name),
                packed: manifest.and_then(|manifest| Packed::read(self, manifest)),
            }
        };
        groups.into_iter().map(listed).collect()
    }

    fn document(&self, path: &str) -> Fallible<Option<Value>> {
        let Some(mut member) = self.find(path)? else { return Ok(None) };
        manifest::json(&manifest::read_document(&mut member, None)?).map(Some)
    }

    fn member(&self, path: &str) -> Fallible<io::Take<Section>> {
        Ok(self.find(path)?.ok_or_else(|| format!("`{}` is missing", escaped(path)))?)
    }

    /// `path` is normalised.
    fn find<'a>(&'a self, mut path: &'a str) -> io::Result<Option<io::Take<Section>>> {
        match self {
            // Opening a FIFO would wait for ever.
            Self::Folder(folder) if !folder.join(path).is_file() => {}
            Self::Folder(folder) => {
                let file = File::open(folder.join(path))?;
                let size = file.metadata()?.len();
                return Ok(Some(Section { file, offset: 0 }.take(size)));
            }
            Self::Tar { file, members } => {
                for _ in 0..MAX_LINKS {
                    match members.get(path) {
                        Some(&Member::File { offset, size }) => {
                            return Ok(Some(Section { file: file.try_clone()?, offset }.take(size)));
                        }
                        Some(Member::Link(target)) => path = target,
                        None => break,
                    }
                }
            }
        }
        Ok(None)
    }
}

impl Source for Archive {
    fn open(&self, blob: &Blob) -> Fallible<Box<dyn Read + '_>> {
        Ok(Box::new(self.member(&blob.path)?))
    }
}

fn not_an_image() -> String {
    format!(
        "it has neither the `manifest.json` of `docker save` nor the `index.json` of an OCI layout\
         {HELP}use `docker save`; the output of `docker export` has no configuration"
    )
}

/// A relative path without `.` and `..`.
fn normalised(path: &str) -> String {
    let mut names = Vec::new();
    for name in path.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop()),
            _ => names.push(name),
        }
    }
    names.join("/")
}

/// Reads a file from an offset, without the position that its duplicates share.
struct Section {
    file: File,
    offset: u64,
}

impl Read for Section {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}
