//! Takes an image from the local `docker` or `podman` command. The command finds its engine itself.

use std::io::ErrorKind;

use faultrun_common::native::{Tool, TrustedFolder};
use sim_cli::internal::out::escaped;
use sim_images::{Digest, Image, ImageName, Saved};

use super::Fallible;
use super::archive::Archive;
use super::load::select;
use super::unpack::{Store, complete};

pub(super) const COMMANDS: [&str; 2] = ["docker", "podman"];

/// An image that an engine has.
pub(super) struct Local<'a> {
    command: &'static str,
    name: &'a ImageName,
    /// Changes with the image. Its meaning depends on the engine's storage.
    id: Vec<u8>,
}

impl<'a> Local<'a> {
    /// Fails with the command's own words if it does not have the image. `None` if it is not installed.
    pub(super) fn find(command: &'static str, name: &'a ImageName) -> Option<Fallible<Self>> {
        let inspect = ["image", "inspect", "--format", "{{.Id}}", &name.to_string()];
        let answer =
            TrustedFolder::current().and_then(|here| Tool::on_path(command).args(inspect).run(&here));
        Some(match answer {
            Err(error) if error.kind() == ErrorKind::NotFound => return None,
            Err(error) => Err(error.into()),
            Ok(output) if output.status.success() => Ok(Self { command, name, id: output.stdout }),
            Ok(output) => Err(last_line(&output.stderr).into()),
        })
    }

    /// Copies the image, unless an earlier call has.
    pub(super) fn copy(&self, store: &Store) -> Fallible<Image> {
        let key = Digest::of(&[self.command.as_bytes(), b" image ", &self.id].concat());
        let known = store.cache.saved(key)?.and_then(|saved| saved.data.as_str()?.parse().ok());
        if let Some(image) = known.and_then(|digest| complete(store.cache.image_by_digest(digest))) {
            return Ok(image);
        }
        let archive = self.save(store)?;
        let image = store.unpack(&archive, &select(archive.images()?, self.name)?.packed?, self.name)?;
        let label = format!("id of an image of {}", self.command);
        store
            .cache
            .save(key, &Saved { label, trees: Vec::new(), data: image.digest().to_string().into() })?;
        Ok(image)
    }

    fn save(&self, store: &Store) -> Fallible<Archive> {
        // A file, since a full pipe would block the command.
        let messages = store.cache.temporary()?;
        let mut child = Tool::on_path(self.command)
            .args(["save", &self.name.to_string()])
            .stderr(messages.file().try_clone()?)
            .start(&TrustedFolder::current()?)?;
        // Closing the pipe ends the command if the archive is refused. Then it has no exit code.
        let archive = Archive::read(&mut child.stdout.take().expect("it is piped"), store);
        let status = child.wait()?;
        if status.success() || (archive.is_err() && status.code().is_none()) {
            return archive;
        }
        let message = last_line(&std::fs::read(messages.path())?);
        let consequence = archive.err().map(|error| format!(": {error}")).unwrap_or_default();
        Err(format!("`save` ended with {status} ({message}){consequence}").into())
    }
}

/// Whether this error of [`Local::find`] comes from an engine that works. Both commands have one exit status for all errors.
pub(super) fn lacks_image(error: &str) -> bool {
    ["no such image", "image not known"].iter().any(|words| error.to_lowercase().contains(words))
}

fn last_line(output: &[u8]) -> String {
    escaped(String::from_utf8_lossy(output).trim().lines().next_back().unwrap_or("no message"))
}
