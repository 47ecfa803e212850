//! `/proc/PID`: a view of the machine's processes, without state of its own.
//!
//! Not here: the size of a process's memory (`machine::usage`).

use std::cell::Cell;
use std::path::Path;
use std::rc::{Rc, Weak};
use std::{env, fs};

use sim_guard::unwatched;
use sim_world::fs::inodes::FileOwner;

use super::{CGROUP, Vfs};
use crate::abi::{Capability, Errno, Fd, Ids, Pid, ROOT, SigSet, Signal, Tid, require};
use crate::machine::{Process, Thread};
use crate::native::vdso::auxiliary_vector;
use crate::objects::OpenFile;
use crate::objects::fs::{File, FileSystem, Generated, Key, Location, Mapping, Node, mappings_of};

/// The virtual size of a process is its resident size and this.
const UNTOUCHED_KIB: u64 = 224 << 10;

/// The subject of a text: a process, or one of its threads.
struct Subject {
    process: Rc<Process>,
    id: Tid,
    /// `None` once it has exited.
    thread: Option<Rc<Thread>>,
}

type Generate = fn(&Subject) -> Vec<u8>;
type BoxedGenerate = Box<dyn Fn(&Subject) -> Vec<u8>>;

const TEXTS: &[(&str, Generate)] = &[
    ("auxv", |subject| auxiliary_vector(subject.process.memory).unwrap_or_default()),
    ("cgroup", |_| b"0::/\n".into()),
    ("cmdline", |subject| subject.of_program("cmdline")),
    ("environ", |subject| subject.of_program("environ")),
    ("io", |subject| subject.transfers().into()),
    ("limits", |subject| subject.limits().into()),
    ("maps", |subject| subject.maps(&mut |_| String::new()).into()),
    ("mountinfo", |subject| (mounts(subject, true) + &subject.cgroup_mount(true)).into()),
    ("mounts", |subject| (mounts(subject, false) + &subject.cgroup_mount(false)).into()),
    // Linux's score for a process that uses no memory.
    ("oom_score", |subject| format!("{}\n", (1_000 + subject.process.oom_adjustment.get()) * 2 / 3).into()),
    ("smaps", |subject| subject.sizes_of_mappings().into()),
    ("smaps_rollup", |subject| subject.sum_of_mappings().into()),
    ("stat", |subject| subject.stat().into()),
    ("statm", |subject| {
        let kib = subject.process.resident_kib();
        format!("{} {} 0 0 0 0 0\n", (UNTOUCHED_KIB + kib) / 4, kib / 4).into()
    }),
    ("status", |subject| subject.status().into()),
];
const OTHER_NAMES: [&str; 9] = ["comm", "cwd", "exe", "fd", "fdinfo", "net", "oom_score_adj", "root", "task"];

/// The texts of a process 1 that is no program, beside the [`COMMON_TEXTS`].
const INIT_TEXTS: [(&str, &str); 5] = [
    ("cmdline", "/sbin/init\0"),
    ("comm", "init\n"),
    (
        "stat",
        "1 (init) S 0 1 1 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 0 0 0 18446744073709551615 0 0 0 0 0 0 0 0 0 0 0 0 17 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n",
    ),
    ("statm", "0 0 0 0 0 0 0\n"),
    (
        "status",
        "Name:\tinit\nState:\tS (sleeping)\nTgid:\t1\nPid:\t1\nPPid:\t0\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\nThreads:\t1\n",
    ),
];
/// These are the same for all processes.
const COMMON_TEXTS: [&str; 3] = ["cgroup", "mountinfo", "mounts"];

/// The file behind a descriptor.
pub(crate) fn location_of(file: &Rc<OpenFile>) -> Location {
    match file.downcast::<File>() {
        Some(file) => file.location.clone(),
        None => Location { node: Node::Open(file.clone()), path: file.object.name() },
    }
}

/// A decimal number without a sign or leading zeros.
fn number(name: &str) -> Option<i32> {
    name.parse().ok().filter(|number: &i32| number.to_string() == name)
}

/// `pthread_setname_np` names other threads through this file.
fn thread_name(thread: Weak<Thread>) -> Generated {
    let named = thread.clone();
    let get = move || {
        [thread.upgrade().map(|thread| thread.name.borrow().clone()).unwrap_or_default(), vec![b'\n']]
            .concat()
    };
    Generated::Setting(
        Rc::new(get),
        Rc::new(move |name| named.upgrade().map(|thread| thread.set_name(&name)).ok_or(Errno(libc::ESRCH))),
    )
}

