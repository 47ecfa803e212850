//! Reads `volumes` and `tmpfs` of a service.
//!
//! Not here: which hosts share a volume (`sharing`). Until that is settled, each volume that could be shared is marked as shared.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::service::{NO_ENGINE, or_leave_out, path_in_node};
use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result};
use crate::file::syntax::reading::unreadable;
use crate::file::syntax::value::Value;
use crate::model::cluster::{Contents, Memory, Share, Storage, Volume};

const ENGINE_SOCKETS: [&str; 5] =
    ["docker.sock", "docker.sock.raw", "podman.sock", "containerd.sock", "docker_engine"];
/// The folders that are mounted for such a socket.
const ENGINE_FOLDERS: [&str; 4] = ["/run", "/var/run", "/run/podman", "/run/containerd"];

/// The state of the real machine, which no run may depend on.
const MACHINE_FOLDERS: [&str; 6] =
    ["/dev", "/proc", "/sys", "/lib/modules", "/var/lib/docker", "/var/lib/containers"];
const KERNEL_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];
const TIME_ZONE_FILES: [&str; 2] = ["/etc/localtime", "/etc/timezone"];

/// An item of `volumes` or `tmpfs`.
pub(crate) struct Mount<'a> {
    value: Value<'a>,
    pub(crate) target: PathBuf,
    kind: Kind,
    is_read_only: bool,
}

enum Kind {
    Volume { name: Option<String>, folder: PathBuf, copies_image: bool },
    Bind { source: String, creates_source: bool },
    Memory(Memory),
}

impl Reader<'_> {
    /// `None` if the host keeps what it has at the target.
    pub(crate) fn volume(&mut self, service: &str, mount: Mount<'_>) -> Result<Option<Volume>> {
        let Mount { value, target, kind, is_read_only } = mount;
        let shared = |name, folder| Storage::Shared(Share { name, folder, is_read_only });
        let (contents, storage) = match kind {
            Kind::Memory(memory) => (Contents::Empty, Storage::Memory(memory)),
            Kind::Volume { name, folder, copies_image } => {
                let name = match name {
                    Some(key) => self.volume_name(&key, value)?,
                    // `volumes_from` can give it to other services.
                    None => format!("{service}:{}", target.display()),
                };
                (if copies_image { Contents::OfImage } else { Contents::Empty }, shared(name, folder))
            }
            Kind::Bind { source, creates_source } => {
                let path: PathBuf = value.real_path(&source).components().collect();
                if ENGINE_SOCKETS.iter().any(|socket| path.ends_with(socket))
                    || is_one_of(&path, &ENGINE_FOLDERS)
                {
                    let cause = format!("`{service}` needs the socket of a container engine, `{source}`");
                    return Err(Problem::new(value.line, cause, or_leave_out(NO_ENGINE, service)));
                }
                let is_time_zone = is_one_of(&path, &TIME_ZONE_FILES) && !self.has_released_form;
                if is_time_zone
                    || is_of_machine(&path) && KERNEL_FOLDERS.iter().any(|folder| target.starts_with(folder))
                {
                    self.reading
                        .note(format!("`{source}` of this machine is not mounted; hosts have their own"));
                    return Ok(None);
                } else if path == Path::new("/dev/null") {
                    (Contents::Text(String::new()), Storage::Own)
                } else if is_of_machine(&path) {
                    value.note(format!(
                        "`{service}` gets an empty folder for `{source}`, since hosts do not see this machine"
                    ));
                    (Contents::Empty, Storage::Own)
                } else {
                    let (real, contents) = bound(service, value, &source, &path, creates_source)?;
                    let storage = if real.is_file() {
                        Storage::Own
                    } else {
                        shared(self.folder_name(&real), PathBuf::new())
                    };
                    self.programs.inputs.insert(real);
                    (contents, storage)
                }
            }
        };
        Ok(Some(Volume { contents, target, storage, is_read_only }))
    }

    /// Definitions with one `name` are one volume.
    pub(crate) fn volume_name(&mut self, key: &str, named_at: Value<'_>) -> Result<String> {
        let all = self.root.get("volumes").and_then(|all| all.entries().ok()).unwrap_or_default();
        self.reading.spend(all.len(), named_at.line)?;
        let Some(definition) = all.into_iter().find(|definition| definition.key == key) else {
            if key.contains('/') || named_at.real_path(key).is_file() {
                return Err(named_at
                    .invalid(format!("`{key}` would name an empty volume; for the file, write `./{key}`")));
            }
            return Ok(key.to_owned());
        };
        ["driver_opts", "external"]
            .into_iter()
            .filter_map(|key| definition.get(key))
            .for_each(|key| self.note_no_effect(key));
        let name = definition.get("name").map(Value::text).transpose()?;
        Ok(name.filter(|name| !name.is_empty() && !name.contains('/')).unwrap_or_else(|| key.to_owned()))
    }

    /// The name of a real folder as a volume. It has a `/`, and does not depend on where the project is.
    pub(crate) fn folder_name(&self, real: &Path) -> String {
        let mut above =
            self.programs.folder.ancestors().take_while(|folder| folder.parent().is_some()).enumerate();
        match above.find_map(|(steps, folder)| Some((steps, real.strip_prefix(folder).ok()?))) {
            Some((steps, rest)) => format!("./{}{}", "../".repeat(steps), rest.display()),
            None => real.display().to_string(),
        }
    }
}

