//! Pools of threads that nodes share through `me.shared()`, and programs that only observe or coordinate through it.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "those of a node are simulated")]

use std::collections::{BTreeMap, VecDeque};
use std::future::{Future, pending};
use std::io::Write;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::thread;

use sim_tokio::net::NetConfig;
use sim_tokio::{Category, Node, Scenario, Simulation, on_tokio_task, script};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::outputs::assert_has;
use crate::pools::{Job, Queue, append, assert_fails, assert_passes, assert_undecided, ms, own_pool};

/// The run's value of type `T`, in a form that threads can hold.
fn of_run<T: Default + 'static>(me: &Node) -> Arc<T> {
    let value = me.shared::<Arc<T>>();
    Arc::clone(&*value)
}

/// A server that runs `main` at each of its two starts, and then stays up.
pub(crate) fn restarted<F: Future<Output = ()> + 'static>(
    main: impl Fn(Node) -> F + Send + Sync + 'static,
) -> Simulation {
    let server = move |me: Node| {
        let work = main(me);
        on_tokio_task(async move {
            work.await;
            pending::<()>().await
        })
    };
    let operator = |_: Node| async {
        sim_tokio::runtime::time::sleep(ms(1_000)).await;
        script::restart("n1");
        sim_tokio::runtime::time::sleep(ms(8_000)).await;
    };
    Simulation::new("restarted").processes(1, server).workloads(1, operator)
}

/// Two nodes that begin `main` one after the other, and stay up until both have done it.
pub(crate) fn several<F: Future<Output = ()> + 'static>(
    main: impl Fn(Node) -> F + Send + Sync + 'static,
) -> Simulation {
    Simulation::new("several").workloads(2, move |me: Node| {
        let id = u32::from(me.id.0);
        let work = main(me);
        on_tokio_task(async move {
            sleep(ms(200) * id).await;
            work.await;
            sleep(ms(2_000)).await;
        })
    })
}

/// Queues `work`, and returns the place where its result will appear.
pub(crate) fn submit<T: Send + 'static>(
    queue: &Queue,
    work: impl FnOnce() -> T + Send + 'static,
) -> Arc<Mutex<Option<T>>> {
    let slot: Arc<Mutex<Option<T>>> = Arc::new(Mutex::new(None));
    let of_job = slot.clone();
    let job: Job = Box::new(move || {
        let result = work();
        *of_job.lock().unwrap() = Some(result);
    });
    queue.lock().unwrap().push_back(job);
    slot
}

pub(crate) async fn result_of<T>(slot: Arc<Mutex<Option<T>>>) -> T {
    loop {
        let result = slot.lock().unwrap().take();
        if let Some(result) = result {
            return result;
        }
        sleep(ms(15)).await;
    }
}

async fn until(is_true: impl Fn() -> bool) {
    while !is_true() {
        sleep(ms(20)).await;
    }
}

// Pools that the first user starts.

#[test]
fn shared_pool_is_undecided_although_no_check_fails_and_harms_no_other_simulation() {
    let simulation = several(|me: Node| async move {
        let pool = me.shared::<OnceLock<Arc<Queue>>>().get_or_init(own_pool).clone();
        assert_eq!(result_of(submit(&pool, || 1u32)).await, 1);
    });
    let report = simulation.run_seed(1);

    let failure = report.findings.first().expect("the pool is shared");
    assert!(failure.category == Category::Undecided, "{failure:?}");
    assert_has(
        &failure.evidence,
        &["n1 starts a thread at ", "pools.rs:", "and n2 leaves that out", "start it in each"],
    );

    assert_eq!(simulation.run_seed(1).findings.first(), Some(failure));

    assert_fails(&several(|_| async { panic!("a bug of its own") }));
}

