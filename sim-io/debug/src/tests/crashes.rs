//! The stacks in the reports of runs.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use sim_io::{Category, Scenario, Simulation};
use sim_process::exec;
use sim_runner::campaign::{self, Settings};
use sim_runtime::verdict::{Failure, RunReport};

use super::{C, Program, expect_in_order, run};

fn simulation(program: &Program, way: &'static str) -> Simulation {
    let path = program.path.clone();
    Simulation::new("crash").workloads(1, move |_| exec(Command::new(&path).arg(way)))
}

fn failure(report: &RunReport) -> &Failure {
    report.findings.first().expect("it fails")
}

fn evidence(program: &Program, way: &'static str) -> String {
    failure(&simulation(program, way).run_seed(1)).evidence.clone()
}

#[sim_io::test]
fn each_kind_of_crash_has_its_stack() {
    let program = Program::of_c("-g -O1 -fno-optimize-sibling-calls");
    let expect = |way, parts: &[&str]| expect_in_order(&evidence(&program, way), C, parts);
    let title = "\n  note: stack of `server` on n1, at SIGSEGV (address 0x18)\n    #0 store (inlined) at ";
    expect("segv", &[title, "crashes.c:@store", "#1 append at ", "c:@append", "#2 main at ", "c:@segv"]);
    expect("assert", &["at SIGABRT\n", " abort", " main at ", "c:@assert"]);
    expect("bus", &["at SIGBUS (address 0x", "#0 main at ", "c:@bus"]);
    expect("null", &["(address 0x0)", "#0 0x0, which is in no program", "#1 main at ", "c:@null"]);
    expect("recurse", &["at SIGSEGV (address 0x", " recurse at ", " times)\n    ..."]);
    expect(
        "reraise",
        &["thread `worker`, at SIGSEGV (address 0x18)\n    #0 store", "#2 work at ", "c:@work"],
    );
    expect("handler", &["at SIGSEGV (address 0x18), then SIGABRT\n    #0 store"]);
    expect("alarm", &["at SIGABRT\n", "c:@give_up", "<signal handler called>", " idle at ", "c:@idle"]);
    if cfg!(target_arch = "x86_64") {
        expect("divide", &["at SIGFPE\n    #0 main at ", "c:@divide"]);
        expect("trap", &["at SIGILL\n    #0 main"]);
    }
}

#[sim_io::test]
fn the_stack_has_what_the_program_has_and_the_run_is_the_same() {
    let program = Program::of_c("-g -O1");
    let expected: [(&str, &[&str]); 4] = [
        ("true", &["#1 append at "]),
        ("objcopy --compress-debug-sections=zlib server", &["#1 append at "]),
        ("strip --strip-debug server", &["#0 append in server+0x", "#1 main in server+0x"]),
        ("strip server", &["#0 server+0x", "#1 server+0x"]),
    ];
    let results = expected.map(|(change, parts)| {
        run(program.folder.path(), change);
        let simulation = simulation(&program, "segv").known_failure("append");
        let report = simulation.run_seed(1);
        expect_in_order(&failure(&report).evidence, C, parts);
        assert!(!simulation.is_known_failure(failure(&report)));
        (report.digest(), failure(&report).fingerprint(), failure(&report).without_stacks())
    });
    assert!(results.iter().all(|result| *result == results[0]), "{results:#?}");
}

#[sim_io::test]
fn without_eh_frame_it_follows_debug_frame_or_frame_pointers() {
    for flags in ["-g -O1", "-O0 -fno-omit-frame-pointer"] {
        let program = Program::of_c(&format!("{flags} -fno-asynchronous-unwind-tables -fno-unwind-tables"));
        expect_in_order(&evidence(&program, "alarm"), C, &[" give_up ", "<signal", " idle ", " main "]);
    }
}

#[sim_io::test]
fn the_stack_of_a_child_is_counted_in_a_run_that_passes() {
    let report = simulation(&Program::of_c("-g"), "child").run_seed(1);
    assert_eq!(report.findings.failures, []);
    let (stack, count) = report.coverage.iter().find(|(name, _)| name.starts_with("stack of")).unwrap();
    expect_in_order(stack, C, &["`server` on n1, at SIGSEGV", "c:@append"]);
    assert_eq!(count, 1);
}

#[sim_io::test]
fn a_program_of_rust_has_its_stack_although_std_handles_the_signal() {
    const SOURCE: &str = "mod log {
        pub fn append() {
            unsafe { *(0x18 as *mut u64) = 1 } // append
        }
    }
    fn main() {
        std::thread::spawn(log::append).join().unwrap();
    }";
    let program = Program::build("server.rs", SOURCE, "${RUSTC:-rustc} -g server.rs");
    let parts =
        ["(address 0x18)\n    #0 server::log::append at ", "server.rs:@append", " at library/std/src/"];
    expect_in_order(&evidence(&program, ""), SOURCE, &parts);
}

#[sim_io::test]
fn a_thread_that_hangs_has_its_stack() {
    let program = Program::of_c("-g");
    let settings = Settings { jobs: 1, hung_after: Duration::from_secs(1), ..Settings::default() };
    let summary = campaign::run(&Arc::new(simulation(&program, "hang")), 1..=1, &settings, |_, _| {});
    let failure = &summary.failures[0].first;
    assert_eq!(failure.category, Category::Hung);
    expect_in_order(&failure.evidence, C, &["note: stack of `server` on n1\n    #0 main at ", "c:@hang"]);
}