/// A value below 0 needs `CAP_SYS_RESOURCE`, which a container lacks.
fn oom_adjustment(process: Weak<Process>) -> Generated {
    let changed = process.clone();
    let get = move || {
        process.upgrade().map(|it| format!("{}\n", it.oom_adjustment.get()).into()).unwrap_or_default()
    };
    let set = move |text: Vec<u8>| {
        let value =
            String::from_utf8_lossy(&text).split('\0').next().and_then(|text| text.trim().parse().ok());
        let value = value.filter(|value| (-1_000..=1_000).contains(value)).ok_or(Errno(libc::EINVAL))?;
        require(value >= 0, libc::EACCES)?;
        changed.upgrade().map(|process| process.oom_adjustment.set(value)).ok_or(Errno(libc::ESRCH))
    };
    Generated::Setting(Rc::new(get), Rc::new(set))
}

impl Vfs<'_> {
    /// Splits a path below `/proc` into the process or thread, and the names after it.
    fn subject(self, path: &str) -> Option<(Rc<Process>, Tid, Vec<&str>)> {
        let names: Vec<&str> = path.split('/').collect();
        let id = Tid(self.machine.behind_init(Pid(number(names[0])?)).0);
        let of_thread = |id| self.machine.thread(id).ok().map(|thread| thread.process.clone());
        let of_task_node = || self.machine.task_process.borrow().upgrade().filter(|it| it.id.0 == id.0);
        let process = self.machine.process(Pid(id.0)).ok().or_else(|| of_thread(id)).or_else(of_task_node)?;
        match &names[1..] {
            ["task", _, "task", ..] => None,
            ["task", thread, rest @ ..] => {
                let id = Tid(number(thread)?);
                (of_thread(id)?.id == process.id).then(|| (process, id, rest.to_vec()))
            }
            rest => Some((process, id, rest.to_vec())),
        }
    }

    /// The owner that `stat` shows for `path`, if it is in `/proc/PID`. `ps` takes the user of a process from it.
    pub(crate) fn owner_in_proc(self, path: &Path) -> Option<FileOwner> {
        let Some((process, ..)) = self.subject(path.to_str()?.strip_prefix("/proc/")?) else {
            return path.starts_with("/proc/1").then_some(FileOwner { user: ROOT, group: ROOT });
        };
        let credentials = process.credentials();
        Some(FileOwner { user: credentials.user.effective, group: credentials.group.effective })
    }

    /// The entry at `/proc/{path}`, if that is in the folder of a process 1 that is no program. `/proc` does not list it.
    fn init_entry(self, path: &str) -> Option<Generated> {
        match path.strip_prefix("1/") {
            None => (path == "1").then_some(Generated::Folder),
            Some(name) if COMMON_TEXTS.contains(&name) && self.process != Pid::INIT => {
                self.process_entry(&format!("{}/{name}", self.process.0))
            }
            Some(name) => {
                let (_, text) = INIT_TEXTS.into_iter().find(|(known, _)| *known == name)?;
                Some(Generated::Text(Rc::new(move || text.into())))
            }
        }
    }

    /// The entry at `/proc/{path}`.
    pub(super) fn process_entry(self, path: &str) -> Option<Generated> {
        let Some((process, id, names)) = self.subject(path) else { return self.init_entry(path) };
        self.machine.check_of_proc.get().inspect(|check| check(&names));
        let shortcut = |target| (!process.has_ended()).then(|| Generated::Shortcut(Rc::new(target)));
        let text = |generate: BoxedGenerate| {
            let process = Rc::downgrade(&process);
            let subject = move |process: Rc<Process>| Subject {
                thread: process.machine().thread(id).ok(),
                process,
                id,
            };
            Generated::Text(Rc::new(move || {
                process.upgrade().map(subject).as_ref().map(&generate).unwrap_or_default()
            }))
        };
        let descriptor = |name| number(name).map(Fd).filter(|fd| process.descriptors.get(*fd).is_ok());
        match names[..] {
            [] | ["fd" | "fdinfo" | "task"] => Some(Generated::Folder),
            ["comm"] => Some(match self.machine.thread(id) {
                Ok(thread) => thread_name(Rc::downgrade(&thread)),
                Err(_) => text(Box::new(|subject| (subject.name() + "\n").into())),
            }),
            ["oom_score_adj"] => Some(oom_adjustment(Rc::downgrade(&process))),
            ["cwd"] => shortcut(process.folder.borrow().clone()),
            ["exe"] => shortcut(self.executable_of(&process)?),
            ["root"] => shortcut(process.root.borrow().clone().unwrap_or_else(|| self.machine.files.root())),
            ["net"] => Some(Generated::Link("/proc/net".into())),
            ["fd", fd] => shortcut(location_of(&process.descriptors.get(descriptor(fd)?).ok()?)),
            ["fdinfo", fd] => descriptor(fd).map(|fd| {
                text(Box::new(move |subject| subject.descriptor_info(fd).unwrap_or_default().into()))
            }),
            [name] => {
                let (grants, own) =
                    (self.machine.files.real.grants.borrow(), Path::new("/proc/self").join(name));
                let generated =
                    TEXTS.iter().find(|(known, _)| *known == name).filter(|_| grants.exact(&own).is_none());
                if let Some((_, generate)) = generated {
                    return Some(text(Box::new(generate)));
                }
                let is_text = unwatched(|| grants.covering(&own).is_some() && own.is_file())
                    && !["mem", "pagemap"].contains(&name);
                let name = name.to_owned();
                is_text.then(|| text(Box::new(move |subject| subject.real(&name))))
            }
            _ => None,
        }
    }

    pub(super) fn process_names(self, folder: &Path) -> Vec<String> {
        let Some(path) = folder.strip_prefix("/proc").ok().and_then(Path::to_str) else { return Vec::new() };
        if path.is_empty() {
            return self.machine.processes().iter().map(|process| process.id.0.to_string()).collect();
        }
        let Some((process, _, names)) = self.subject(path) else {
            let of_init = INIT_TEXTS.iter().map(|(name, _)| *name).chain(COMMON_TEXTS);
            return of_init.filter(|_| path == "1").map(String::from).collect();
        };
        self.machine.check_of_proc.get().inspect(|check| check(&[&names[..], &["*"]].concat()));
        match names[..] {
            [] => TEXTS.iter().map(|(name, _)| *name).chain(OTHER_NAMES).map(String::from).collect(),
            ["task"] => process.threads().iter().map(|thread| thread.id().0.to_string()).collect(),
            _ => process.descriptors.numbers().iter().map(|fd| fd.0.to_string()).collect(),
        }
    }

    fn executable_of(self, process: &Process) -> Option<Location> {
        match &process.space().image.executable {
            // Of several hard links, the one that was executed is shown.
            Some(path) => match (self.entry_at(path), process.space().program.borrow().clone()) {
                (Some(named), Some(running)) if named.key() == running.key() => Some(named),
                (named, running) => running.or(named),
            },
            None => Some(Location {
                node: Node::Real(self.machine.files.real.own_executable()?),
                path: unwatched(env::current_exe).ok()?,
            }),
        }
    }
}