#[test]
fn shared_pool_is_used_at_the_last_moment_of_the_run() {
    assert_undecided(&Simulation::new("last").workloads(2, |me: Node| {
        let pool = me.shared::<OnceLock<Arc<Queue>>>();
        let delay = ms(200) * u32::from(me.id.0);
        on_tokio_task(async move {
            sleep(delay).await;
            submit(pool.get_or_init(own_pool), || ());
        })
    }));
}

#[test]
fn shared_pool_is_created_after_a_shared_barrier() {
    assert_undecided(&several(|me: Node| async move {
        let ready = me.shared::<AtomicU32>();
        ready.fetch_add(1, SeqCst);
        until(|| ready.load(SeqCst) == 2).await;
        let pool = me.shared::<OnceLock<Arc<Queue>>>().get_or_init(own_pool).clone();
        result_of(submit(&pool, || ())).await;
    }));
}

#[test]
fn shared_pool_may_have_caused_a_failure_which_is_still_told() {
    let simulation = restarted(|me: Node| async move {
        let pool = me.shared::<OnceLock<Arc<Queue>>>().get_or_init(own_pool).clone();
        timeout(ms(500), result_of(submit(&pool, || ()))).await.expect("no answer");
    });
    let report = simulation.run_seed(1);

    let failure = report.findings.first().expect("the pool is dead");
    assert!(failure.category == Category::Undecided, "{failure:?}");
    assert_has(&failure.evidence, &["a later start of it", "may have caused", "no answer"]);
}

#[test]
fn shared_lazy_pool_saves_the_file_of_a_second_node() {
    assert_undecided(&several(|me: Node| async move {
        let pool: Arc<Queue> = me.shared::<OnceLock<Arc<Queue>>>().get_or_init(own_pool).clone();
        let path = format!("snapshot-{}", me.id.0);
        let of_job = path.clone();
        assert!(result_of(submit(&pool, move || append(&of_job, "state").is_ok())).await);
        assert_eq!(std::fs::read_to_string(&path).expect("the snapshot exists"), "state\n");
    }));
}

#[test]
fn shared_pool_is_made_by_default_and_found_dead_after_a_restart() {
    struct Hashers(Arc<Queue>);
    impl Default for Hashers {
        fn default() -> Self {
            Hashers(own_pool())
        }
    }

    assert_undecided(&restarted(|me: Node| async move {
        let hashers = me.shared::<Hashers>();
        let hash = timeout(ms(500), result_of(submit(&hashers.0, || 42u32))).await;
        assert_eq!(hash.expect("the pool answers"), 42);
    }));
}

#[test]
fn shared_mailbox_of_atomics_outlives_the_workload_that_served_it() {
    #[derive(Default)]
    struct Mailbox {
        is_started: AtomicBool,
        request: AtomicU32,
        response: AtomicU32,
    }

    let user = |me: Node| {
        let mailbox = of_run::<Mailbox>(&me);
        let id = u32::from(me.id.0);
        on_tokio_task(async move {
            sleep(ms(1_000) * id).await;
            if !mailbox.is_started.swap(true, SeqCst) {
                let of_worker = mailbox.clone();
                thread::spawn(move || {
                    loop {
                        match of_worker.request.swap(0, SeqCst) {
                            0 => thread::sleep(ms(10)),
                            number => of_worker.response.store(2 * number, SeqCst),
                        }
                    }
                });
            }
            mailbox.request.store(id + 1, SeqCst);
            let answered = until(|| mailbox.response.load(SeqCst) == 2 * (id + 1));
            timeout(ms(500), answered).await.expect("the worker answers");
        })
    };
    assert_undecided(&Simulation::new("mailbox").workloads(2, user));
}

