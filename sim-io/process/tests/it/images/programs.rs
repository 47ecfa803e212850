//! The programs of an image, its settings, and the mounts over it.

use std::env::consts::ARCH;
use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use serde_json::{Value, json};
use sim_images::Metadata;
use sim_io::Scenario;
use sim_io::simulation::Simulation;
use sim_process::{Container, Image, Process, exec};
use tempfile::TempDir;
use test_needs::needs;

use super::{Draft, outcome, output};
use crate::node_files::{cut_power, enter_project, kill, play};

/// Compiles `probe.c` into the image.
fn add_probe(draft: &mut Draft, path: &str, compiler: &str, flags: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("probe.c"), include_str!("probe.c")).unwrap();
    assert!(
        Command::new(compiler).arg("probe.c").args(flags).current_dir(&folder).status().unwrap().success()
    );
    draft.copy(path, folder.path().join("a.out").to_str().unwrap());
}

fn image_with_shell(config: &Value) -> (Image, TempDir) {
    let mut draft = Draft::new();
    draft.add_programs(&["/bin/sh", "/bin/cat"]);
    for path in
        ["/srv/data/old", "/srv/app/old", "/srv/app/modules/old", "/etc/passwd", "/etc/hosts", "/dev/null"]
    {
        draft.text(path, 0o644, "image");
    }
    draft.link("/var/data", "/srv/data");
    draft.link("/outside", "/usr/bin/env");
    draft.finish(config)
}

fn shell(image: &Image, script: &str) -> Process {
    Container::new(image).exec(["sh", "-ec", script])
}

#[sim_io::test]
fn programs_run_with_a_linker_that_only_the_image_has() {
    let mut draft = Draft::new();
    let linker = draft.add_programs(&["/bin/sh", "/bin/cat", "/bin/chmod"]);
    draft.copy("/opt/ld-own.so", &linker);
    let own = "-Wl,--dynamic-linker=/opt/ld-own.so";
    add_probe(&mut draft, "/opt/bin/pie", "cc", &[own, "-pie", "-fPIE"]);
    add_probe(&mut draft, "/opt/bin/fixed", "cc", &[own, "-no-pie", "-Wl,-z,execstack"]);
    add_probe(&mut draft, "/opt/bin/static", "cc", &["-static"]);
    draft.link("/opt/bin/link", "pie");
    draft.text("/opt/bin/script", 0o755, "#!/opt/bin/pie -x\n");
    let (image, _cache) = draft.finish(&json!({"Env": ["PATH=/bin:/opt/bin"]}));
    play(async move |world| {
        for (name, expected) in [
            ("pie", "/opt/bin/pie /opt/bin/pie 7 pie one"),
            ("fixed", "/opt/bin/fixed /opt/bin/fixed 7 fixed one"),
            ("static", "/opt/bin/static /opt/bin/static 7 static one"),
            ("link", "/opt/bin/pie /opt/bin/link 7 link one"),
            ("script", "/opt/bin/pie /opt/bin/script 7 /opt/bin/pie -x /opt/bin/script one"),
        ] {
            assert_eq!(output(&world, Container::new(&image).exec([name, "one"])).await, expected);
        }
        let copied = "cat /opt/bin/pie > new; chmod +x new; ./new; cat /opt/bin/fixed > /opt/bin/pie; pie";
        assert_eq!(
            output(&world, shell(&image, copied)).await,
            "/new ./new 7 ./new/opt/bin/pie /opt/bin/pie 7 pie"
        );
        let damaged = outcome(&world, shell(&image, "echo text > /opt/ld-own.so; fixed")).await.unwrap_err();
        assert!(damaged.contains("corrupted shared library"), "{damaged}");
    });
}

#[needs(musl)]
#[sim_io::test]
fn a_program_runs_with_musl() {
    let mut draft = Draft::new();
    let linker = format!("/lib/ld-musl-{ARCH}.so.1");
    draft.copy(&linker, &linker);
    add_probe(&mut draft, "/bin/probe", "musl-gcc", &[]);
    let (image, _cache) = draft.finish(&json!({"Cmd": ["probe"]}));
    play(async move |world| {
        assert_eq!(output(&world, Container::new(&image).run()).await, "/bin/probe /bin/probe 7 probe");
    });
}

#[sim_io::test]
fn a_container_overrides_the_settings_of_its_image() {
    let (image, _cache) = image_with_shell(&json!({
        "Entrypoint": ["sh", "-c", "echo $0 $A $B $PWD /volume*"],
        "Cmd": ["default"],
        "Env": ["A=a", "B=b"],
        "WorkingDir": "/work/here",
        "Volumes": {"/volume": {}},
    }));
    play(async move |world| {
        let new = || Container::new(&image);
        for (container, expected) in [
            (new(), "default a b /work/here /volume\n"),
            (
                new().command(["other"]).env("A", "1").env_remove("B").current_dir("/srv"),
                "other 1 /srv /volume\n",
            ),
            (new().entrypoint(["sh", "-c", "echo $0"]), "sh\n"),
            (new().entrypoint([""]).command(["cat", "/srv/data/old"]), "image"),
        ] {
            assert_eq!(output(&world, container.run()).await, expected);
            kill(&world);
        }
        let error = outcome(&world, new().entrypoint([""]).run()).await.unwrap_err();
        assert!(error.contains("has no command"), "{error}");
    });
}