impl Subject {
    #[expect(clippy::disallowed_methods, reason = "the process is real")]
    fn real(&self, name: &str) -> Vec<u8> {
        if self.process.has_ended() {
            return Vec::new();
        }
        unwatched(|| fs::read(format!("/proc/{}/{name}", self.process.memory.0))).unwrap_or_default()
    }

    /// Before an `execve`, the real arguments and variables are those of the test.
    fn of_program(&self, name: &str) -> Vec<u8> {
        match self.process.space().image.executable {
            Some(_) => self.real(name),
            None if name == "cmdline" => (self.name() + "\0").into(),
            None => Vec::new(),
        }
    }

    fn name(&self) -> String {
        let name = self.thread.as_ref().map_or(&self.process.last_name, |thread| &thread.name);
        String::from_utf8_lossy(&name.borrow()).into_owned()
    }

    fn state(&self) -> &'static str {
        let running = self.process.machine().current_thread.borrow().upgrade();
        match () {
            () if self.process.has_ended() || self.thread.is_none() => "Z (zombie)",
            () if self.process.is_stopped() => "T (stopped)",
            () if running.is_some_and(|thread| thread.id() == self.id) => "R (running)",
            () => "S (sleeping)",
        }
    }

    /// Runtimes find the first thread's stack by it. It is kept, since servers read `stat` many times a second.
    fn stack_start(&self) -> Option<u64> {
        let image = self.process.space().image.clone();
        if image.executable.is_none() || self.process.has_ended() {
            return None;
        }
        let read = || {
            String::from_utf8_lossy(&self.real("stat")).rsplit(") ").next()?.split(' ').nth(25)?.parse().ok()
        };
        image.stack_start.update(|known| known.or_else(read));
        image.stack_start.get()
    }

    /// The 52 fields of proc_pid_stat(5).
    fn stat(&self) -> String {
        let process = &self.process;
        let [parent, group, session] =
            [&process.parent, &process.group, &process.session].map(|id| id.get().0);
        let (id, name, state, threads) = (self.id.0, self.name(), &self.state()[..1], process.thread_count());
        let ticks = process.cpu.used().as_millis() / 10;
        let nice = self.thread.as_ref().map_or(0, |thread| thread.scheduling.get().nice);
        let (priority, started) = (20 + nice, process.started.as_millis() / 10);
        let kib = process.resident_kib();
        let (bytes, pages, limit) = ((UNTOUCHED_KIB + kib) << 10, kib / 4, u64::MAX);
        let stack = self.stack_start().unwrap_or(0);
        format!(
            "{id} ({name}) {state} {parent} {group} {session} 0 -1 0 0 0 0 0 {ticks} 0 0 0 {priority} {nice} {threads} 0 \
             {started} {bytes} {pages} {limit} 0 0 {stack} 0 0 0 0 0 0 0 0 0 17 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n"
        )
    }

    fn status(&self) -> String {
        let (process, thread) = (&self.process, self.thread.as_ref());
        let set = |set: SigSet| format!("{:016x}", set.0);
        let with_handler = |matches: fn(usize) -> bool| {
            let signals = (1..=64).filter(|signal| matches(process.actions.get(Signal(*signal)).handler));
            set(SigSet(signals.map(|signal| 1 << (signal - 1)).sum()))
        };
        let size = |kib: u64| format!("{kib:>8} kB");
        let (resident_kib, peak_kib) = (process.resident_kib(), process.usage.peak_kib.get());
        let credentials = thread.map_or_else(|| process.credentials(), |thread| thread.credentials());
        let ids = |ids: Ids| format!("{}\t{}\t{}\t{}", ids.real, ids.effective, ids.saved, ids.files);
        let (held, bits) = (credentials.capabilities, |set: Capability| format!("{:016x}", set.bits()));
        let mut lines = vec![
            ("Name", self.name()),
            ("Umask", format!("{:04o}", process.umask.get())),
            ("State", self.state().to_owned()),
            ("Tgid", process.id.0.to_string()),
            ("Pid", self.id.0.to_string()),
            ("PPid", process.parent.get().0.to_string()),
            ("TracerPid", "0".to_owned()),
            ("Uid", ids(credentials.user)),
            ("Gid", ids(credentials.group)),
            (
                "FDSize",
                process
                    .descriptors
                    .numbers()
                    .last()
                    .map_or(0, |fd| fd.0 as u32 + 1)
                    .next_power_of_two()
                    .max(64)
                    .to_string(),
            ),
            ("Groups", credentials.groups.iter().map(u32::to_string).collect::<Vec<_>>().join(" ")),
            ("VmPeak", size(UNTOUCHED_KIB + peak_kib)),
            ("VmSize", size(UNTOUCHED_KIB + resident_kib)),
            ("VmHWM", size(peak_kib)),
            ("VmRSS RssAnon", size(resident_kib)),
            ("RssFile RssShmem VmSwap", size(0)),
            ("Threads", process.thread_count().to_string()),
            ("SigPnd", set(thread.map(|thread| thread.signals.pending.set()).unwrap_or_default())),
            ("ShdPnd", set(process.pending.set())),
            ("SigBlk", set(thread.map(|thread| thread.mask()).unwrap_or_default())),
            ("SigIgn", with_handler(|handler| handler == libc::SIG_IGN)),
            ("SigCgt", with_handler(|handler| handler > libc::SIG_IGN)),
            ("Cpus_allowed", format!("{:x}", thread.map_or(0, |thread| thread.scheduling.get().affinity))),
            ("CapInh", bits(held.inheritable)),
            ("CapPrm", bits(held.permitted)),
            ("CapEff", bits(held.effective)),
        ];
        if process.machine().container.is_in_use.get() {
            let no_new_privileges = u8::from(credentials.no_new_privileges).to_string();
            lines.extend([
                ("CapBnd", bits(held.bounding)),
                ("CapAmb", bits(held.ambient)),
                ("NoNewPrivs", no_new_privileges),
            ]);
        }
        lines.push(("Seccomp voluntary_ctxt_switches nonvoluntary_ctxt_switches", "0".to_owned()));
        lines
            .iter()
            .flat_map(|(names, value)| names.split(' ').map(move |name| format!("{name}:\t{value}\n")))
            .collect()
    }

    /// A container's line in `mountinfo` or `mounts`.
    fn cgroup_mount(&self, is_detailed: bool) -> String {
        let sys = FileSystem::Sys.device();
        match (self.process.machine().container.is_in_use.get(), is_detailed) {
            (false, _) => String::new(),
            (true, false) => format!("cgroup {CGROUP} cgroup2 ro,relatime 0 0\n"),
            (true, true) => format!("1 {sys} 0:{sys} / {CGROUP} ro,relatime - cgroup2 cgroup rw\n"),
        }
    }

    /// Disks have no cache whose misses could be counted.
    fn transfers(&self) -> String {
        let (reads, writes) = (&self.process.usage.reads, &self.process.usage.writes);
        let [rchar, wchar, syscr, syscw] =
            [&reads.bytes, &writes.bytes, &reads.calls, &writes.calls].map(Cell::get);
        format!(
            "rchar: {rchar}\nwchar: {wchar}\nsyscr: {syscr}\nsyscw: {syscw}\nread_bytes: 0\nwrite_bytes: 0\n\
             cancelled_write_bytes: 0\n"
        )
    }

    fn limits(&self) -> String {
        /// With their units, by the number of the resource.
        const NAMES: &str = "cpu time:seconds,file size:bytes,data size:bytes,stack size:bytes,core file size:bytes,\
            resident set:bytes,processes:processes,open files:files,locked memory:bytes,address space:bytes,file locks:locks,\
            pending signals:signals,msgqueue size:bytes,nice priority:,realtime priority:,realtime timeout:us";
        let line = |name: &str, soft: &str, hard: &str, unit: &str| {
            format!("{name:<25} {soft:<20} {hard:<20} {unit:<10}\n")
        };
        let shown =
            |limit| if limit == libc::RLIM_INFINITY { "unlimited".to_owned() } else { format!("{limit}") };
        let lines = (0..).zip(NAMES.split(',')).filter_map(|(resource, name)| {
            let ((name, unit), limit) = (name.split_once(':')?, self.process.limits.get(resource).ok()?);
            Some(line(&format!("Max {name}"), &shown(limit.rlim_cur), &shown(limit.rlim_max), unit))
        });
        line("Limit", "Soft Limit", "Hard Limit", "Units") + &lines.collect::<String>()
    }

    /// The lines of `smaps` for this much resident memory. A child shares it with its parent until it executes a program.
    fn sizes(&self, kib: u64) -> String {
        let (shared, private) = if self.process.has_executed.get() { (0, kib) } else { (kib, 0) };
        let names = "Rss: Pss: Shared_Clean: Shared_Dirty: Private_Clean: Private_Dirty: Referenced: Anonymous: AnonHugePages: Swap:";
        let sizes = names.split(' ').zip([kib, kib, 0, shared, 0, private, kib, kib, 0, 0]);
        sizes.map(|(name, kib)| format!("{name:<15} {kib:>8} kB\n")).collect()
    }

    fn sum_of_mappings(&self) -> String {
        format!(
            "{:<73}[rollup]\n{}",
            "00000000-7ffffffff000 ---p 00000000 00:00 0",
            self.sizes(self.process.resident_kib())
        )
    }

    /// The resident size is spread over the private writable mappings, from the lowest address on. Before an `execve`, the
    /// mappings are those of the test, and differ from run to run.
    fn sizes_of_mappings(&self) -> String {
        if self.process.space().image.executable.is_none() {
            return self.sum_of_mappings();
        }
        let mut left_kib = self.process.resident_kib();
        self.maps(&mut |mapping| {
            let kib = (mapping.addresses.end - mapping.addresses.start) >> 10;
            let is_data =
                mapping.permissions.contains('w') && !mapping.is_shared() && mapping.name != "[stack]";
            let resident_kib = if is_data { kib.min(left_kib) } else { 0 };
            left_kib -= resident_kib;
            format!("Size:           {kib:>8} kB\n{}", self.sizes(resident_kib))
        })
    }

    /// The real mappings, with the node's devices, inode numbers and paths. The result of `details` follows each.
    fn maps(&self, details: &mut dyn FnMut(&Mapping) -> String) -> String {
        let files = &self.process.machine().files;
        let line = |mapping: Mapping| {
            let stored = files
                .cache
                .file_of(&mapping)
                .map(|inode| Location { node: Node::Stored(inode), path: "/memfd:".into() });
            let of_image = files.image_file_of(&mapping.name);
            let Mapping { addresses, permissions, offset, name, .. } = mapping;
            let real = || {
                Some(Location {
                    node: Node::Real(files.real.find(name.starts_with('/').then(|| name.clone().into())?)?),
                    path: name.clone().into(),
                })
            };
            let file = of_image.or_else(|| {
                stored.or_else(real).map(|file| (Key(file.key().0, file.number()), file.shown_path()))
            });
            let (device, inode) = file.as_ref().map_or((0, 0), |(key, _)| (key.0.device(), key.1));
            let name = file.map_or(name, |(_, path)| path.to_string_lossy().into_owned());
            let (start, end, major, minor) =
                (addresses.start, addresses.end, libc::major(device), libc::minor(device));
            let head =
                format!("{start:08x}-{end:08x} {permissions} {offset:08x} {major:02x}:{minor:02x} {inode} ");
            if name.is_empty() { head + "\n" } else { format!("{head:<73}{name}\n") }
        };
        let mappings =
            (!self.process.has_ended()).then(|| mappings_of(self.process.memory).unwrap_or_default());
        let with_details = |mapping| {
            let details = details(&mapping);
            line(mapping) + &details
        };
        mappings.into_iter().flatten().map(with_details).collect()
    }

    fn descriptor_info(&self, fd: Fd) -> Option<String> {
        let file = self.process.descriptors.get(fd).ok()?;
        let flags = file.flags.get()
            | if self.process.descriptors.closes_on_exec(fd).ok()? { libc::O_CLOEXEC } else { 0 };
        let (position, location) = (file.object.seek(0, libc::SEEK_CUR).unwrap_or(0), location_of(&file));
        let (device, number) = (location.key().0.device(), location.number());
        Some(format!("pos:\t{position}\nflags:\t0{flags:o}\nmnt_id:\t{device}\nino:\t{number}\n"))
    }
}

