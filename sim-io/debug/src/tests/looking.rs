//! Stacks and core files of a process that goes on afterwards.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use sim_images::{Cache, Metadata, TreeBuilder};
use sim_io::time::sleep;
use sim_io::{Scenario, Simulation};
use sim_process::inspect::{ProcessView, processes};
use sim_process::{Container, Process, exec, process};
use sim_runtime::verdict::RunReport;
use test_needs::needs;

use super::{C, GO, Program, expect_in_order, run};
use crate::{needs_sysroot, stacks, write_core, write_sysroot};

type Start = Box<dyn Fn() -> Process + Send + Sync>;

/// Runs a program to its end, and calls `look` after 250 ms.
fn look_at(start: Start, look: impl Fn(&ProcessView) + Send + Sync + 'static) -> RunReport {
    let look = Arc::new(look);
    let simulation = Simulation::new("look").workloads(1, move |me| {
        let (program, look) = (start(), look.clone());
        async move {
            let program = sim_io::spawn(program);
            sleep(Duration::from_millis(250)).await;
            look(&processes(me.id)[0]);
            program.await.unwrap()
        }
    });
    let report = simulation.run_seed(1);
    assert_eq!(report.findings.failures, []);
    report
}

fn on_host(program: &Program) -> Start {
    let path = program.path.clone();
    Box::new(move || exec(Command::new(&path).arg("serve")))
}

fn on_disk(program: &Program) -> Start {
    let path = program.path.clone();
    Box::new(move || exec(Command::new("/app/server").arg("serve")).initial_copy("/app/server", &path))
}

/// The program is stripped, and its debug file is in the image. Its libraries are reached through links.
fn in_image(program: &Program) -> Start {
    let folder = program.folder.path();
    run(folder, "objcopy --only-keep-debug server server.debug; strip -o stripped server");
    let cache = Cache::open(&folder.join("images")).unwrap();
    let mut tree = TreeBuilder::new(&cache);
    let mut add = |path: &str, real: &Path| {
        tree.file(path, Metadata::new(0o755), &mut File::open(real).unwrap()).unwrap();
    };
    add("/app/server", &folder.join("stripped"));
    let debug_path = crate::binary::elf::Elf::open(&program.path).unwrap().debug_path().unwrap();
    add(&debug_path, &folder.join("server.debug"));
    add("/tmp/mapped", Path::new("/dev/null"));
    let listing = run(folder, "ldd server");
    let libraries: Vec<_> = listing.split_whitespace().filter(|word| word.starts_with('/')).collect();
    libraries.iter().for_each(|path| add(&format!("{path}.real"), path.as_ref()));
    for path in libraries {
        tree.symlink(path, Metadata::new(0o777), format!("{path}.real")).unwrap();
    }
    let image = cache.add_test_image("test", &tree.finish().unwrap(), &serde_json::json!({})).unwrap();
    Box::new(move || Container::new(&image).exec(["/app/server", "serve"]))
}

fn write_all(process: &ProcessView, folder: &Path) {
    let mut core = sim_guard::unwatched(|| File::create(folder.join("core"))).unwrap();
    write_core(process, process.threads()[0].id(), Some(6), &mut core).unwrap();
    if needs_sysroot(process) {
        write_sysroot(process, &folder.join("root")).unwrap();
    }
}

#[sim_io::test]
fn equal_stacks_are_folded_wherever_the_program_is() {
    let program = Program::of_c("-g");
    for start in [on_host(&program), on_disk(&program), in_image(&program)] {
        look_at(start, |process| {
            let idle = "threads 1001 (server), 1002 (server), 1003 (server), in p";
            let parts =
                ["thread 1000 (server), in clock_nanosleep:\n", " serve at ", "c:@serve", idle, "c:@idle"];
            expect_in_order(&stacks(process), C, &parts);
            assert_eq!(process.command_line()[1..], ["serve"]);
        });
    }
}

#[sim_io::test]
fn looking_does_not_change_the_run() {
    let program = Program::of_c("-g");
    let folder: PathBuf = program.folder.path().into();
    let looked = look_at(on_disk(&program), move |process| {
        let mapping = process.mappings().into_iter().find(|it| it.is_shared).unwrap();
        let blocks = || {
            let file = sim_guard::unwatched(|| mapping.real.as_ref().unwrap().metadata());
            std::os::unix::fs::MetadataExt::blocks(&file.unwrap())
        };
        let before = (stacks(process), blocks());
        write_all(process, &folder);
        assert_eq!((stacks(process), blocks()), before);
    });
    assert_eq!(looked.digest(), look_at(on_disk(&program), |_| {}).digest());
}

#[needs(gdb)]
#[sim_io::test]
fn gdb_reads_a_core_file() {
    let program = Program::of_c("-g");
    let folder = program.folder.path();
    for (start, files) in [
        (on_host(&program), "server"),
        (on_disk(&program), "-iex 'set sysroot root' root/app/server"),
        (in_image(&program), "-iex 'set sysroot root' root/app/server"),
    ] {
        let to: PathBuf = folder.into();
        look_at(start, move |process| write_all(process, &to));
        assert!(folder.join("core").metadata().unwrap().len() < 16 << 20);
        assert_eq!(folder.join("root").exists(), files != "server");
        let commands = "-ex bt -ex 'info threads' -ex 'info sharedlibrary' -ex 'p *account' -ex 'frame function serve' \
            -ex 'p requests' -ex 'p/d reserved[5L << 30]' -ex 'p/d reserved[1L << 30]' -ex 'p/d shared[8192]'";
        let text =
            run(folder, &format!("gdb -nx -batch -iex 'set debuginfod enabled off' {commands} {files} core"));
        let parts = [
            "server serve'",
            "SIGABRT",
            "serve (requests=5) at crashes.c:@serve",
            " main (",
            "LWP 1000",
            "LWP 1003",
            "Yes",
            "libc.so.6",
            "{balance = 4711, owner = 0x",
            "\"ada\"}",
            "$2 = 5\n$3 = 77\n$4 = 0\n$5 = 55",
        ];
        expect_in_order(&text, C, &parts);
        assert!(!text.contains("Can't open") && !text.contains("Could not load"), "{text}");
        _ = fs::remove_dir_all(folder.join("root"));
    }
}

#[inline(never)]
fn sleep_in_a_fork() {
    std::thread::sleep(Duration::from_secs(1));
    std::hint::black_box(());
}

#[sim_io::test]
fn a_fork_of_the_test_has_its_stack() {
    look_at(Box::new(|| process(sleep_in_a_fork)), |process| {
        expect_in_order(&stacks(process), "", &["in clock_nanosleep", "looking::sleep_in_a_fork"]);
        assert!(!needs_sysroot(process));
    });
}

#[needs(go)]
#[sim_io::test]
fn a_stripped_program_of_go_has_names_and_lines() {
    let program = Program::of_go();
    look_at(on_host(&program), |process| {
        let parts =
            ["syscall.Nanosleep at ", "main.serve at ", "go:@serve", "main.main at ", "go:@main", "goexit"];
        expect_in_order(&stacks(process), GO, &parts);
    });
}
