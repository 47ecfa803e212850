//! `images` and `prune`: list the cache, and free its space.

use std::collections::BTreeMap;

use clap::Args;
use sim_cli::internal::out::{Out, escaped};
use sim_cli::internal::{Error, Status, say};
use sim_images::{Cache, ImageName};
use sim_runtime::marks::HELP;

use super::size::Size;
use super::unpack::complete;
use super::{Fallible, command_error, short};

#[derive(Args, Clone, Debug)]
pub(crate) struct ListArgs {}

impl ListArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        list(out).map(|()| Status::Clean).map_err(command_error)
    }
}

fn list(out: &mut Out) -> Fallible<()> {
    let cache = Cache::of_user()?;
    let names = cache.names()?;
    let width = names.iter().map(|name| name.to_string().len()).max().unwrap_or(0);
    for name in &names {
        let details = match complete(cache.image(name)) {
            Some(image) => {
                format!("{}  {:>10}", short(image.digest()), Size(image.tree().size()).to_string())
            }
            None => "damaged: pull or load it again".to_owned(),
        };
        out.verbatim(format_args!("{:width$}  {details}", name.to_string()));
    }
    let mut saved = BTreeMap::<String, u64>::new();
    for label in cache.saved_labels()? {
        *saved.entry(label).or_default() += 1;
    }
    for (label, count) in saved {
        say!(out, "saved: {} ({count})", escaped(&label));
    }
    let folder = escaped(&Cache::user_folder()?.to_string_lossy());
    say!(out, "total: {} in {folder}", Size(cache.size()?));
    Ok(())
}

#[derive(Args, Clone, Debug)]
pub(crate) struct PruneArgs {
    /// Also remove these images.
    #[arg(value_name = "IMAGE")]
    images: Vec<ImageName>,
    /// Remove all images.
    #[arg(long, conflicts_with = "images")]
    all: bool,
}

impl PruneArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        self.prune(out).map(|()| Status::Clean).map_err(command_error)
    }

    fn prune(&self, out: &mut Out) -> Fallible<()> {
        let cache = Cache::of_user()?;
        let mut names = cache.names()?;
        if let Some(unknown) = self.images.iter().find(|name| !names.contains(name)) {
            return Err(
                format!("the image `{unknown}` is not in the cache{HELP}list it: faultrun images").into()
            );
        }
        names.retain(|name| self.all || self.images.contains(name));
        let freed = cache.prune(&names)?;
        names.iter().for_each(|name| say!(out, "removed {name}"));
        say!(out, "freed {}", Size(freed));
        Ok(())
    }
}
