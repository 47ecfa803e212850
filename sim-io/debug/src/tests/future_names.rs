//! The names of futures, with each kind of debug information.

use std::fs;

use super::{Program, run};
use crate::future_names::Executable;

const SOURCE: &str = "\
async fn refill<T>(_: T) {
    std::future::ready(()).await
}
struct Wrapped<A, B>(A, B);
fn poll<T, S>() -> &'static str { std::any::type_name::<T>() }
fn spawn<T, S>(_: T, _: S) { println!(\"{}\", poll::<T, S> as *const () as usize) }
fn erased(future: &dyn Future<Output = ()>) {
    let [_, table] = unsafe { std::mem::transmute::<_, [*const usize; 2]>(future) };
    println!(\"{}\", unsafe { *table.add(3) })
}
fn main() {
    spawn(async {}, ());
    spawn(Wrapped((|_, _| 0) as fn(u8, u8) -> u8, Box::pin(async {})), ());
    spawn(refill(async {}), ());
    spawn(Box::pin(std::future::ready(())), async {});
    spawn(Box::pin(async {}) as std::pin::Pin<Box<dyn Future<Output = ()> + Send>>, ());
    erased(&refill(1));
    erased(&async { println!() });
    std::fs::write(\"auxv\", std::fs::read(\"/proc/self/auxv\").unwrap()).unwrap();
}";

fn names(flags: &str) -> Vec<String> {
    let command =
        format!("mkdir src; mv server.rs src; ${{RUSTC:-rustc}} --edition 2024 {flags} src/server.rs");
    let program = Program::build("server.rs", SOURCE, &command);
    let addresses = run(program.folder.path(), "./server");

    let auxiliary_vector = fs::read(program.folder.path().join("auxv")).unwrap();
    let mut executable = Executable::new(&program.path, &auxiliary_vector);
    let mut name = |address| Some(executable.as_mut()?.future(address)?.to_string());
    addresses.lines().map(|line| name(line.parse().unwrap()).unwrap_or("none".to_owned())).collect()
}

#[test]
fn a_future_is_named_by_its_first_async_code() {
    let expected = [
        "async block at src/server.rs:12",
        "async block at src/server.rs:13",
        "`server::refill` at src/server.rs:1",
        "`core::future::ready::Ready`",
        "none",
        "`server::refill` at src/server.rs:1",
        "async block at src/server.rs:18",
    ];

    for flags in [
        "-g",
        "-g -O -Cdwarf-version=5 -Clink-arg=-Wl,--compress-debug-sections=zlib",
        "-g -Csplit-debuginfo=unpacked",
    ] {
        assert_eq!(names(flags), expected, "{flags}");
    }
}

#[test]
fn less_debug_information_gives_no_line_or_no_name() {
    assert_eq!(names("-Cdebuginfo=limited")[1..3], ["async block in `server::main`", "`server::refill`"]);
    assert_eq!(names(""), ["none"; 7]);
}
