//! A node process gets only a copy of a value of `me.shared()`.
#![allow(clippy::disallowed_types, reason = "programs keep their state in hash maps")]

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sim_tokio::{Category, Node, Scenario, Simulation, on_tokio, process};
use tokio::time::sleep;

use crate::outputs::assert_has;

const MS: Duration = Duration::from_millis(1);

#[track_caller]
fn assert_refused(simulation: &Simulation, parts: &[&str]) {
    let report = simulation.run_seed(1);
    let failure = report.findings.first().expect("it is no pass");
    assert_eq!(failure.category, Category::Undecided, "{failure:?}");
    assert_has(&failure.evidence, parts);
}

#[sim_tokio::test(seeds = 5)]
#[should_panic(expected = "a node process cannot share a value")]
fn a_flag_that_each_process_sets_is_no_pass() -> Simulation {
    Simulation::new("leaders").workloads(2, |me: Node| {
        let has_leader = me.shared::<AtomicBool>();
        on_tokio(async move { assert!(!has_leader.swap(true, SeqCst), "two leaders") })
    })
}

#[sim_tokio::test]
fn a_copy_is_refused_with_its_type_line_and_remedy() {
    let line = line!() + 2;
    let simulation = Simulation::new("lease").workloads(2, |me: Node| {
        let is_held = me.shared::<Cell<bool>>();
        on_tokio(async move {
            assert!(!is_held.replace(true));
            sleep(MS).await;
            is_held.set(false);
        })
    });
    assert_refused(&simulation, &["Cell<bool>`", &format!("copied_values.rs:{line}\n"), "`on_tokio_task`"]);
}

#[sim_tokio::test]
fn an_arc_in_a_collection_is_a_part_of_the_value() {
    let simulation = Simulation::new("table").workloads(1, |me: Node| {
        let of_nodes = me.shared::<RefCell<HashMap<u16, Vec<Arc<Mutex<u32>>>>>>();
        let count = Arc::new(Mutex::new(0));
        of_nodes.borrow_mut().entry(me.id.0).or_default().push(count.clone());
        process(move || *count.lock().unwrap() += 1)
    });
    assert_refused(&simulation, &["has only a copy of", "HashMap<u16"]);
}

/// The node process holds an `Arc` from a table whose entries have more than `BYTES`.
fn with_large_entries<const BYTES: usize>() -> Simulation {
    Simulation::new("table").workloads(1, |me: Node| {
        let of_nodes = me.shared::<RefCell<HashMap<u16, ([u8; BYTES], Arc<AtomicU32>)>>>();
        let count = Arc::new(AtomicU32::new(0));
        of_nodes.borrow_mut().insert(me.id.0, ([0; BYTES], count.clone()));

        let captured = HashMap::from([(me.id.0, ([0_u8; BYTES], count))]);
        process(move || captured.values().for_each(|(_, count)| _ = count.fetch_add(1, SeqCst)))
    })
}

#[sim_tokio::test]
fn an_arc_in_a_large_entry_of_a_table_is_a_part_of_the_value() {
    assert_refused(&with_large_entries::<300>(), &["has only a copy of", "HashMap<u16"]);
    assert_refused(&with_large_entries::<5_000>(), &["has only a copy of", "HashMap<u16"]);
}

#[sim_tokio::test]
fn an_arc_within_the_value_is_a_part_of_it() {
    let simulation = Simulation::new("arc").workloads(2, |me: Node| {
        let leaders = Arc::clone(&*me.shared::<Arc<AtomicU32>>());
        on_tokio(async move { _ = tokio::spawn(async move { leaders.fetch_add(1, SeqCst) }).await })
    });
    assert_refused(&simulation, &["has only a copy of", "Arc<"]);
}

#[sim_tokio::test]
fn an_arc_in_a_box_is_a_part_of_the_value() {
    let simulation = Simulation::new("box").workloads(1, |me: Node| {
        let count = Arc::clone(&**me.shared::<Box<Arc<AtomicU32>>>());
        process(move || _ = count.fetch_add(1, SeqCst))
    });
    assert_refused(&simulation, &["has only a copy of", "Box<"]);
}

/// Owns an `Arc` by an address `offset` bytes into its data. `ArcSwap` does so with the offset zero.
struct RawArc<T> {
    address: *const T,
    offset: usize,
}