#[test]
fn shared_client_with_a_runtime_in_the_background() {
    type Client = tokio::sync::mpsc::UnboundedSender<(u32, Arc<AtomicU32>)>;

    fn connect() -> Client {
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel::<(u32, Arc<AtomicU32>)>();
        thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
            runtime.block_on(async move {
                while !receiver.is_closed() {
                    sleep(ms(25)).await;
                    while let Ok((number, answer)) = receiver.try_recv() {
                        answer.store(number + 100, SeqCst);
                    }
                }
            });
        });
        sender
    }

    assert_undecided(&several(|me: Node| async move {
        let slot = me.shared::<std::cell::RefCell<Option<Client>>>();
        let known: Option<Client> = (*slot).borrow().clone();
        let client: Client = known.unwrap_or_else(connect);
        *(*slot).borrow_mut() = Some(client.clone());
        for number in 1..=3u32 {
            let answer = Arc::new(AtomicU32::new(0));
            assert!(client.send((number, answer.clone())).is_ok());
            until(|| answer.load(SeqCst) != 0).await;
            assert_eq!(answer.load(SeqCst), number + 100);
        }
    }));
}

// Programs that start their threads whatever the values hold. They run as they are written.

#[test]
fn a_thread_of_the_server_serves_requests_in_memory() {
    #[derive(Default)]
    struct Desk {
        requests: Mutex<VecDeque<u32>>,
        responses: Mutex<BTreeMap<u32, u32>>,
    }

    let server = |me: Node| {
        let desk = of_run::<Desk>(&me);
        on_tokio_task(async move {
            thread::spawn(move || {
                loop {
                    let next = desk.requests.lock().unwrap().pop_front();
                    if let Some(number) = next {
                        desk.responses.lock().unwrap().insert(number, number * number);
                    }
                    thread::sleep(ms(10));
                }
            });
            pending::<()>().await
        })
    };
    let client = |me: Node| {
        let desk = of_run::<Desk>(&me);
        let id = u32::from(me.id.0);
        on_tokio_task(async move {
            for round in 0..3u32 {
                let number = 10 * id + round;
                desk.requests.lock().unwrap().push_back(number);
                until(|| desk.responses.lock().unwrap().contains_key(&number)).await;
                let response = desk.responses.lock().unwrap().remove(&number);
                assert_eq!(response, Some(number * number));
            }
        })
    };
    assert_passes(&Simulation::new("desk").processes(1, server).workloads(2, client));
}

#[test]
fn the_log_writer_of_the_first_start_has_died_with_it() {
    #[derive(Default)]
    struct Log {
        sender: OnceLock<mpsc::Sender<String>>,
        accepted: AtomicU32,
        written: AtomicU32,
    }

    assert_fails(&restarted(|me: Node| async move {
        let log = of_run::<Log>(&me);
        if me.incarnation == 1 {
            let (sender, receiver) = mpsc::channel::<String>();
            assert!(log.sender.set(sender).is_ok());
            let of_writer = log.clone();
            thread::spawn(move || {
                loop {
                    thread::sleep(ms(50));
                    while let Ok(line) = receiver.try_recv() {
                        let _ = append("audit.log", &line);
                        of_writer.written.fetch_add(1, SeqCst);
                    }
                }
            });
        }
        log.sender.get().unwrap().send("started".to_owned()).expect("the writer is alive");
        let target = log.accepted.fetch_add(1, SeqCst) + 1;
        let flushed = until(|| log.written.load(SeqCst) >= target);
        timeout(ms(3_000), flushed).await.expect("the log is flushed");
    }));
}

// Correct programs.

#[test]
fn correct_own_pools_count_and_log_for_the_test() {
    #[derive(Default)]
    struct Observed {
        jobs: AtomicU32,
        log: Mutex<Vec<String>>,
    }

    assert_passes(&several(|me: Node| async move {
        let observed = of_run::<Observed>(&me);
        let id = u32::from(me.id.0);
        let pool = own_pool();
        for number in 0..3u32 {
            let of_job = observed.clone();
            let work = move || {
                of_job.log.lock().unwrap().push(format!("n{id} doubles {number}"));
                of_job.jobs.fetch_add(1, SeqCst);
                2 * number
            };
            assert_eq!(result_of(submit(&pool, work)).await, 2 * number);
        }
        until(|| observed.jobs.load(SeqCst) == 6).await;
        let lines = observed.log.lock().unwrap().len();
        assert_eq!(lines, 6);
    }));
}

