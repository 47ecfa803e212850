//! `pull`: gets images from the local container engine, or else from their registries.

use std::env::consts::ARCH;

use clap::Args;
use sim_cli::out::{Out, escaped, print_error};
use sim_cli::{Error, Status, say};
use sim_images::{Cache, Image, ImageName};

use super::engine::{self, Local};
use super::manifest::ARCHITECTURE;
use super::registry::Repository;
use super::size::{Limit, Size};
use super::unpack::{Packed, Store, complete};
use super::{Fallible, command_error, short};
use crate::file::{self, NeededImage, ProjectFlags};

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
    /// A name that Compose has made up is not asked for: in a registry, it would be somebody else's image.
    is_published: bool,
    /// The service that builds it.
    builder: Option<String>,
}

impl PullArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        self.pull(out).map(|()| Status::Clean).map_err(command_error)
    }

    fn pull(&self, out: &mut Out) -> Fallible<()> {
        let all: Vec<Wanted> = if self.images.is_empty() {
            file::images(&self.project.clone().into())?
                .into_iter()
                .map(Wanted::needed)
                .collect::<Fallible<_>>()?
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
            missing += usize::from(!wanted.update(&store, out)?);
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
        Self { local_names: vec![name.clone()], name, is_published: true, builder: None }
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
        wanted.builder = image.service.filter(|_| image.is_built);
        if let Some(service) = wanted.builder.as_ref().filter(|_| !image.is_named) {
            wanted.is_published = false;
            // podman-compose and the first Compose join the project and the service so.
            let project = image.name.strip_suffix(&format!("-{}", service.to_lowercase()));
            wanted.local_names.extend(
                project.and_then(|project| format!("{project}_{service}").to_lowercase().parse().ok()),
            );
        }
        Ok(wanted)
    }

    /// Prints the result, and returns whether the cache has the image afterwards.
    fn update(&self, store: &Store, out: &mut Out) -> Fallible<bool> {
        let (name, cached) = (&self.name, complete(store.cache.image(&self.name)));
        let fetched = match &cached {
            Some(image) if name.digest().is_some() => Ok((image.clone(), "")),
            _ => self.fetch(store),
        };
        match fetched {
            Ok((image, _)) if cached.as_ref() == Some(&image) => {
                say!(out, "{name} is up to date ({})", short(image.digest()));
            }
            Ok((image, source)) => {
                store.cache.tag(name, &image)?;
                say!(
                    out,
                    "pulled {name} from {source} ({}, {})",
                    short(image.digest()),
                    Size(image.tree().size())
                );
            }
            Err(reasons) => {
                print_error(&match &cached {
                    Some(image) => {
                        format!("warning: {name} stays as it is in the cache ({})", short(image.digest()))
                    }
                    None => format!("error: cannot pull {name}"),
                });
                reasons
                    .iter()
                    .flat_map(|reason| reason.lines())
                    .for_each(|line| print_error(&escaped(&format!("  {line}"))));
                return Ok(cached.is_some());
            }
        }
        Ok(true)
    }

    /// The image and the name of its source, or what each source has said.
    fn fetch(&self, store: &Store) -> Result<(Image, &str), Vec<String>> {
        let mut reasons = Vec::new();
        for command in engine::COMMANDS {
            let mut answers = self.local_names.iter().filter_map(|name| Local::find(command, name));
            let Some(first) = answers.next() else { continue };
            match first
                .or_else(|error| answers.find_map(Result::ok).ok_or(error))
                .map(|local| local.copy(store))
            {
                Ok(Ok(image)) => return Ok((image, command)),
                Ok(Err(error)) => {
                    // The registry's image can differ from the one that the user expects.
                    let warning = format!("warning: cannot take {} from {command}: {error}", self.name);
                    warning.lines().for_each(|line| print_error(&escaped(line)));
                }
                Err(error) => reasons.push(format!("{command}: {error}")),
            }
        }
        if self.is_published {
            match self.download(store) {
                Ok(image) => return Ok((image, self.name.registry())),
                Err(error) => reasons.push(format!("registry: {error}")),
            }
        }
        if let Some(service) = &self.builder {
            let service = shlex::try_quote(service).unwrap_or_default();
            reasons.push(format!("help: build it first: docker compose build {service}"));
            reasons
                .push(format!("help: or load an archive of it: faultrun load ARCHIVE --name {}", self.name));
        }
        Err(reasons)
    }

    fn download(&self, store: &Store) -> Fallible<Image> {
        let repository = Repository::of(&self.name)?;
        store.unpack(&repository, &Packed::read(&repository, repository.manifest()?)?, &self.name)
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
        let images = file::images(&file::ClusterFlags::of(&[&file])).unwrap();
        let [web, api] = [0, 1].map(|index| Wanted::needed(images[index].clone()).unwrap());
        assert_eq!(web.local_names, ["shop-my-web", "shop_my-web"].map(|name| name.parse().unwrap()));
        assert_eq!((web.is_published, api.is_published, api.local_names.len()), (false, true, 1));
    }
}
