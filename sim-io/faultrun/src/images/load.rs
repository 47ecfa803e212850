//! `load`: puts the images of archives into the cache.

use std::io::{IsTerminal, stdin};
use std::path::{Path, PathBuf};

use clap::Args;
use sim_cli::internal::out::{Out, escaped};
use sim_cli::internal::{Error, Status, say};
use sim_images::{Cache, ImageName};
use sim_runtime::marks::HELP;

use super::archive::{Archive, Listed};
use super::size::{Limit, Size};
use super::unpack::Store;
use super::{Fallible, command_error, short};

#[derive(Args, Clone, Debug)]
pub(crate) struct LoadArgs {
    /// The output of `docker save`, or an OCI archive or folder; `-` is standard input.
    #[arg(value_name = "ARCHIVE", required = true)]
    archives: Vec<PathBuf>,
    /// The name for the image, in place of those in the archive. Of several images, it selects the one with this name or tag.
    #[arg(long)]
    name: Option<ImageName>,
    #[command(flatten)]
    limit: Limit,
}

impl LoadArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        if self.name.is_some() && self.archives.len() > 1 {
            return Err(command_error("`--name` cannot be combined with several archives"));
        }
        let store = Store { cache: Cache::of_user().map_err(command_error)?, limit: self.limit };
        for path in &self.archives {
            let shown = escaped(&path.to_string_lossy());
            self.load(path, &store, out)
                .map_err(|why| command_error(format!("cannot load {shown}: {why}")))?;
        }
        Ok(Status::Clean)
    }

    fn load(&self, path: &Path, store: &Store, out: &mut Out) -> Fallible<()> {
        let archive = match path.to_str() {
            Some("-") if stdin().is_terminal() => return Err("standard input is a terminal".into()),
            Some("-") => Archive::read(&mut stdin(), store)?,
            _ => Archive::open(path, store)?,
        };
        let mut images = archive.images()?;
        if images.is_empty() {
            return Err("it contains no image".into());
        }
        if let Some(name) = &self.name {
            images = vec![Listed { names: vec![name.clone()], ..select(images, name)? }];
        }
        if images.iter().any(|image| image.names.is_empty()) {
            return Err(format!(
                "an image in it has no name{HELP}give it one with --name, as in `--name app:1`"
            )
            .into());
        }
        for Listed { names, packed, .. } in images {
            let image = packed.and_then(|packed| store.unpack(&archive, &packed, &names[0]));
            let image = image.map_err(|why| format!("{}: {why}", names[0]))?;
            for name in &names {
                store.cache.tag(name, &image)?;
                say!(out, "loaded {name} ({}, {})", short(image.digest()), Size(image.tree().size()));
            }
        }
        Ok(())
    }
}

/// The only image, or else the one that has `name` or its tag.
pub(super) fn select(mut images: Vec<Listed>, name: &ImageName) -> Fallible<Listed> {
    let by_name = images.iter().position(|image| image.names.contains(name));
    let by_tag = images.iter().position(|image| image.tag.is_some() && image.tag.as_deref() == name.tag());
    match by_name.or(by_tag).or((images.len() == 1).then_some(0)) {
        Some(index) => Ok(images.swap_remove(index)),
        None => {
            Err(format!("it contains {} images, and none has the name or tag of `{name}`", images.len())
                .into())
        }
    }
}