#[test]
fn correct_thread_of_a_server_publishes_its_port() {
    #[derive(Default)]
    struct Published {
        port: Mutex<Option<u16>>,
        served: AtomicU32,
    }

    let server = |me: Node| {
        let published = of_run::<Published>(&me);
        on_tokio_task(async move {
            thread::spawn(move || -> std::io::Result<()> {
                thread::sleep(ms(100));
                let listener = std::net::TcpListener::bind("0.0.0.0:7000")?;
                let port = listener.local_addr()?.port();
                *published.port.lock().unwrap() = Some(port);
                loop {
                    let (mut stream, _) = listener.accept()?;
                    let mut byte = [0u8; 1];
                    std::io::Read::read_exact(&mut stream, &mut byte)?;
                    published.served.fetch_add(1, SeqCst);
                    Write::write_all(&mut stream, &[byte[0] + 1])?;
                }
            });
            pending::<()>().await
        })
    };
    let client = |me: Node| {
        let published = of_run::<Published>(&me);
        on_tokio_task(async move {
            until(|| published.port.lock().unwrap().is_some()).await;
            let port: u16 = published.port.lock().unwrap().expect("it is published");
            let mut stream = tokio::net::TcpStream::connect(("n1", port)).await.unwrap();
            stream.write_u8(4).await.unwrap();
            assert_eq!(stream.read_u8().await.unwrap(), 5);
            assert!(published.served.load(SeqCst) >= 1);
        })
    };
    let cluster = Simulation::new("port").processes(1, server).workloads(2, client);
    assert_passes(&cluster.network(NetConfig::reliable()));
}

#[test]
fn correct_each_start_is_counted_and_has_its_own_threads() {
    #[derive(Default)]
    struct Observed {
        starts: AtomicU32,
        beats: AtomicU32,
    }

    assert_passes(&restarted(|me: Node| async move {
        let observed = of_run::<Observed>(&me);
        let earlier = observed.starts.fetch_add(1, SeqCst);
        assert_eq!(earlier == 0, me.incarnation == 1);
        let before = observed.beats.load(SeqCst);
        let of_heart = observed.clone();
        thread::spawn(move || {
            loop {
                of_heart.beats.fetch_add(1, SeqCst);
                thread::sleep(ms(40));
            }
        });
        let pool = own_pool();
        assert_eq!(result_of(submit(&pool, move || earlier + 1)).await, earlier + 1);
        until(|| observed.beats.load(SeqCst) >= before + 3).await;
    }));
}

#[test]
fn correct_compactors_run_until_the_workload_says_that_it_is_done() {
    #[derive(Default)]
    struct Control {
        ready: AtomicU32,
        is_done: AtomicBool,
        stopped: AtomicU32,
    }

    let server = |me: Node| {
        let control = of_run::<Control>(&me);
        on_tokio_task(async move {
            thread::spawn(move || {
                control.ready.fetch_add(1, SeqCst);
                while !control.is_done.load(SeqCst) {
                    let _ = append("compactions", "nothing to do");
                    thread::sleep(ms(100));
                }
                control.stopped.fetch_add(1, SeqCst);
            });
            pending::<()>().await
        })
    };
    let driver = |me: Node| {
        let control = of_run::<Control>(&me);
        on_tokio_task(async move {
            until(|| control.ready.load(SeqCst) == 2).await;
            sleep(ms(500)).await;
            control.is_done.store(true, SeqCst);
            until(|| control.stopped.load(SeqCst) == 2).await;
        })
    };
    assert_passes(&Simulation::new("done").processes(2, server).workloads(1, driver));
}

