use async_shutdown::{DelayShutdownToken, ShutdownManager, ShutdownSignal, TriggerShutdownToken};
use sim_calls::{Object, Search, Token};

#[test]
fn manager() {
    let declaration = async |object: &mut Object| {
        object
            .handle("manager", ShutdownManager::<Token>::new())
            .cloned()
            .op("trigger", async |manager, call| manager.trigger_shutdown(call.token()).is_ok())
            .op("wait triggered", async |manager, _| manager.wait_shutdown_triggered().await)
            .op("wait complete", async |manager, _| {
                let reason = manager.wait_shutdown_complete().await;
                assert!(manager.is_shutdown_completed(), "the shutdown is not complete");
                reason
            })
            .op("signal", async |manager, call| call.keep("signal", manager.wait_shutdown_triggered()))
            .op("wrap_cancel", async |manager, _| manager.wrap_cancel(std::future::pending::<()>()).await)
            .op("wrap_trigger", async |manager, call| {
                manager.wrap_trigger_shutdown(call.token(), call.hold(())).await;
                assert!(manager.is_shutdown_triggered(), "the shutdown is not triggered");
            })
            .must_end()
            .op("wrap_delay", async |manager, call| {
                let work = async {
                    call.hold(()).await;
                    assert!(!manager.is_shutdown_completed(), "the shutdown is not delayed");
                };
                Some(manager.wrap_delay_shutdown(work).ok()?.await)
            })
            .must_end()
            .op("delay token", async |manager, call| {
                Some(call.keep("delay", manager.delay_shutdown_token().ok()?))
            })
            .op("trigger token", async |manager, call| {
                call.keep("trigger", manager.trigger_shutdown_token(call.token()))
            })
            .check("a reason if triggered", async |manager| {
                manager.is_shutdown_triggered() == manager.shutdown_reason().is_some()
            });
        object
            .kind::<ShutdownSignal<Token>>("signal")
            .cloned()
            .op_once("await", async |signal, _| signal.await);
        object
            .kind::<DelayShutdownToken<Token>>("delay")
            .cloned()
            .op_once("wrap_future", async |token, call| token.wrap_future(call.hold(())).await);
        object
            .kind::<TriggerShutdownToken<Token>>("trigger")
            .cloned()
            .op_once("wrap_future", async |token, call| token.wrap_future(call.hold(())).await);
    };
    Search::new(declaration).run();
}
