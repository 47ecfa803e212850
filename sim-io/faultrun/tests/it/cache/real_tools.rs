//! The suite `registries`: skopeo's archives, and Debian's docker-registry with TLS and a password.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use serde_json::json;

use super::User;
use super::sample::{Layout, Sample};
use super::tar::Tar;

/// bcrypt of `secret`.
const PASSWORDS: &str = "me:$2b$04$B4eOupTfp9znj2vJ4WV5ae6lSTxNXvrDQvuSCZ5btLHJUBLz7N7Sa";

fn app() -> Sample {
    // Large enough for several blocks of either compression, and for a frame of its own in `zstd:chunked`.
    let text: String = (0..200_000).map(|number| format!("{number},")).collect();
    let first = Tar::of("bin/ bin/old=1 link->bin").entry(b'0', "large", "", text.as_bytes());
    let end = |tar: Tar| [tar.0, vec![0; 1024]].concat();
    Sample::of_layers(vec![end(first), end(Tar::of("bin/.wh.old bin/new=2"))])
}

/// Starts `line` in the folder of `user`, without the real user's settings.
fn tool(user: &User, line: &str) -> Command {
    let words = shlex::split(line).unwrap();
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).current_dir(user.0.path("")).stdin(Stdio::null());
    command.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", user.0.path("home"));
    command.env("XDG_RUNTIME_DIR", user.0.path("home"));
    command
}

#[track_caller]
fn run(user: &User, line: &str) {
    let output = tool(user, line).output().expect(line);
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
}

/// A user with the archive `all.tar`, which has several platforms, and the files of ours.
fn source() -> (User, String) {
    let mut layout = Layout::default();
    let index = layout.platforms(&app());
    let user = User::new().with("all.tar", layout.listing(&[("app:1", &index)]).archive());
    let user = user.with("one.tar", app().saved(&["app:1"]));
    user.run("load one.tar").expect(0, &[]);
    let files = user.files("app:1");
    (user, files)
}

#[test]
#[ignore = "needs skopeo"]
fn skopeos_archives_are_loaded() {
    let (user, files) = source();
    for (flags, destination) in [
        ("", "docker-archive:a:app:1"),
        ("", "oci-archive:b:1"),
        ("", "oci:c"),
        ("--dest-compress-format=zstd", "oci:d:1"),
        ("--dest-compress-format=zstd:chunked", "oci-archive:e:1"),
    ] {
        run(&user, &format!("skopeo --insecure-policy copy {flags} docker-archive:one.tar {destination}"));
        let (other, archive) = (User::new(), user.0.path(destination.split(':').nth(1).unwrap()));
        other.run(&format!("load {} --name app:1", archive.display())).expect(0, &[]);
        assert!(other.files("app:1") == files, "{flags} {destination}");
    }
}

struct Registry(Child);

impl Drop for Registry {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

#[test]
#[ignore = "needs docker-registry, openssl and skopeo"]
fn images_are_pulled_from_a_real_registry() {
    let (user, files) = source();
    let host = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let settings = json!({
        "version": "0.1",
        "storage": { "inmemory": {} },
        "auth": { "htpasswd": { "realm": "test", "path": "passwords" } },
        "http": { "addr": host, "tls": { "certificate": "server.pem", "key": "server.key" } },
    });
    let user = user.with("registry.yml", settings.to_string()).with("passwords", PASSWORDS);
    run(
        &user,
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout server.key \
         -out server.pem -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
    );
    let mut serve = tool(&user, "docker-registry serve registry.yml");
    let mut registry = Registry(serve.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap());
    let mut log = BufReader::new(registry.0.stderr.take().unwrap()).lines().map_while(Result::ok);
    assert!(log.any(|line| line.contains("listening on")));
    std::thread::spawn(move || log.count());

    let login = json!({ "auths": { &host: { "auth": "bWU6c2VjcmV0" } } }).to_string();
    let pull = |puller: &User, name: &str| {
        let output =
            puller.command(&format!("pull {name}")).env("SSL_CERT_FILE", user.0.path("server.pem")).output();
        crate::project::Ended::from(output.unwrap())
    };
    for (repository, flags, archive) in [
        ("docker", "--format=v2s2", "docker-archive:one.tar"),
        ("zstd", "--format=oci --dest-compress-format=zstd", "docker-archive:one.tar"),
        ("index", "--all", "oci-archive:all.tar"),
        ("list", "--all --format=v2s2", "oci-archive:all.tar"),
    ] {
        let (name, access) =
            (format!("{host}/team/{repository}:1"), "--dest-creds=me:secret --dest-tls-verify=false");
        run(&user, &format!("skopeo --insecure-policy copy {access} {flags} {archive} docker://{name}"));
        let puller = User::new().with("home/.docker/config.json", &login);
        pull(&puller, &name).expect(0, &["pulled "]);
        assert!(puller.files(&name) == files, "{name}");
    }
    let name = format!("{host}/team/docker:1");
    pull(&User::new(), &name).expect(2, &["answers 401 Unauthorized", "docker login"]);
    User::new().run(&format!("pull {name}")).expect(2, &["invalid peer certificate"]);
}