fn is_one_of(path: &Path, paths: &[&str]) -> bool {
    paths.iter().any(|known| path == Path::new(known))
}

fn is_of_machine(path: &Path) -> bool {
    // Projects can be in /dev/shm.
    let is_ordinary = path.strip_prefix("/dev/shm").is_ok_and(|rest| rest != Path::new(""));
    path.parent().is_none() || MACHINE_FOLDERS.iter().any(|folder| path.starts_with(folder)) && !is_ordinary
}

/// The real path of the source of a bind mount, and its contents.
fn bound(
    service: &str,
    value: Value<'_>,
    source: &str,
    path: &Path,
    creates_source: bool,
) -> Result<(PathBuf, Contents)> {
    match path.canonicalize() {
        Ok(real) if real.is_file() || real.is_dir() => Ok((real.clone(), Contents::Real(real))),
        Ok(_) => {
            let cause = format!("`{source}` is a socket, pipe or device of this machine");
            Err(Problem::new(value.line, cause, or_leave_out("only files and folders are copied", service)))
        }
        Err(error) if error.kind() == ErrorKind::NotFound && creates_source => {
            value.note(format!("`{source}` does not exist, and stands for an empty folder"));
            Ok((path.to_owned(), Contents::Empty))
        }
        Err(error) => Err(unreadable(path, &error, Some(value.line))),
    }
}

impl<'a> Mount<'a> {
    pub(crate) fn of_volumes(value: Value<'a>) -> Result<Self> {
        if value.is_map() {
            return Self::of_mapping(value);
        }
        let text = value.text()?;
        let (source, target, options) = match text.split(':').collect::<Vec<_>>()[..] {
            [target] => (None, target, ""),
            [source, target] => (Some(source), target, ""),
            [source, target, options] => (Some(source), target, options),
            _ => return Err(value.invalid("write SOURCE:TARGET")),
        };
        let has = |option| options.split(',').any(|given| given == option);
        let kind = match source.map(str::to_owned) {
            Some(source) if is_path(&source) => Kind::Bind { source, creates_source: true },
            name => Kind::Volume { name, folder: PathBuf::new(), copies_image: !has("nocopy") },
        };
        Ok(Self { value, target: path_in_node(target, value)?, kind, is_read_only: has("ro") })
    }

