//! The images that a project names, and where the programs of a service come from.
//!
//! Invariant: programs of this machine take the place of an image only in a file of the [released form](super::stored), and
//! then every run says so.

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use sim_images::Image;
use sim_runtime::marks::HELP;

use super::project::{EXTENSION, Project};
use super::service;
use super::topology::{self, Role};
use crate::file::Reader;
use crate::file::extension::upgrades;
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
    /// That of the first service that builds it.
    pub(crate) build: Option<Build>,
    /// An invalid one stops only `pull`, since released versions ran such files.
    pub(crate) policy: std::result::Result<PullPolicy, String>,
    pub(crate) platform: Option<String>,
}

/// The key `build`. Its paths need not exist: a context can be a URL.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Build {
    pub(crate) service: String,
    pub(crate) context: PathBuf,
    /// Empty if there is `dockerfile_inline`.
    pub(crate) dockerfile: PathBuf,
    pub(crate) dockerfile_inline: Option<String>,
    pub(crate) has_target: bool,
    /// The Compose files and `.env`, whose edits take effect without a build.
    pub(crate) cluster_files: Rc<[PathBuf]>,
}

impl Build {
    fn of(service: Value<'_>, cluster_files: &Rc<[PathBuf]>) -> Option<Self> {
        let build = service.get("build")?;
        let text = |key| build.get(key)?.text().ok().filter(|text| !text.is_empty());
        let context = build.get("context").unwrap_or(build);
        let context = context.real_path(&context.text().unwrap_or_default());
        let dockerfile_inline = text("dockerfile_inline");
        let dockerfile = match dockerfile_inline {
            Some(_) => PathBuf::new(),
            None => context.join(text("dockerfile").as_deref().unwrap_or("Dockerfile")),
        };
        Some(Self {
            service: service.key.to_owned(),
            context,
            dockerfile,
            dockerfile_inline,
            has_target: text("target").is_some(),
            cluster_files: cluster_files.clone(),
        })
    }
}

/// The key `pull_policy`. If services share an image, a later variant overrides an earlier one.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum PullPolicy {
    Unset,
    Missing,
    Never,
    /// `always` has the period zero.
    Every(Duration),
    Build,
}

impl PullPolicy {
    fn of(service: Value<'_>) -> Result<Self> {
        const DAY: Duration = Duration::from_secs(24 * 3_600);
        const HELP: &str =
            "expected always, never, missing, build, daily, weekly, or a period such as every_12h";
        let Some(policy) = service.get("pull_policy").filter(|policy| !policy.is_null()) else {
            return Ok(Self::Unset);
        };
        Ok(match &*policy.text()? {
            "" => Self::Unset,
            "missing" | "if_not_present" => Self::Missing,
            "never" => Self::Never,
            "build" => Self::Build,
            // `newer` is podman's.
            "always" | "refresh" | "newer" => Self::Every(Duration::ZERO),
            "daily" => Self::Every(DAY),
            "weekly" => Self::Every(7 * DAY),
            other => {
                let period =
                    other.strip_prefix("every_").and_then(|text| humantime::parse_duration(text).ok());
                Self::Every(period.ok_or_else(|| policy.invalid(HELP))?)
            }
        })
    }

    fn combined(self, other: Self) -> Self {
        match (self, other) {
            (Self::Every(first), Self::Every(second)) => Self::Every(first.min(second)),
            _ => self.max(other),
        }
    }
}

/// The result of looking for the image of a service.
pub(crate) enum Lookup {
    NoImage,
    Found(Image),
    /// With its name.
    Missing(String),
}

/// Those of the services that can start, of their upgrades, and that of the clients. Each is listed once.
pub(crate) fn needed(project: &Project, root: &Fields<'_>, flags: &ClusterFlags) -> Result<Vec<NeededImage>> {
    let all = crate::file::all_services(project, root)?;
    let mut images: Vec<NeededImage> = Vec::new();
    let roles = topology::roles(root, &all, &flags.profile, &project.variables)?;
    let cluster_files = project.variables.reading.inputs.borrow().iter().cloned().collect();
    let mut owners = Vec::new();
    for (entry, role) in all.into_iter().zip(roles) {
        if role != Role::Off && service::replicas(entry)? > 0 {
            owners.push((entry, Some(entry.key.to_owned())));
        }
    }
    let running = Vec::from_iter(owners.iter().map(|(entry, _)| *entry));
    let upgraded = upgrades::entries(root, &running, flags)?;
    owners.extend(upgraded.iter().map(|entry| (Value::of(entry), Some(entry.key.to_string()))));
    for (owner, service) in owners.into_iter().chain(root.get(EXTENSION).map(|clients| (clients, None))) {
        let Some((name, line)) = name_of(owner, &project.variables)? else { continue };
        project.variables.reading.spend(images.len(), line)?;
        let is_named = owner.get("image").is_some_and(|image| image.text().is_ok_and(|text| text == name));
        let build = Build::of(owner, &cluster_files);
        let policy = PullPolicy::of(owner).map_err(|problem| problem.to_string());
        let platform = owner.get("platform").map(Value::text).transpose()?.filter(|text| !text.is_empty());
        match images.iter_mut().find(|known| known.name == name) {
            Some(known) => {
                known.build = known.build.take().or(build);
                known.policy = known.policy.clone().and_then(|known| Ok(known.combined(policy?)));
            }
            None => images.push(NeededImage { name, service, is_named, build, policy, platform }),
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
            help += &format!("{HELP}for a service with `build`, run `docker compose build` first");
        }
        Err(Problem::new(&self.missing_images[0].1, cause, help))
    }
}