impl<T> Drop for RawArc<T> {
    #[expect(unsafe_code, reason = "libraries own an `Arc` in this way")]
    fn drop(&mut self) {
        // SAFETY: this is the result of `into_raw`.
        drop(unsafe { Arc::from_raw(self.address.wrapping_byte_sub(self.offset)) });
    }
}

/// The shared value owns the result of `make` as a [`RawArc`], and a node process holds the other result.
#[track_caller]
fn assert_raw_arc_is_found<T: 'static, U: 'static>(offset: usize, make: fn() -> (Arc<T>, Arc<U>)) {
    let simulation = Simulation::new("raw").workloads(1, move |me: Node| {
        let (owned, held) = make();
        let address = Arc::into_raw(owned).wrapping_byte_add(offset);
        me.shared::<OnceCell<RawArc<T>>>().get_or_init(|| RawArc { address, offset });
        process(move || drop(held))
    });
    assert_refused(&simulation, &["has only a copy of", "RawArc<"]);
}

#[sim_tokio::test]
fn an_arc_that_is_owned_by_an_address_within_it_is_a_part_of_the_value() {
    #[repr(align(128))]
    struct Padded(#[expect(dead_code, reason = "only its place matters")] u8);

    fn twice<T>(value: T) -> (Arc<T>, Arc<T>) {
        let value = Arc::new(value);
        (value.clone(), value)
    }

    assert_raw_arc_is_found(0, || twice(AtomicU32::new(0)));
    assert_raw_arc_is_found(0, || twice(Padded(0)));
    // A flag in the lowest bit.
    assert_raw_arc_is_found(1, || twice(0_u64));
    // A late field.
    assert_raw_arc_is_found(8_000, || twice([0_u64; 1_024]));
    assert_raw_arc_is_found(0, || {
        let (inner, held) = twice(AtomicU32::new(0));
        (Arc::new(inner), held)
    });
}

#[sim_tokio::test]
fn an_arc_in_a_tree_of_any_size_is_a_part_of_the_value() {
    type Tree = Arc<Mutex<BTreeMap<u32, Arc<AtomicU32>>>>;
    for len in [1, 30, 5_000] {
        let simulation = Simulation::new("tree").workloads(1, move |me: Node| {
            let tree = Tree::clone(&me.shared::<Tree>());
            tree.lock().unwrap().extend((0..len).map(|key| (key, Arc::default())));
            let count = tree.lock().unwrap()[&(len / 2)].clone();

            let program = on_tokio(async move { _ = count.fetch_add(1, SeqCst) });
            // The tree has a second owner.
            async move {
                program.await.unwrap();
                drop(tree);
            }
        });
        assert_refused(&simulation, &["has only a copy of", "BTreeMap<"]);
    }
}

#[sim_tokio::test]
fn an_arc_beyond_the_search_of_both_sides_is_no_pass() {
    /// The `Arc` is the last of the addresses.
    type Padded = (Vec<Box<u64>>, Vec<Vec<Arc<AtomicU32>>>);
    let padded = |len, count: &Arc<AtomicU32>| -> Padded {
        (Vec::from_iter((0..len).map(Box::new)), vec![vec![count.clone()]])
    };

    for (len, relation) in [(1_000, "has only a copy of"), (40_000, "may have a copy of")] {
        let simulation = Simulation::new("large").workloads(1, move |me: Node| {
            let count = Arc::default();
            me.shared::<OnceCell<Padded>>().get_or_init(|| padded(len, &count));
            let own = padded(len, &count);
            process(move || _ = (own.0.len(), own.1[0][0].fetch_add(1, SeqCst)))
        });
        assert_refused(&simulation, &[relation, "`on_tokio_task`"]);
    }
}

#[sim_tokio::test(seeds = 2)]
fn a_large_value_that_only_the_test_uses_passes() -> Simulation {
    Simulation::new("log").workloads(1, |me: Node| {
        me.shared::<RefCell<Vec<Arc<u64>>>>().borrow_mut().extend((0..40_000).map(Arc::new));
        on_tokio(sleep_briefly())
    })
}

async fn sleep_briefly() {
    sleep(MS).await;
}

#[sim_tokio::test]
fn an_old_address_in_a_value_is_no_part_of_it() {
    struct Guard;
    impl Drop for Guard {
        fn drop(&mut self) {
            let mut options = std::fs::File::options();
            let log = options.create(true).append(true).open(std::env::temp_dir().join("drops"));
            _ = log.map(|mut log| std::io::Write::write_all(&mut log, b"x"));
        }
    }

    let settings = Arc::new(7);
    let simulation = Simulation::new("old").workloads(1, move |me: Node| {
        // The capacity of the vector keeps the address.
        let mut emptied = vec![settings.clone()];
        emptied.clear();
        me.shared::<OnceCell<_>>().get_or_init(|| Box::new((emptied, Guard)));

        let settings = settings.clone();
        process(move || assert_eq!(*settings, 7))
    });
    let report = simulation.run_seed(1);
    assert!(report.findings.first().is_none(), "{:?}", report.findings.first());

    #[expect(clippy::disallowed_methods, reason = "the file is real")]
    let drops = std::fs::read(std::env::temp_dir().join("drops")).unwrap_or_default();
    assert!(drops.len() <= 1, "the trial has an effect");
}

#[sim_tokio::test]
fn an_arc_that_a_value_holds_in_two_ways_does_not_refuse_a_process() {
    let settings = Arc::new(7);
    let inner = Arc::new(vec![1]);
    let outer = Arc::new(inner.clone());

    let simulation = Simulation::new("nested").workloads(1, move |me: Node| {
        let mut emptied = vec![settings.clone()];
        emptied.clear();
        me.shared::<OnceCell<_>>().get_or_init(|| Box::new((emptied, inner.clone(), outer.clone())));

        let settings = settings.clone();
        process(move || assert_eq!(*settings, 7))
    });
    let report = simulation.run_seed(1);
    assert!(report.findings.first().is_none(), "{:?}", report.findings.first());
}

#[sim_tokio::test]
fn a_process_that_reads_an_outdated_copy_is_refused() {
    let simulation = Simulation::new("stale")
        .workloads(1, |me: Node| {
            let is_closed = me.shared::<AtomicBool>();
            on_tokio(async move {
                sleep(100 * MS).await;
                assert!(!is_closed.load(SeqCst));
            })
        })
        .script(|run| async move {
            sim_tokio::time::sleep(50 * MS).await;
            run.shared::<AtomicBool>().store(true, SeqCst);
        });
    assert_refused(&simulation, &["has only a copy of"]);
}

#[sim_tokio::test(seeds = 16)]
fn processes_can_take_the_contents_of_a_value() -> Simulation {
    #[derive(Clone)]
    struct Settings {
        name: String,
        peers: HashMap<u16, String>,
        limits: BTreeMap<u8, Vec<u8>>,
        proxy: Option<String>,
    }
    let settings = || Settings {
        name: "shop".to_owned(),
        peers: [(1, "n1".to_owned())].into(),
        limits: [(1, vec![2])].into(),
        proxy: None,
    };

    Simulation::new("settings").workloads(3, move |me: Node| {
        let own = me.shared::<OnceCell<Settings>>().get_or_init(settings).clone();
        let log = Arc::new(Mutex::new(me.shared::<Arc<Mutex<Vec<u8>>>>().lock().unwrap().clone()));
        on_tokio(async move {
            sleep(u32::from(me.id.0) * MS).await;
            let Settings { name, peers, limits, proxy } = own;
            println!("{name} {peers:?} {limits:?} {proxy:?}");
            assert!(tokio::spawn(async move { log.lock().unwrap().is_empty() }).await.unwrap());
        })
    })
}

#[sim_tokio::test(seeds = 8)]
fn a_value_can_change_outside_the_processes() -> Simulation {
    Simulation::new("lines").workloads(3, |me: Node| {
        let lines = me.shared::<RefCell<BTreeMap<String, Vec<u16>>>>();
        let of_listener = Rc::clone(&lines);
        let id = me.id.0;
        let starts = me.shared::<AtomicU32>().fetch_add(1, SeqCst);

        let program = on_tokio(async move {
            sleep(starts * MS).await;
            println!("{} is ready", me.id);
        });
        async move {
            let note =
                move |line: &str| of_listener.borrow_mut().entry(line.to_owned()).or_default().push(id);
            program.on_line(note).await.unwrap();
            assert_eq!(lines.borrow()[&format!("n{id} is ready")], [id]);
        }
    })
}
