//! Reads the new versions of services: `--upgrade`, and the mappings under `upgrade`. Each is merged into its service, as an override
//! file would be.
//!
//! Not here: the commands under `upgrade`, which are faults of single hosts.

use std::collections::BTreeMap;
use std::path::Path;

use sim_images::{Image, ImageName};

use crate::file::compose::project::EXTENSION;
use crate::file::compose::topology::Role;
use crate::file::syntax::merge::merge;
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::tree::{Content, Entry, Node};
use crate::file::syntax::value::{Fields, Value};
use crate::file::{ClusterFlags, Reader};
use crate::model::cluster::{Contents, Service, Storage, Volume};
use crate::model::faults::UPGRADE;

const IMAGE: &str = "image";
const KEYS: [&str; 5] = ["command", "entrypoint", "environment", "healthcheck", IMAGE];

/// The entries of the `services` that change, as they are after the upgrade.
pub(crate) fn entries(root: &Fields<'_>, services: &[Value<'_>], flags: &ClusterFlags) -> Result<Vec<Entry>> {
    let mut changes = changes(root, services, flags)?;
    // A worker or a migration usually has the image of the application.
    let image_of = |service: &Value<'_>| service.get(IMAGE)?.text().ok().map(normalised);
    for service in services {
        let with_image = |other: &Value<'_>| {
            let is_same = image_of(other).is_some_and(|image| Some(image) == image_of(service));
            changes.get(other.key).filter(|change| is_same && change.get(IMAGE).is_some())
        };
        if let Some(change) = services.iter().find_map(with_image).map(|it| it.keeping(&|key| key == IMAGE)) {
            changes.entry(service.key).or_insert(change);
        }
    }
    let changed = services.iter().filter_map(|service| Some((service, changes.get(service.key)?)));
    let merged = |(service, change): (&Value<'_>, &Node)| {
        let old = service.node().keeping(&|key| key != "build" || change.get(IMAGE).is_none());
        let value = merge(&old, change, &["services", service.key])?;
        Ok(Entry { key: service.key.into(), line: change.line.clone(), value })
    };
    changed.map(merged).collect()
}

/// `shop`, `shop:latest` and `docker.io/library/shop` are one image. A text that is no valid name equals only itself.
fn normalised(image: String) -> std::result::Result<ImageName, String> {
    image.parse().ok().ok_or(image)
}

/// By service. The flag takes the place of `image` in the file.
fn changes<'a>(
    root: &Fields<'_>,
    services: &[Value<'a>],
    flags: &ClusterFlags,
) -> Result<BTreeMap<&'a str, Node>> {
    let find = |name: &str| {
        let help = || suggestion(name, services.iter().map(|service| service.key));
        services.iter().find(|service| service.key == name).ok_or_else(help)
    };
    let key = root.get(EXTENSION).and_then(|extension| extension.get(UPGRADE));
    let (mappings, commands): (Vec<_>, Vec<_>) =
        key.map_or(Ok(Vec::new()), Value::entries)?.into_iter().partition(|entry| entry.is_map());
    if let Some(command) = commands.first().filter(|_| !mappings.is_empty() || !flags.upgrade.is_empty()) {
        let cause = format!("the plain command of `{}` cannot be combined with other upgrades", command.key);
        return Err(Problem::new(command.line, cause, format!("write `{}: {{command: ..}}`", command.key)));
    }
    let mut changes = BTreeMap::new();
    for entry in mappings {
        let unknown = |help| Problem::new(entry.line, format!("unknown service `{}`", entry.key), help);
        if entry.fields(&KEYS)?.0.iter().all(|field| field.is_null()) {
            return Err(entry.invalid("add `image` or `command`"));
        }
        changes.insert(find(entry.key).map_err(unknown)?.key, entry.node().clone());
    }
    for (name, image) in &flags.upgrade {
        let unknown = |help| Problem::without_place(format!("unknown service `{name}` in `--upgrade`"), help);
        let service = find(name).map_err(unknown)?;
        let node = |content| Node::new(service.line.clone(), content);
        let others = changes.remove(service.key).map(|change| change.keeping(&|key| key != IMAGE));
        let mut fields = others.map_or(Vec::new(), |others| others.entries().to_vec());
        let value = node(Content::Text(image.replace('$', "$$")));
        fields.push(Entry { key: IMAGE.into(), line: service.line.clone(), value });
        changes.insert(service.key, node(Content::Map(fields)));
    }
    Ok(changes)
}

impl Reader<'_> {
    /// `values` are the entries of `services`, whose volumes and networks are settled.
    pub(crate) fn read_upgrades(&mut self, services: &mut [Service], values: &[Value<'_>]) -> Result<()> {
        if self.flags.has_no_upgrade() && !self.flags.upgrade.is_empty() {
            return Err(Problem::without_place("`no_upgrade` turns `--upgrade` off", "remove one of them"));
        }
        for entry in entries(self.root, values, self.flags)? {
            let (value, id) = (Value::of(&entry), self.service_id(&entry.key, &entry.line)?);
            let (old, mut new) = (&mut services[id], self.service(value, Role::On)?);
            let image = value.get(IMAGE).map(Value::text).transpose()?;
            if let Some(name) = image.clone().filter(|_| new.image.is_none() && old.image.is_some()) {
                self.miss_image(name, value);
            }
            if old.image.is_none() && new.image.is_some() {
                self.check_images()?;
                let cause = format!("`{}` runs without an image, so it cannot be upgraded to one", old.name);
                return Err(Problem::new(value.line, cause, "give it the `image` of its old version"));
            }
            if let Some(image) = image.filter(|_| old.image.is_some() && !self.flags.has_no_upgrade()) {
                let is_same = old.image.as_ref().map(Image::digest) == new.image.as_ref().map(Image::digest);
                let change = if is_same { "keeps its image" } else { "is upgraded to" };
                self.reading.note(format!("`{}` {change} `{image}`", old.name));
            }
            old.volumes = outlasting(old.volumes.clone(), old);
            new.volumes = outlasting(old.volumes.clone(), &new);
            old.upgraded = Some(new.into());
        }
        Ok(())
    }
}

/// `volumes` and those that the image of `service` declares, apart from the disk that goes with its container.
fn outlasting(mut volumes: Vec<Volume>, service: &Service) -> Vec<Volume> {
    let Some(image) = &service.image else { return volumes };
    for target in image.config().volumes.iter().map(|path| Path::new("/").join(path).components().collect()) {
        if volumes.iter().all(|volume| volume.target != target) {
            volumes.push(Volume {
                contents: Contents::OfImage,
                target,
                storage: Storage::Own,
                is_read_only: false,
            });
        }
    }
    for volume in volumes.iter_mut().filter(|volume| volume.storage == Storage::Own) {
        match volume.contents {
            Contents::Text(_) => {}
            Contents::Real(_) if volume.is_read_only => {}
            _ => volume.storage = Storage::Separate,
        }
    }
    volumes.sort_by(|one, other| one.target.cmp(&other.target));
    volumes
}