#[test]
fn correct_threads_of_two_nodes_begin_together_and_record_a_history() {
    #[derive(Default)]
    struct Test {
        arrived: AtomicU32,
        history: Mutex<Vec<(u32, u32)>>,
    }

    assert_passes(&several(|me: Node| async move {
        let test = of_run::<Test>(&me);
        let id = u32::from(me.id.0);
        let of_thread = test.clone();
        let worker = thread::spawn(move || {
            of_thread.arrived.fetch_add(1, SeqCst);
            while of_thread.arrived.load(SeqCst) < 2 {
                thread::sleep(ms(10));
            }
            for step in 0..4u32 {
                of_thread.history.lock().unwrap().push((id, step));
                thread::sleep(ms(30));
            }
        });
        assert!(spawn_blocking(move || worker.join().is_ok()).await.unwrap());
        let history: Vec<(u32, u32)> = test.history.lock().unwrap().clone();
        let own: Vec<u32> = history.iter().filter(|it| it.0 == id).map(|it| it.1).collect();
        assert_eq!(own, vec![0u32, 1, 2, 3]);
    }));
}

#[test]
fn correct_script_expects_the_values_that_the_nodes_have_written() {
    let server = |me: Node| {
        let beats = of_run::<AtomicU32>(&me);
        on_tokio_task(async move {
            thread::spawn(move || beats.fetch_add(1, SeqCst));
            pending::<()>().await
        })
    };
    let check = |run: sim_io::simulation::Run| async move {
        sim_tokio::runtime::time::sleep(ms(500)).await;
        assert_eq!(run.shared::<Arc<AtomicU32>>().load(SeqCst), 1);
    };
    let client = |_: Node| sim_tokio::runtime::time::sleep(ms(1_000));
    assert_passes(&Simulation::new("script").processes(1, server).workloads(1, client).script(check));
}

#[test]
fn correct_clients_draw_tickets_and_start_a_thread_for_each() {
    assert_passes(&several(|me: Node| async move {
        let tickets = me.shared::<AtomicU32>();
        while tickets.fetch_add(1, SeqCst) < 3 {
            thread::spawn(|| thread::sleep(ms(10))).join().unwrap();
        }
    }));
}

#[test]
fn correct_client_takes_all_tickets_and_ends_before_its_last_thread() {
    assert_passes(&Simulation::new("tickets").workloads(2, |me: Node| {
        let tickets = me.shared::<AtomicU32>();
        let delay = ms(200) * u32::from(me.id.0);
        on_tokio_task(async move {
            sleep(delay).await;
            while tickets.fetch_add(1, SeqCst) < 3 {
                thread::spawn(|| thread::sleep(ms(15)));
                sleep(ms(10)).await;
            }
            if me.id.0 == 2 {
                sleep(ms(500)).await;
            }
        })
    }));
}

#[test]
fn correct_restarted_server_starts_no_heartbeat_once_the_test_is_done() {
    let server = |me: Node| {
        let is_done = me.shared::<AtomicBool>();
        on_tokio_task(async move {
            if !is_done.load(SeqCst) {
                own_pool();
            }
            pending::<()>().await
        })
    };
    let operator = |me: Node| async move {
        sim_tokio::runtime::time::sleep(ms(500)).await;
        me.shared::<AtomicBool>().store(true, SeqCst);
        script::restart("n1");
        sim_tokio::runtime::time::sleep(ms(500)).await;
    };
    assert_passes(&Simulation::new("done").processes(1, server).workloads(1, operator));
}

#[test]
fn correct_server_has_a_thread_for_each_client_of_a_shared_budget() {
    let server = |_: Node| {
        on_tokio_task(async {
            let listener = tokio::net::TcpListener::bind("0.0.0.0:7000").await.unwrap();
            while listener.accept().await.is_ok() {
                own_pool();
            }
        })
    };
    let client = |me: Node| {
        let budget = me.shared::<AtomicU32>();
        on_tokio_task(async move {
            sleep(ms(100)).await;
            while budget.fetch_add(1, SeqCst) < 1 {
                tokio::net::TcpStream::connect(("n1", 7000)).await.unwrap();
            }
            sleep(ms(100)).await;
        })
    };
    let cluster = Simulation::new("budget").processes(1, server).workloads(2, client);
    assert_passes(&cluster.network(NetConfig::reliable()));
}

