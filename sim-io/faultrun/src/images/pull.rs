//! `pull`: gets images from the local container engine, or else from their registries.
//!
//! Invariant: a source that fails is an error, and leaves the cache as it was. Another image of that name may be an older build.

use std::env::consts::ARCH;

use clap::Args;
use sim_cli::internal::out::{Out, escaped, print_error};
use sim_cli::internal::{Error, Status, say};
use sim_images::{Cache, Image, ImageName};

use super::engine::{self, Local};
use super::manifest::{ARCHITECTURE, OtherPlatforms};
use super::registry::Repository;
use super::size::{Limit, Size};
use super::unpack::{Packed, Store, complete};
use super::{Fallible, command_error, short, stale};
use crate::file::{self, ClusterFlags, NeededImage, ProjectFlags, PullPolicy};

#[derive(Args, Clone, Debug)]
pub(crate) struct PullArgs {
    /// Images in place of those of the cluster file.
    #[arg(value_name = "IMAGE", conflicts_with_all = ["file", "set", "profile"])]
    images: Vec<ImageName>,
    #[command(flatten)]
    project: ProjectFlags,
    #[command(flatten)]
    limit: Limit,
}

struct Wanted {
    name: ImageName,
    /// The names that an engine may have it under.
    local_names: Vec<ImageName>,
    policy: PullPolicy,
    /// `None` for an image of the command line.
    needed: Option<NeededImage>,
}

/// The result of asking the sources of an image.
enum Found<'a> {
    /// With the name of the source.
    Fetched(Image, &'a str),
    /// The policy accepts the image in the cache.
    Kept(Image),
}

enum InEngines {
    Found(Image, &'static str),
    Absent,
    /// An engine does not answer, or has the image only for another platform.
    Unknown,
    /// An engine has the image, and cannot deliver it.
    Failed,
}

impl PullArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        self.pull(out).map(|()| Status::Clean).map_err(command_error)
    }

    fn pull(&self, out: &mut Out) -> Fallible<()> {
        let flags = self.project.clone().into();
        let all: Vec<Wanted> = if self.images.is_empty() {
            file::images(&flags)?.into_iter().map(Wanted::needed).collect::<Fallible<_>>()?
        } else {
            self.images.iter().cloned().map(Wanted::named).collect()
        };
        if all.is_empty() {
            say!(out, "the cluster file names no image");
            return Ok(());
        }
        let store = Store { cache: Cache::of_user()?, limit: self.limit };
        let mut missing = 0;
        for wanted in &all {
            missing += usize::from(!wanted.update(&store, &flags, out)?);
        }
        if missing > 0 {
            Err(format!("could not get {missing} of {} images", all.len()).into())
        } else {
            Ok(())
        }
    }
}

impl Wanted {
    fn named(name: ImageName) -> Self {
        Self { local_names: vec![name.clone()], name, policy: PullPolicy::Unset, needed: None }
    }

    fn needed(image: NeededImage) -> Fallible<Self> {
        let mut wanted = Self::named(image.name.parse()?);
        let is_ours =
            |platform: &&String| platform.split('/').any(|part| part == ARCHITECTURE || part == ARCH);
        if let Some(platform) =
            image.platform.iter().find(|platform| *platform != "linux" && !is_ours(platform))
        {
            let (name, platform) = (&wanted.name, escaped(platform));
            print_error(&format!(
                "note: {name}: taking linux/{ARCHITECTURE}, since {platform} cannot run here"
            ));
        }
        wanted.policy = image.policy.clone()?;
        if let Some(service) = image.service.as_ref().filter(|_| !image.is_named) {
            // In a registry, a name that Compose has made up would be somebody else's image.
            if wanted.policy != PullPolicy::Never {
                wanted.policy = PullPolicy::Build;
            }
            // podman-compose and the first Compose join the project and the service so.
            let project = image.name.strip_suffix(&format!("-{}", service.to_lowercase()));
            wanted.local_names.extend(
                project.and_then(|project| format!("{project}_{service}").to_lowercase().parse().ok()),
            );
        }
        Ok(Self { needed: Some(image), ..wanted })
    }

    /// The service that builds it.
    fn builder(&self) -> Option<&str> {
        Some(&self.needed.as_ref()?.build.as_ref()?.service)
    }

