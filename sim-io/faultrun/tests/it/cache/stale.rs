//! The warning about an image that is older than its build context.

use std::fs;
use std::time::SystemTime;

use super::User;
use super::sample::Sample;

const REAL_DATE: &str = "2024-01-01T00:00:00.123456789Z";
const FIXED_DATE: &str = "2024-01-01T00:00:00Z";

fn project(dockerfile: &str) -> User {
    User::new()
        .with("compose.yaml", "name: shop\nservices: {web: {build: ., command: /app}}")
        .with("Dockerfile", dockerfile)
        .with(".dockerignore", "docs")
        .with("app", "1")
}

impl User {
    fn built(self, files: &str, date: &str) -> Self {
        self.with_engine("docker", "shop-web:latest", &Sample::of(&[files]).setting("created", date))
    }

    /// The clock of files lags by some milliseconds, so this writes until the file is newer than the last command.
    fn edited(mut self, name: &str, text: &str) -> Self {
        let now = SystemTime::now();
        while !self.0.path(name).metadata().is_ok_and(|file| file.modified().unwrap() > now) {
            self = self.with(name, text);
        }
        self
    }

    /// The file that the warning of a command names.
    fn newer_file(&self, command: &str) -> Option<String> {
        let stderr = self.run(command).stderr;
        assert!(!stderr.contains("cannot pull") && !stderr.contains("not in the cache"), "{stderr}");
        Some(stderr.split_once(" is older than ")?.1.split(' ').next()?.to_owned())
    }
}

#[test]
fn a_copied_file_is_reported_until_the_image_has_it() {
    let user = project("COPY app /").built("app=1", FIXED_DATE);
    assert_eq!(user.newer_file("pull"), None);
    let user = user.edited("app", "2");
    for command in ["campaign", "pull", "campaign"] {
        assert_eq!(user.newer_file(command).as_deref(), Some("app"), "{command}");
    }
    let user = user.built("app=2", FIXED_DATE);
    assert_eq!([user.newer_file("pull"), user.newer_file("campaign")], [None, None]);
}

#[test]
fn a_build_that_gives_the_same_image_ends_the_warning() {
    let user = project("COPY app /\nRUN make").built("app=compiled", REAL_DATE);
    for command in ["pull", "campaign", "pull"] {
        assert_eq!(user.newer_file(command).as_deref(), Some("Dockerfile"), "{command}");
    }
    assert_eq!(user.newer_file("campaign"), None);
    assert_eq!(user.edited("app", "2").newer_file("campaign").as_deref(), Some("app"));
}

#[test]
fn ignored_files_outputs_and_unchanged_contents_are_no_edits() {
    let user = project("COPY . /").built("app=1", FIXED_DATE);
    user.run("pull").expect(0, &[]);
    let compose = user.0.read("compose.yaml");
    let user = user
        .edited("docs/a", "x")
        .edited(".git/index", "x")
        .edited("app", "1")
        .edited("compose.yaml", &compose);
    user.run("replay 1 --json result --html page --export disks");
    assert!(["result", "page", "disks"].iter().all(|name| fs::exists(user.0.path(name)).unwrap()));
    assert_eq!(user.newer_file("campaign"), None);
    assert_eq!(user.edited("src/new", "x").newer_file("campaign").as_deref(), Some("src/new"));
}

#[test]
fn an_override_file_keeps_the_context() {
    let user = User::new()
        .with("compose.yaml", "name: shop\nservices: {web: {build: web}}")
        .with("compose.override.yaml", "services: {web: {build: {dockerfile: other}}}")
        .with("web/other", "FROM scratch");
    assert_eq!(user.built("app=1", REAL_DATE).newer_file("pull").as_deref(), Some("web/other"));
}