// Programs with a bug of their own.

#[test]
fn buggy_write_behind_loses_what_the_test_saw_acknowledged() {
    #[derive(Default)]
    struct Observed {
        acknowledged: Mutex<Vec<String>>,
        rounds: AtomicU32,
    }

    assert_fails(&restarted(|me: Node| async move {
        let observed = of_run::<Observed>(&me);
        let unwritten: Arc<Mutex<Vec<String>>> = Arc::default();
        let of_writer = unwritten.clone();
        let seen = observed.clone();
        thread::spawn(move || {
            loop {
                thread::sleep(ms(50));
                seen.rounds.fetch_add(1, SeqCst);
                // The bug: a batch that is not full is never written.
                let batch: Vec<String> = {
                    let mut lines = of_writer.lock().unwrap();
                    if lines.len() >= 8 { std::mem::take(&mut *lines) } else { Vec::new() }
                };
                for line in batch {
                    let _ = append("orders", &line);
                }
            }
        });
        sleep(ms(200)).await;
        let stored = std::fs::read_to_string("orders").unwrap_or_default();
        let acknowledged: Vec<String> = observed.acknowledged.lock().unwrap().clone();
        for order in &acknowledged {
            assert!(stored.contains(order.as_str()), "{order} is lost");
        }
        let order = format!("order {}", acknowledged.len() + 1);
        unwritten.lock().unwrap().push(order.clone());
        observed.acknowledged.lock().unwrap().push(order);
    }));
}

#[test]
fn buggy_threads_of_two_nodes_report_the_same_id() {
    type Issued = Mutex<Vec<u32>>;

    assert_fails(&several(|me: Node| async move {
        let issued = of_run::<Issued>(&me);
        let pool = own_pool();
        // The bug: the ids do not include the node.
        for id in 1..=3u32 {
            let of_job = issued.clone();
            result_of(submit(&pool, move || of_job.lock().unwrap().push(id))).await;
        }
        let mut all: Vec<u32> = issued.lock().unwrap().clone();
        let count = all.len();
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len(), count, "an id is issued twice");
    }));
}

#[test]
fn buggy_worker_leaves_its_last_job_and_the_server_is_never_ready() {
    #[derive(Default)]
    struct Status {
        polls: AtomicU32,
        is_ready: AtomicBool,
    }

    let server = |me: Node| {
        let status = of_run::<Status>(&me);
        on_tokio_task(async move {
            let queue: Arc<Queue> = Arc::default();
            let of_worker = queue.clone();
            let seen = status.clone();
            thread::spawn(move || {
                loop {
                    thread::sleep(ms(50));
                    seen.polls.fetch_add(1, SeqCst);
                    // The bug: `> 1` leaves the last job in the queue.
                    let next = {
                        let mut jobs = of_worker.lock().unwrap();
                        if jobs.len() > 1 { jobs.pop_front() } else { None }
                    };
                    if let Some(job) = next {
                        job();
                    }
                }
            });
            let index = submit(&queue, || 1u32);
            let cache = submit(&queue, || 2u32);
            assert_eq!(result_of(index).await, 1);
            assert_eq!(result_of(cache).await, 2);
            status.is_ready.store(true, SeqCst);
            pending::<()>().await
        })
    };
    let client = |me: Node| {
        let status = of_run::<Status>(&me);
        on_tokio_task(async move {
            let ready = until(|| status.is_ready.load(SeqCst));
            timeout(ms(2_000), ready).await.expect("the server gets ready");
            assert!(status.polls.load(SeqCst) > 0);
        })
    };
    assert_fails(&Simulation::new("ready").processes(1, server).workloads(1, client));
}
