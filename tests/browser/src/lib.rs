//! Opens HTML pages in headless Chromium. A test that uses it has the attribute `#[needs(chromium)]`.
#![allow(clippy::disallowed_methods, reason = "a browser reads real files")]

use std::fs;
#[cfg(unix)]
use std::os::unix::fs::MetadataExt;
use std::process::Command;

const HEADLESS_AND_OFFLINE: [&str; 7] = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
];

/// Returns the document of `page` after its scripts have run. `flags` are passed to Chromium.
///
/// # Panics
/// When Chromium is missing or fails.
pub fn dom(page: &str, flags: &[&str]) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("page.html");
    fs::write(&path, page).expect("the page can be written");
    #[cfg(not(unix))]
    let is_root = false;
    #[cfg(unix)]
    let is_root = path.metadata().expect("the page was written").uid() == 0;
    let output = Command::new("chromium")
        .args(HEADLESS_AND_OFFLINE)
        // Chromium refuses to start its sandbox as root.
        .args(is_root.then_some("--no-sandbox"))
        .arg(format!("--user-data-dir={}", folder.path().join("profile").display()))
        .args(flags)
        .arg("--dump-dom")
        .arg(&path)
        .output()
        .expect("chromium is installed");
    assert!(output.status.success(), "chromium failed: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
