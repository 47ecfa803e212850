//! Runs the bodies of the conformance tests (`*_conformance.rs`) on both backends.
//!
//! Invariant: no body depends on the load of the machine. Real time only has lower bounds, apart from the limit for a hang.

use std::path::PathBuf;

use sim_io::fs;
use sim_runtime::{Options, Owner, World};

/// Runs a body on a simulated node, and then, on Unix, for real. It gets an empty folder, and uses only loopback.
pub(crate) fn on_a_machine(body: impl AsyncFnOnce(PathBuf) + Clone + 'static) {
    let mut world = World::new(1, Options::default());
    let handle = world.handle();
    let node = handle.add_node("n1", std::future::pending::<()>);
    handle.boot(node);
    let simulated = body.clone();
    let task = handle.spawn_on(Owner { node, incarnation: 1 }, "body", 0, async move {
        fs::create_dir("/own").await.expect("the disk is empty");
        simulated(PathBuf::from("/own")).await;
    });
    let end = world.run(task);
    assert_eq!(end, Some(Ok(())), "simulated: {:?}", world.report().findings.failures);

    #[cfg(unix)]
    {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().to_owned();
        for_real(async move { body(path).await });
    }
}

#[cfg(unix)]
pub(crate) fn for_real<T: 'static>(body: impl Future<Output = T> + 'static) -> T {
    const HUNG_AFTER: std::time::Duration = std::time::Duration::from_secs(300);
    sim_io::real::run(sim_io::time::timeout(HUNG_AFTER, body))
        .expect("the runtime starts")
        .expect("the body ends")
}
