use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kameo::actor::{ActorRef, Spawn, WeakActorRef};
use kameo::error::ActorStopReason;
use kameo::mailbox::bounded;
use kameo::message::{Context, Message};
use kameo::supervision::RestartPolicy;
use sim_calls::{Object, Operations, Search, Token};

use crate::finds;

#[derive(Clone, Default)]
struct Worker {
    is_cleaning_up: Arc<AtomicBool>,
}

enum Job {
    Do(Token),
    Crash,
    Stop,
}

async fn work() {
    tokio::time::sleep(Duration::from_millis(5)).await;
}

impl kameo::Actor for Worker {
    type Args = Self;
    type Error = ();

    async fn on_start(worker: Self, _: ActorRef<Self>) -> Result<Self, ()> {
        work().await;
        Ok(worker)
    }

    async fn on_stop(&mut self, _: WeakActorRef<Self>, _: ActorStopReason) -> Result<(), ()> {
        self.is_cleaning_up.store(true, Ordering::Relaxed);
        work().await;
        self.is_cleaning_up.store(false, Ordering::Relaxed);
        Ok(())
    }
}

impl Message<Job> for Worker {
    type Reply = ();

    async fn handle(&mut self, job: Job, context: &mut Context<Self, ()>) {
        match job {
            Job::Do(_token) => work().await,
            // Unlike `panic!`, this is no failure of the sequence.
            Job::Crash => resume_unwind(Box::new("crash")),
            Job::Stop => context.stop(),
        }
    }
}

fn usual_operations(actor: Operations<'_, ActorRef<Worker>>) -> Operations<'_, ActorRef<Worker>> {
    actor
        .op("tell", async |actor, call| actor.tell(Job::Do(call.token())).await.is_ok())
        .must_end()
        .op("try_tell", async |actor, call| actor.tell(Job::Do(call.token())).try_send().is_ok())
        .op("ask", async |actor, call| actor.ask(Job::Do(call.token())).await.is_ok())
        .must_end()
        .op("crash", async |actor, _| actor.tell(Job::Crash).await.is_ok())
        .must_end()
        .op("stop itself", async |actor, _| actor.tell(Job::Stop).await.is_ok())
        .must_end()
        .op("stop_gracefully", async |actor, _| actor.stop_gracefully().await)
        .must_end()
        .op("kill", async |actor, _| actor.kill())
        .op("wait_for_startup", async |actor, _| actor.wait_for_startup().await)
        .must_end()
}

#[test]
fn kameo_actor() {
    let declaration = async |object: &mut Object| {
        let worker = Worker::default();
        let is_cleaning_up = worker.is_cleaning_up.clone();
        let actor = Worker::spawn_with_mailbox(worker, bounded(object.choose("mailbox", 1..=3)));
        usual_operations(object.handle("actor", actor))
            .cloned()
            .op("wait_for_shutdown", async move |actor, _| {
                actor.wait_for_shutdown().await;
                assert!(!is_cleaning_up.load(Ordering::Relaxed), "`on_stop` is still running");
            })
            .check("dead only with a result", async |actor| {
                actor.is_alive() == actor.get_shutdown_result().is_none()
            });
    };
    let kinds =
        ["panic: tests/it/actors.rs", "check: dead only with a result, after a cancelled stop_gracefully"];
    finds(Search::new(declaration), &kinds);
}

#[test]
fn kameo_supervisor() {
    let declaration = async |object: &mut Object| {
        let mailbox = object.choose("mailbox", 1..=3);
        object
            .handle("parent", Worker::spawn_with_mailbox(Worker::default(), bounded(mailbox)))
            .op("supervise", async move |parent, call| {
                let policy =
                    call.choose([RestartPolicy::Permanent, RestartPolicy::Transient, RestartPolicy::Never]);
                let child = Worker::supervise(parent, Worker::default())
                    .restart_policy(policy)
                    .restart_limit(2, Duration::from_secs(9_999));
                call.keep("child", child.spawn_with_mailbox(bounded(mailbox)).await);
            })
            .must_end()
            .op("ask", async |parent, call| parent.ask(Job::Do(call.token())).await.is_ok())
            .must_end()
            .op("stop and wait", async |parent, _| {
                let _ = parent.stop_gracefully().await;
                parent.wait_for_shutdown_result().await.is_ok()
            })
            .must_end()
            .op("kill and wait", async |parent, _| {
                parent.kill();
                parent.wait_for_shutdown_result().await.is_ok()
            })
            .must_end();
        usual_operations(object.kind("child"));
    };
    // A tenth of the sequences meet this further alarm, which would end the search early.
    let search = Search::new(declaration).known_failure("never ends: wait_for_startup");
    finds(search, &["never ends: stop and wait, after kill", "never ends: kill and wait, after supervise"]);
}