#[sim_io::test]
fn the_command_is_process_1_and_has_the_user_of_the_image() {
    let mut draft = Draft::new();
    draft.add_programs(&["/bin/sh"]);
    draft.text("/etc/passwd", 0o644, "root:x:0:0::/root:\ndb:x:999:999::/data:\n");
    draft.tree.folder("/data", Metadata::new(0o700).owner(999, 999)).unwrap();
    let script = "echo $$ $HOME $HOSTNAME; for folder in /data /etc /new; do test -w $folder && echo $folder; done; true";
    let (image, _cache) =
        draft.finish(&json!({"User": "db", "WorkingDir": "/new", "Cmd": ["sh", "-c", script]}));
    play(async move |world| {
        let container = Container::new(&image);
        let run = container.run().host_name("host").initial_folder("/data");
        assert_eq!(output(&world, run).await, "1 /data host\n/data\n");
        let other = output(&world, container.clone().user("7").exec(["sh", "-c", script])).await;
        assert!(other.ends_with(" / host\n") && !other.starts_with("1 "), "{other}");
        kill(&world);
        assert_eq!(output(&world, container.user("root").run()).await, "1 /root n1\n/data\n/etc\n/new\n");
    });
}

#[sim_io::test]
fn a_node_sees_nothing_of_the_real_machine_or_the_cache() {
    const LOOK: &str = "echo /* /etc/* /usr/bin/*; test ! -e /outside; test -c /dev/null; cat /etc/passwd /etc/hosts /proc/self/maps";
    let digests = [(); 2].map(|()| {
        let (image, cache) = image_with_shell(&json!({}));
        let simulated = image.clone();
        let report = Simulation::new("look").workloads(1, move |_| shell(&simulated, LOOK)).run_seed(1);
        assert_eq!(report.findings.first(), None);
        let place = cache.path().to_str().unwrap().to_owned();
        play(async move |world| {
            let seen = output(&world, shell(&image, LOOK)).await;
            let etc = "/etc/hostname /etc/hosts /etc/mtab /etc/passwd /etc/resolv.conf /usr/bin/*\nimage127.0.0.1 localhost";
            assert!(seen.contains(etc) && seen.contains(" /bin/cat\n") && seen.contains("/libc.so.6\n"), "{seen}");
            assert!(!seen.contains(&place) && !seen.contains("/home") && !seen.contains("/tmp"), "{seen}");
            kill(&world);
            assert!(outcome(&world, exec(&mut Command::new("/usr/bin/env"))).await.is_err());
        });
        report.digest()
    });
    assert_eq!(digests[0], digests[1]);
}

#[cfg(target_arch = "x86_64")]
#[sim_io::test]
fn the_linker_searches_the_same_folders_on_every_processor() {
    let (image, _cache) = image_with_shell(&json!({"Env": ["GLIBC_TUNABLES=glibc.malloc.perturb=0"]}));
    play(async move |world| {
        let script = "LD_DEBUG=libs LD_LIBRARY_PATH=/srv cat /dev/null 2>&1; echo $GLIBC_TUNABLES";
        let seen = output(&world, shell(&image, script)).await;
        assert!(seen.contains("search path=") && seen.ends_with(":glibc.malloc.perturb=0\n"), "{seen}");
        assert!(
            !["x86-64-v3", "x86-64-v4", "haswell", "avx512"].iter().any(|name| seen.contains(name)),
            "{seen}"
        );
    });
}

#[sim_io::test]
fn a_bind_mount_hides_the_files_of_the_image_and_a_volume_keeps_them() {
    let _project = enter_project();
    symlink("/etc/passwd", "fixtures/absolute").unwrap();
    let (image, _cache) = image_with_shell(&json!({"Volumes": {"/srv/data": {}}}));
    type Mounts = fn(Process) -> Process;
    let cases: [(Mounts, &str, &str); 8] = [
        (|node| node.initial_copy("/srv", "fixtures/inner"), "cd /srv; echo * data/*", "b data data/old\n"),
        (
            |node| node.reads_at("/var/data", "fixtures"),
            "cd /srv/data; echo *; cat absolute",
            "a absolute inner link\nimage",
        ),
        (
            |node| node.reads_at("/etc/passwd", "fixtures/a"),
            "cat /etc/passwd; echo > /etc/passwd || echo",
            "a\n",
        ),
        (|node| node.initial_copy("/var/data", "fixtures/inner"), "cd /srv/data; echo > b; echo *", "b\n"),
        (|node| node.initial_folder("/var/data"), "cat /srv/data/*", "image"),
        (|node| node.initial_empty_folder("/srv/data"), "echo /srv/data/*", "/srv/data/*\n"),
        (
            |node| node.initial_folder("/srv/app/modules").initial_copy("/srv/app", "fixtures/inner"),
            "cd /srv/app; echo * modules/*",
            "b modules modules/old\n",
        ),
        (
            |node| {
                node.reads_at("/srv/app", "fixtures")
                    .reads_at("/srv/app/a", "fixtures/link")
                    .initial_folder("/srv/app/modules")
            },
            "cd /srv/app; cat a modules/old; test ! -e old",
            "bimage",
        ),
    ];
    for (mounts, script, expected) in cases {
        let image = image.clone();
        play(async move |world| {
            for _ in 0..2 {
                assert_eq!(output(&world, mounts(shell(&image, script))).await, expected, "{script}");
                cut_power(&world);
            }
        });
    }
}

#[sim_io::test]
fn a_node_has_one_image() {
    let [(one, _cache), (other, _other_cache)] = ["/one", "/other"].map(|path| {
        let mut draft = Draft::new();
        draft.text(path, 0o644, "");
        draft.finish(&json!({}))
    });
    play(async move |world| {
        for (image, expected) in [(one, "cannot start sh"), (other, "began with another image")] {
            let error = outcome(&world, shell(&image, "")).await.unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    });
}
