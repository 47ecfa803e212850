//! The images that a project names, and where the programs of a service come from.
//!
//! Invariant: programs of this machine take the place of an image only in a file of the [released form](super::released), and
//! then every run says so.

use sim_images::Image;

use super::project::{EXTENSION, Project};
use super::service;
use super::topology::{self, Role};
use crate::file::Reader;
use crate::file::flags::ClusterFlags;
use crate::file::syntax::problem::{Problem, Result};
use crate::file::syntax::tree::Line;
use crate::file::syntax::value::{Fields, Value};
use crate::file::syntax::variables::Variables;

/// An image that the runs of a project need.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NeededImage {
    /// As it is written, or Compose's name for the image that it builds.
    pub(crate) name: String,
    /// The first service that has it. `None` for the image of the clients.
    pub(crate) service: Option<String>,
    /// Whether the file has the name. One that is made up must not be asked of a registry.
    pub(crate) is_named: bool,
    /// Whether a service has `build` for it.
    pub(crate) is_built: bool,
    pub(crate) platform: Option<String>,
}

/// The result of looking for the image of a service.
pub(crate) enum Lookup {
    NoImage,
    Found(Image),
    /// With its name.
    Missing(String),
}

/// Those of the services that can start, and that of the clients. Each is listed once.
pub(crate) fn needed(project: &Project, root: &Fields<'_>, flags: &ClusterFlags) -> Result<Vec<NeededImage>> {
    let all = crate::file::all_services(project, root)?;
    let mut images: Vec<NeededImage> = Vec::new();
    let roles = topology::roles(root, &all, &flags.profile, &project.variables)?;
    let mut owners = Vec::new();
    for (entry, role) in all.into_iter().zip(roles) {
        if role != Role::Off && service::replicas(entry)? > 0 {
            owners.push((entry, Some(entry.key.to_owned())));
        }
    }
    for (owner, service) in owners.into_iter().chain(root.get(EXTENSION).map(|clients| (clients, None))) {
        let Some((name, line)) = name_of(owner, &project.variables)? else { continue };
        project.variables.reading.spend(images.len(), line)?;
        let is_named = owner.get("image").is_some_and(|image| image.text().is_ok_and(|text| text == name));
        let is_built = owner.get("build").is_some();
        let platform = owner.get("platform").map(Value::text).transpose()?.filter(|text| !text.is_empty());
        match images.iter_mut().find(|known| known.name == name) {
            Some(known) => known.is_built |= is_built,
            None => images.push(NeededImage { name, service, is_named, is_built, platform }),
        }
    }
    Ok(images)
}

/// `owner` is a service, or `x-faultrun`.
fn name_of<'a>(owner: Value<'a>, project: &Variables) -> Result<Option<(String, &'a Line)>> {
    if let Some(image) = owner.get("image")
        && let name = image.text()?
        && !name.is_empty()
    {
        return Ok(Some((name, image.line)));
    }
    let built = || format!("{}-{}", project.project_name().text, owner.key.to_lowercase());
    Ok(owner.get("build").map(|build| (built(), build.line)))
}

impl Reader<'_> {
    /// Looks in the cache. A timeline file decides whether an image is used, but not which version: a replay checks a fix.
    pub(crate) fn look_up_image(&mut self, owner: Value<'_>) -> Result<Lookup> {
        let Some((name, line)) = name_of(owner, self.variables)? else { return Ok(Lookup::NoImage) };
        if self.was_replaced(&name) && self.has_released_form {
            return Ok(Lookup::Missing(name));
        }
        let found = match &self.reading.cache {
            Some(cache) => Image::find_in(cache, &name),
            None => Image::find(&name),
        };
        match found {
            Ok(image) => {
                self.images.insert(name, image.clone());
                Ok(Lookup::Found(image))
            }
            Err(error) if error.is_missing() || error.is_invalid_name() && self.has_released_form => {
                Ok(Lookup::Missing(name))
            }
            Err(error) if error.is_invalid_name() => {
                Err(Problem::new(line, error, "write a name such as `redis:7`"))
            }
            Err(error) => Err(Problem::new(line, error, "`faultrun images` lists the cache")),
        }
    }

    /// Whether programs of this machine may take the place of the missing image `name`.
    pub(crate) fn may_replace_image(&self, name: &str) -> bool {
        self.has_released_form && (self.flags.recorded_images.is_none() || self.was_replaced(name))
    }

    /// Whether a timeline file was recorded with programs of this machine in place of the image `name`. Those of release 48ba09c name
    /// no image. In others, an unknown name is that of an image with a fix.
    fn was_replaced(&self, name: &str) -> bool {
        let ClusterFlags { recorded_images, replaced_images, .. } = self.flags;
        recorded_images.as_ref().is_some_and(|used| {
            replaced_images.contains(name) || used.is_empty() && replaced_images.is_empty()
        })
    }

    /// Remembers the image for [`Reader::check_images`], so that one error names all.
    pub(crate) fn miss_image(&mut self, name: String, owner: Value<'_>) {
        let line = owner.get("image").or(owner.get("build")).unwrap_or(owner).line;
        if self.missing_images.iter().all(|(known, _)| *known != name) {
            self.missing_images.push((name, line.clone()));
        }
        self.misses_built_image |= owner.get("build").is_some();
    }

    pub(crate) fn check_images(&self) -> Result<()> {
        let names: Vec<_> = self.missing_images.iter().map(|(name, _)| format!("`{name}`")).collect();
        let (cause, them) = match &names[..] {
            [] => return Ok(()),
            [name] => (format!("the image {name} is not in the cache"), "it"),
            names => (format!("the images {} are not in the cache", names.join(", ")), "them"),
        };
        let mut help =
            format!("get {them} with `{}`, or with `faultrun load ARCHIVE`", self.flags.pull_command());
        if self.misses_built_image {
            help += "\nhelp: for a service with `build`, run `docker compose build` first";
        }
        Err(Problem::new(&self.missing_images[0].1, cause, help))
    }
}
