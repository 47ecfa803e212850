//! The folder of the cache: who can read it, and that of an earlier release.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use sim_images::{Cache, Digest};

use super::User;
use super::sample::Sample;

const FOLDER: &str = "home/.cache/faultrun";

fn is_private(user: &User) -> bool {
    user.0.path(FOLDER).metadata().unwrap().permissions().mode() & 0o777 == 0o700
}

#[test]
fn a_new_cache_is_private() {
    let user = User::new().with("app.tar", Sample::of(&["a=1"]).saved(&["app:1"]));
    user.run("load app.tar").expect(0, &[]);
    assert!(is_private(&user));
}

#[test]
fn the_cache_of_bafe595_opens_whole_and_becomes_private() {
    const LAYER: &str = "244667329afa0be82402cd45dd211a7f4e799066fac143e3829dcbca7d601de1";
    let user = User::new()
        .with("home/.cache/old.tar.gz", include_bytes!("../../released/bafe595/cache.tar.gz"))
        .with("compose.yaml", "services: {idle: {image: 'idle:1'}}");
    let mut tar = Command::new("tar");
    tar.args(["-xpzf", "old.tar.gz", "--strip-components=1"]).current_dir(user.0.path("home/.cache"));
    assert!(tar.status().unwrap().success() && !is_private(&user));

    user.run("images").expect(0, &["idle:1  b23d139d821f", "936 B", "saved: "]);
    assert!(is_private(&user));
    let cache = Cache::open(&user.0.path(FOLDER)).unwrap();
    assert!(cache.saved(Digest::from_hex(LAYER).unwrap()).unwrap().is_some());
    assert!(cache.tagged(&"idle:1".parse().unwrap()).is_some());
    drop(cache);
    if cfg!(target_arch = "x86_64") {
        user.run("replay 1").expect(0, &[]);
    }
}
