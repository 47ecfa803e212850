//! Settles which hosts share a volume or a real folder: `volumes_from`, and `shared_volumes` of `x-faultrun`.
//!
//! | a volume or folder of | is |
//! |---|---|
//! | several services with one host each | shared, unless nobody can write to it |
//! | a service with replicas | copied for each, unless `shared_volumes` names it |
//! | a service with `prepare` | copied for each host, since that command runs on one host alone |
//!
//! Docker would let replicas share a volume. But three replicas of a database with `data:/data` are rarely meant to use one folder.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::project::EXTENSION;
use super::service::or_leave_out;
use super::volumes::is_path;
use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::reading::VALUE_BYTES;
use crate::file::syntax::value::Value;
use crate::model::cluster::{Contents, Service, ServiceId, Share, Storage, Volume};

impl Reader<'_> {
    pub(crate) fn share_volumes(&mut self, services: &mut [Service], entries: &[Value<'_>]) -> Result<()> {
        let mut complete = BTreeSet::new();
        for id in 0..services.len() {
            self.add_volumes_from(services, entries, id, &mut complete)?;
        }
        let chosen = self.chosen_volumes(services)?;
        let prepare = self.root.get(EXTENSION).and_then(|extension| extension.get("prepare"));
        let is_prepared = |name: &str| prepare.is_some_and(|prepare| prepare.get(name).is_some());
        let takes_part = |service: &Service, share: &Share| {
            service.has_program()
                && !is_prepared(&service.name)
                && (service.replicas == 1 || chosen.contains(&share.name))
        };
        self.join_nested_folders(services, &takes_part);
        let mut hosts = BTreeMap::<String, BTreeSet<(ServiceId, u16)>>::new();
        let mut written = BTreeSet::new();
        for (id, service) in services.iter().enumerate() {
            for share in shares(service).filter(|share| takes_part(service, share)) {
                hosts
                    .entry(share.name.clone())
                    .or_default()
                    .extend((0..service.replicas).map(|index| (id, index)));
                written.extend((!share.is_read_only).then(|| share.name.clone()));
            }
        }
        for (service, entry) in services.iter_mut().zip(entries) {
            let is_shared = |share: &Share| {
                takes_part(service, share) && written.contains(&share.name) && hosts[&share.name].len() > 1
            };
            let own: BTreeSet<_> =
                shares(service).filter(|share| !is_shared(share)).map(|share| share.name.clone()).collect();
            for volume in &mut service.volumes {
                let Storage::Shared(share) = &volume.storage else { continue };
                if !own.contains(&share.name) {
                    continue;
                }
                let (name, is_anonymous) =
                    (&share.name, share.name.starts_with(&format!("{}:", service.name)));
                if is_prepared(&service.name) {
                    if hosts.contains_key(name) || chosen.contains(name) {
                        entry
                            .note(format!("`{}` has its own `{name}`, since it has `prepare`", service.name));
                    }
                } else if service.replicas > 1
                    && !is_anonymous
                    && (!share.is_read_only || written.contains(name))
                {
                    entry.note(format!(
                        "each replica of `{}` has its own `{name}`; to share it, add `shared_volumes: [{name}]` to `x-faultrun`",
                        service.name
                    ));
                }
                volume.storage = Storage::Own;
            }
        }
        Ok(())
    }

    /// The dependencies have no cycle, and `volumes_from` is one of them.
    fn add_volumes_from(
        &mut self,
        services: &mut [Service],
        entries: &[Value<'_>],
        id: ServiceId,
        complete: &mut BTreeSet<ServiceId>,
    ) -> Result<()> {
        if !complete.insert(id) {
            return Ok(());
        }
        for item in entries[id].get("volumes_from").map(Value::items).unwrap_or_default() {
            let text = item.text()?;
            let (name, option) = text.split_once(':').unwrap_or((&text, ""));
            if name == "container" {
                let cause = format!("`{}` needs the volumes of the container `{option}`", entries[id].key);
                return Err(Problem::new(
                    item.line,
                    cause,
                    or_leave_out("name a service in its place", entries[id].key),
                ));
            }
            let other = self.service_id(name, item.line)?;
            self.add_volumes_from(services, entries, other, complete)?;
            let declared = services[other].image.iter().flat_map(|image| &image.config().volumes);
            let declared = declared.map(|target| {
                let target: PathBuf = Path::new("/").join(target).components().collect();
                let share = Share {
                    name: format!("{name}:{}", target.display()),
                    folder: PathBuf::new(),
                    is_read_only: false,
                };
                Volume {
                    contents: Contents::OfImage,
                    target,
                    storage: Storage::Shared(share),
                    is_read_only: false,
                }
            });
            let declared = declared.collect();
            add_missing(&mut services[other].volumes, declared);
            let mut lent = services[other].volumes.clone();
            self.reading.spend(lent.len() * VALUE_BYTES, item.line)?;
            lent.retain(|volume| !matches!(volume.storage, Storage::Memory(_)));
            for volume in &mut lent {
                if let Storage::Shared(share) = &mut volume.storage {
                    share.is_read_only |= option == "ro";
                }
            }
            add_missing(&mut services[id].volumes, lent);
        }
        Ok(())
    }

    fn chosen_volumes(&mut self, services: &[Service]) -> Result<BTreeSet<String>> {
        let list = self.root.get(EXTENSION).and_then(|extension| extension.get("shared_volumes"));
        let known: BTreeSet<_> = services.iter().flat_map(shares).map(|share| share.name.as_str()).collect();
        let mut chosen = BTreeSet::new();
        for item in list.map(Value::items).unwrap_or_default() {
            let text = item.text()?;
            let name = if is_path(&text) {
                let path: PathBuf = item.real_path(&text).components().collect();
                self.folder_name(&path.canonicalize().unwrap_or(path))
            } else {
                self.volume_name(&text, item)?
            };
            if !known.contains(name.as_str()) {
                let cause = format!("no service has the volume or folder `{text}`");
                return Err(Problem::new(item.line, cause, suggestion(&name, known)));
            }
            chosen.insert(name);
        }
        Ok(chosen)
    }

    /// Makes a real folder a part of the outermost one that another service has. The project's own folder does not count: it is
    /// mounted for its code, and a database below it would keep its unsynced data as long as any host of that code has power.
    fn join_nested_folders(&self, services: &mut [Service], takes_part: &dyn Fn(&Service, &Share) -> bool) {
        let mut folders = BTreeMap::<PathBuf, (Contents, BTreeSet<ServiceId>, bool)>::new();
        for (id, service) in services.iter().enumerate() {
            for volume in &service.volumes {
                if let Storage::Shared(share) = &volume.storage
                    && is_path(&share.name)
                    && takes_part(service, share)
                    && !matches!(&volume.contents, Contents::Real(real) if self.programs.folder.starts_with(real))
                {
                    let (_, users, is_written) = folders.entry(share.name.clone().into()).or_insert((
                        volume.contents.clone(),
                        BTreeSet::new(),
                        false,
                    ));
                    users.insert(id);
                    *is_written |= !share.is_read_only;
                }
            }
        }
        for service in services {
            let replicas = service.replicas;
            for volume in service.volumes.iter_mut().filter(|_| replicas == 1) {
                let Storage::Shared(share) = &mut volume.storage else { continue };
                let path = PathBuf::from(&share.name);
                let Some((_, users, is_written)) = folders.get(&path) else { continue };
                let outer = path.ancestors().skip(1).filter_map(|outer| folders.get_key_value(outer));
                let outer = outer.filter(|(_, (_, others, is_outer_written))| {
                    others.union(users).count() > 1 && (*is_written || *is_outer_written)
                });
                if let Some((outer, (contents, ..))) = outer.last() {
                    share.folder = path.components().skip(outer.components().count()).collect();
                    (share.name, volume.contents) = (outer.display().to_string(), contents.clone());
                }
            }
        }
    }
}

fn shares(service: &Service) -> impl Iterator<Item = &Share> {
    service.volumes.iter().filter_map(|volume| match &volume.storage {
        Storage::Shared(share) => Some(share),
        _ => None,
    })
}

/// Keeps the order of the targets.
fn add_missing(volumes: &mut Vec<Volume>, further: Vec<Volume>) {
    let all = further.into_iter().chain(volumes.drain(..)).map(|volume| (volume.target.clone(), volume));
    let mut by_target = BTreeMap::new();
    by_target.extend(all);
    volumes.extend(by_target.into_values());
}