    /// Prints the result, and returns whether it is a success.
    fn update(&self, store: &Store, flags: &ClusterFlags, out: &mut Out) -> Fallible<bool> {
        let (name, cached, mut reasons) = (&self.name, complete(store.cache.image(&self.name)), Vec::new());
        let check_age = || self.needed.iter().for_each(|needed| stale::warn(needed, &store.cache, flags));
        match self.find(store, cached.as_ref(), &mut reasons) {
            Some(Found::Kept(image)) => {
                let state =
                    if name.digest().is_some() { "is up to date" } else { "is kept by `pull_policy`" };
                say!(out, "{name} {state} ({})", short(image.digest()));
            }
            Some(Found::Fetched(image, _)) if cached.as_ref() == Some(&image) => {
                say!(out, "{name} is up to date ({})", short(image.digest()));
                // The new tag counts as a build, which the user may have forgotten.
                check_age();
                store.cache.tag(name, &image)?;
            }
            Some(Found::Fetched(image, source)) => {
                store.cache.tag(name, &image)?;
                let (digest, size) = (short(image.digest()), Size(image.tree().size()));
                say!(out, "pulled {name} from {source} ({digest}, {size})");
                check_age();
            }
            None => {
                reasons.extend(cached.map(|image| {
                    format!("note: the cache keeps its earlier image ({})", short(image.digest()))
                }));
                print_with_reasons(&format!("error: cannot pull {name}"), &reasons);
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Asks the sources that the policy allows. Adds their errors, and advice, to `reasons`.
    fn find(&self, store: &Store, cached: Option<&Image>, reasons: &mut Vec<String>) -> Option<Found<'_>> {
        let kept = cached.filter(|_| self.may_keep(&store.cache)).cloned().map(Found::Kept);
        if kept.is_some() && self.name.digest().is_some() {
            return kept;
        }
        if let PullPolicy::Every(_) = self.policy {
            let found = kept.or_else(|| self.ask_registry(store, reasons));
            if found.is_some() || self.builder().is_none() {
                return found;
            }
            // Compose builds an image that it cannot pull.
            let InEngines::Found(image, command) = self.ask_engines(store, reasons) else { return None };
            print_with_reasons(&format!("warning: taking the local build of {}", self.name), reasons);
            return Some(Found::Fetched(image, command));
        }
        match self.ask_engines(store, reasons) {
            InEngines::Found(image, command) => return Some(Found::Fetched(image, command)),
            InEngines::Absent if kept.is_some() => return kept,
            InEngines::Failed if self.name.digest().is_none() => {
                reasons.extend(
                    self.builder()
                        .is_none()
                        .then(|| "help: `pull_policy: always` takes the image of the registry".to_owned()),
                );
                return None;
            }
            _ => {}
        }
        if let PullPolicy::Never | PullPolicy::Build = self.policy {
            let is_named = self.needed.as_ref().is_some_and(|needed| needed.is_named);
            reasons.extend(is_named.then(|| "registry: not asked, because of `pull_policy`".to_owned()));
        } else if let Some(found) = self.ask_registry(store, reasons) {
            if self.builder().is_some() {
                print_with_reasons(&format!("warning: found no local build of {}", self.name), reasons);
            }
            return Some(found);
        }
        if let Some(service) = self.builder() {
            let service = sim_runtime::shell::word(service);
            reasons.push(format!("help: build it first: docker compose build {service}"));
            reasons
                .push(format!("help: or load an archive of it: faultrun load ARCHIVE --name {}", self.name));
        }
        if cached.is_some() && self.needed.is_some() && self.policy != PullPolicy::Never {
            reasons
                .push("help: if the image comes from `faultrun load`, set `pull_policy: never`".to_owned());
        }
        None
    }

    /// Whether the image in the cache makes a request to the registry unnecessary.
    fn may_keep(&self, cache: &Cache) -> bool {
        let age = || cache.tagged(&self.name)?.last.elapsed().ok();
        match self.policy {
            _ if self.name.digest().is_some() => true,
            PullPolicy::Never => true,
            PullPolicy::Missing => self.name.tag() != Some("latest") && self.builder().is_none(),
            PullPolicy::Every(period) => age().is_some_and(|age| age < period),
            PullPolicy::Unset | PullPolicy::Build => false,
        }
    }

    fn ask_engines(&self, store: &Store, reasons: &mut Vec<String>) -> InEngines {
        let mut result = InEngines::Absent;
        for command in engine::COMMANDS {
            let mut answers = self.local_names.iter().filter_map(|name| Local::find(command, name));
            let Some(first) = answers.next() else { continue };
            let local = first.or_else(|error| answers.find_map(Result::ok).ok_or(error));
            match local.map(|local| local.copy(store)) {
                Ok(Ok(image)) => return InEngines::Found(image, command),
                Ok(Err(error)) if error.is::<OtherPlatforms>() && self.builder().is_none() => {
                    print_error(&format!("warning: cannot take {} from {command}: {error}", self.name));
                    result = InEngines::Unknown;
                }
                Ok(Err(error)) => {
                    reasons.push(format!("{command}: {error}"));
                    return InEngines::Failed;
                }
                Err(error) => {
                    reasons.push(format!("{command}: {error}"));
                    if !engine::lacks_image(&error.to_string()) {
                        result = InEngines::Unknown;
                    }
                }
            }
        }
        result
    }

    fn ask_registry(&self, store: &Store, reasons: &mut Vec<String>) -> Option<Found<'_>> {
        let image = self.download(store).inspect_err(|error| reasons.push(format!("registry: {error}")));
        Some(Found::Fetched(image.ok()?, self.name.registry()))
    }

    fn download(&self, store: &Store) -> Fallible<Image> {
        let repository = Repository::of(&self.name)?;
        store.unpack(&repository, &Packed::read(&repository, repository.manifest()?)?, &self.name)
    }
}

fn print_with_reasons(title: &str, reasons: &[String]) {
    print_error(title);
    for line in reasons.iter().flat_map(|reason| reason.lines()) {
        print_error(&escaped(&format!("  {line}")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_that_is_only_built_is_sought_in_the_engines_alone() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("compose.yaml");
        std::fs::write(&file, "name: shop\nservices: {my-web: {build: .}, api: {build: ., image: shop-api}}")
            .unwrap();
        let images = file::images(&ClusterFlags::of(&[&file])).unwrap();
        let [web, api] = [0, 1].map(|index| Wanted::needed(images[index].clone()).unwrap());
        assert_eq!(web.local_names, ["shop-my-web", "shop_my-web"].map(|name| name.parse().unwrap()));
        assert_eq!(
            (web.policy, api.policy, api.local_names.len()),
            (PullPolicy::Build, PullPolicy::Unset, 1)
        );
    }
}
