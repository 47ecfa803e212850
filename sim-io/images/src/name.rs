//! Names of images, with Docker's grammar and defaults: `redis` is `docker.io/library/redis:latest`.

use std::fmt;
use std::str::FromStr;

use crate::digest::Digest;
use crate::error::{Cause, Error};

const DOCKER_HUB: &str = "docker.io";
const OFFICIAL: &str = "library/";

/// `[REGISTRY/]REPOSITORY[:TAG][@DIGEST]`, normalised. Equal names mean the same image.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImageName {
    registry: String,
    repository: String,
    version: Version,
}

/// A tag beside a digest is a comment, as in Docker.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Version {
    Tag(String),
    Manifest(Digest),
}

impl ImageName {
    /// The host of the registry, with its port if it has one.
    pub fn registry(&self) -> &str {
        &self.registry
    }

    /// Whether the registry is the default one.
    pub fn is_on_docker_hub(&self) -> bool {
        self.registry == DOCKER_HUB
    }

    /// The path within the registry.
    pub fn repository(&self) -> &str {
        &self.repository
    }

    /// The tag, unless the name has a digest.
    pub fn tag(&self) -> Option<&str> {
        match &self.version {
            Version::Tag(tag) => Some(tag),
            Version::Manifest(_) => None,
        }
    }

    /// The digest of the manifest or index that the name is pinned to. It differs from that of the image.
    pub fn digest(&self) -> Option<Digest> {
        match self.version {
            Version::Tag(_) => None,
            Version::Manifest(digest) => Some(digest),
        }
    }
}

impl FromStr for ImageName {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        parse(text).map_err(|expected| Error(Cause::InvalidName { name: text.to_owned(), expected }))
    }
}

fn parse(text: &str) -> Result<ImageName, &'static str> {
    let (rest, digest) = match text.split_once('@') {
        Some((rest, digest)) => {
            let expected = "expected `sha256:` and 64 lowercase hexadecimal digits after `@`";
            (rest, Some(digest.parse().map_err(|_| expected)?))
        }
        None => (text, None),
    };
    let (path, tag) = match rest.rsplit_once(':') {
        Some((path, tag)) if !tag.contains('/') => (path, tag),
        _ => (rest, "latest"),
    };
    let (registry, repository) = match path.split_once('/') {
        Some(("index.docker.io", repository)) => (DOCKER_HUB, repository),
        Some((first, repository)) if names_a_registry(first) => (first, repository),
        _ => (DOCKER_HUB, path),
    };

    if !is_registry(registry) {
        return Err("expected a host name with an optional port before the first `/`");
    }
    if repository.len() > 255 || !repository.split('/').all(is_component) {
        return Err(
            "a repository has at most 255 lowercase letters and digits, joined by `.`, `_`, `-` or `/`",
        );
    }
    if !is_tag(tag) {
        return Err(
            "a tag has 1 to 128 letters, digits, `_`, `.` and `-`, and starts with neither `.` nor `-`",
        );
    }
    let prefix = if registry == DOCKER_HUB && !repository.contains('/') { OFFICIAL } else { "" };
    Ok(ImageName {
        registry: registry.to_owned(),
        repository: format!("{prefix}{repository}"),
        version: digest.map_or_else(|| Version::Tag(tag.to_owned()), Version::Manifest),
    })
}

/// Whether the first component of a name is a registry rather than a user of Docker Hub.
fn names_a_registry(first: &str) -> bool {
    first == "localhost" || first.bytes().any(|byte| matches!(byte, b'.' | b':' | b'A'..=b'Z'))
}

fn is_registry(registry: &str) -> bool {
    let host = match registry.rsplit_once(':') {
        Some((host, port)) if !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => registry,
    };
    if let Some(address) = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        return !address.is_empty() && address.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b':');
    }
    host.split('.').all(|label| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    })
}

fn is_component(component: &str) -> bool {
    let is_word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_separator = |text: &str| matches!(text, "." | "_" | "__") || text.bytes().all(|byte| byte == b'-');
    component.starts_with(is_word)
        && component.ends_with(is_word)
        && component.split(is_word).all(is_separator)
}

fn is_tag(tag: &str) -> bool {
    (1..=128).contains(&tag.len())
        && !tag.starts_with(['.', '-'])
        && tag.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-'))
}

/// The shortest form with a tag or digest that parses to the same name. `{:#}` gives the full form.
impl fmt::Display for ImageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { registry, repository, version } = self;
        let owner = repository.split('/').next().unwrap_or_default();
        if f.alternate() || !self.is_on_docker_hub() || names_a_registry(owner) {
            write!(f, "{registry}/{repository}")?;
        } else {
            f.write_str(
                repository.strip_prefix(OFFICIAL).filter(|rest| !rest.contains('/')).unwrap_or(repository),
            )?;
        }
        match version {
            Version::Tag(tag) => write!(f, ":{tag}"),
            Version::Manifest(digest) => write!(f, "@{digest}"),
        }
    }
}