    fn of_mapping(value: Value<'a>) -> Result<Self> {
        const KEYS: [&str; 9] =
            ["type", "source", "target", "read_only", "bind", "volume", "tmpfs", "image", "consistency"];
        let fields = value.fields(&KEYS)?;
        let source = fields.read("source", Value::text)?.filter(|source| !source.is_empty());
        let target = fields.read("target", Value::text)?.ok_or_else(|| value.invalid("add `target`"))?;
        let kind =
            fields.read("type", |kind| kind.choice(&["bind", "volume", "tmpfs"].map(|name| (name, name))))?;
        let kind = kind.unwrap_or(if source.as_deref().is_some_and(is_path) { "bind" } else { "volume" });
        let option = |key| fields.get(kind)?.get(key);
        let flag = |key| option(key).map(Value::flag).transpose();
        let kind = match (kind, source) {
            ("tmpfs", _) => {
                let size_bytes =
                    option("size").map(|size| size_bytes(&size.text()?, size)).transpose()?.flatten();
                Kind::Memory(Memory {
                    size_bytes,
                    mode: option("mode").map(mode).transpose()?,
                    ..Memory::default()
                })
            }
            ("bind", Some(source)) => {
                Kind::Bind { source, creates_source: flag("create_host_path")?.unwrap_or(true) }
            }
            (_, name) => {
                let folder =
                    option("subpath").map(|folder| path_in_node(&format!("/{}", folder.text()?), folder));
                let folder = folder.transpose()?.iter().flat_map(|folder| folder.iter().skip(1)).collect();
                Kind::Volume { name, folder, copies_image: flag("nocopy")? != Some(true) }
            }
        };
        let is_read_only = fields.get("read_only").is_some_and(|flag| flag.flag() == Ok(true));
        Ok(Self { value, target: path_in_node(&target, value)?, kind, is_read_only })
    }

    /// `TARGET` or `TARGET:OPTION,OPTION`. Options such as `noexec` only forbid something.
    pub(crate) fn of_tmpfs(value: Value<'a>) -> Result<Self> {
        let text = value.text()?;
        let (target, options) = text.split_once(':').unwrap_or((&text, ""));
        let mut memory = Memory::default();
        for (name, text) in options.split(',').filter_map(|option| option.split_once('=')) {
            let number = |radix| {
                u32::from_str_radix(text, radix)
                    .map_err(|_| value.invalid(format!("`{name}` must be a number")))
            };
            match name {
                "size" => memory.size_bytes = size_bytes(text, value)?,
                "mode" => memory.mode = Some(number(8)? & 0o7777),
                "uid" => memory.owner.get_or_insert_default().0 = number(10)?,
                "gid" => memory.owner.get_or_insert_default().1 = number(10)?,
                _ => {}
            }
        }
        Ok(Self {
            value,
            target: path_in_node(target, value)?,
            kind: Kind::Memory(memory),
            is_read_only: false,
        })
    }
}

pub(crate) fn is_path(source: &str) -> bool {
    source.starts_with(['.', '/', '~'])
}

/// A number of YAML, or a text that is octal if it begins with a zero.
fn mode(value: Value<'_>) -> Result<u32> {
    let text = value.text()?;
    let digits = text.strip_prefix("0o").or(text.starts_with('0').then_some(&text));
    let mode = digits.map_or_else(|| text.parse(), |digits| u32::from_str_radix(digits, 8));
    mode.map(|mode| mode & 0o7777).map_err(|_| value.invalid("expected a mode such as 01777"))
}

/// `None` for no limit, and for a share of the machine's memory.
fn size_bytes(text: &str, value: Value<'_>) -> Result<Option<u64>> {
    let text = text.to_lowercase();
    let (number, unit) =
        text.split_at(text.find(|next: char| !next.is_ascii_digit() && next != '.').unwrap_or(text.len()));
    if unit == "%" {
        return Ok(None);
    }
    let power =
        ["", "k", "m", "g", "t"].iter().position(|known| *known == unit.trim().trim_end_matches(['i', 'b']));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let bytes = || {
        let scaled = u128::from(format!("{whole}{fraction}").parse::<u64>().ok()?) << (10 * power?);
        u64::try_from(scaled / 10_u128.checked_pow(fraction.len().try_into().ok()?)?).ok()
    };
    Ok(Some(bytes().ok_or_else(|| value.invalid("expected a size such as 64m"))?).filter(|bytes| *bytes > 0))
}
