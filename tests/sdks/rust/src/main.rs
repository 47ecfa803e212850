//! Usage: rust-server true|false|killed
//!
//! Four threads assert, and the program runs on or is killed.

use std::time::Duration;
use std::{env, thread};

#[cfg(feature = "new")]
use new as sdk;
#[cfg(feature = "old")]
use old as sdk;
use serde_json::json;

unsafe extern "C" {
    safe fn raise(signal: i32) -> i32;
}

const SIGKILL: i32 = 9;

fn main() {
    let case = env::args().nth(1).expect("the case is an argument");
    sdk::antithesis_init();
    thread::scope(|scope| {
        for n in 0..4 {
            scope.spawn(move || sdk::lifecycle::send_event("thread runs", &json!({ "n": n })));
        }
    });
    sdk::assert_always!(case == "true", "it holds", &json!({}));
    if case == "killed" {
        raise(SIGKILL);
    }
    thread::sleep(Duration::from_secs(1000));
}