/// The id of a mount is its device number.
fn mounts(subject: &Subject, is_detailed: bool) -> String {
    let mounts = [
        (FileSystem::Disk, "/dev/sda1", "/", "ext4"),
        (FileSystem::Proc, "proc", "/proc", "proc"),
        (FileSystem::Sys, "sysfs", "/sys", "sysfs"),
        (FileSystem::Dev, "udev", "/dev", "devtmpfs"),
        (FileSystem::Memory, "tmpfs", "/dev/shm", "tmpfs"),
        (FileSystem::Real, "/dev/sda2", "/usr/lib", "ext4"),
    ];
    let line = |(system, source, path, kind): (FileSystem, &str, &str, &str), is_read_only: bool| {
        let (id, root) = (system.device(), FileSystem::Disk.device());
        let access = if is_read_only { "ro" } else { "rw" };
        if is_detailed {
            format!(
                "{id} {root} {}:{} / {path} {access},relatime - {kind} {source} {access}\n",
                libc::major(id),
                libc::minor(id)
            )
        } else {
            format!("{source} {path} {kind} {access},relatime 0 0\n")
        }
    };
    let mut text = mounts.map(|mount| line(mount, mount.0 == FileSystem::Real)).concat();
    for mount in subject.process.machine().files.mounts.0.borrow().iter() {
        let root = Location {
            node: mount.root.clone(),
            path: Path::new("/").join(mount.point.path().unwrap_or_default()),
        };
        let (system, path) = (root.key().0, root.path.to_string_lossy().replace(' ', "\\040"));
        let (source, kind) =
            if let FileSystem::Tmpfs(_) = system { ("tmpfs", "tmpfs") } else { ("/dev/sdb", "ext4") };
        text += &line((system, source, &path, kind), root.is_read_only());
    }
    text
}
