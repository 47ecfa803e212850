use futures_buffered::{
    BufferedStreamExt, BufferedTryStreamExt, FuturesOrdered, FuturesOrderedBounded, FuturesUnordered,
    FuturesUnorderedBounded, MergeBounded, MergeUnbounded, join_all, try_join_all,
};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use sim_calls::{Object, Search};
use tokio::sync::mpsc;

use crate::finds;
use crate::jobs::{Job, Order, Source, Tracked, job, named_job, source, stream_of, with_next};

#[test]
fn unordered() {
    let declaration = async |object: &mut Object| {
        let set = FuturesUnordered::<Job>::with_capacity(object.choose("capacity", 0..=2));
        with_next(object.handle("set", Tracked::new(set)), Order::Any)
            .op_mut("push", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.push(job);
                tracked.owed.push_back(name);
            })
            .check("len", async |tracked| tracked.set.len() == tracked.owed.len());
    };
    Search::new(declaration).run();
}

#[test]
fn unordered_bounded() {
    let declaration = async |object: &mut Object| {
        let set = FuturesUnorderedBounded::<Job>::new(object.choose("capacity", 1..=3));
        with_next(object.handle("set", Tracked::new(set)), Order::Any)
            .op_mut("try_push", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.try_push(job).ok().map(|()| tracked.owed.push_back(name))
            })
            .check("len", async |tracked| tracked.set.len() == tracked.owed.len());
    };
    Search::new(declaration).run();
}

#[test]
fn ordered() {
    let declaration = async |object: &mut Object| {
        let set = FuturesOrdered::<Job>::with_capacity(object.choose("capacity", 0..=2));
        with_next(object.handle("set", Tracked::new(set)), Order::Queue)
            .op_mut("push_back", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.push_back(job);
                tracked.owed.push_back(name);
            })
            .op_mut("push_front", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.push_front(job);
                tracked.owed.push_front(name);
            })
            .check("len", async |tracked| tracked.set.len() == tracked.owed.len());
    };
    finds(Search::new(declaration), &["panic: futures-buffered-0.2.14/src/futures_ordered.rs:80"]);
}

#[test]
fn ordered_bounded() {
    let declaration = async |object: &mut Object| {
        let set = FuturesOrderedBounded::<Job>::new(object.choose("capacity", 1..=3));
        with_next(object.handle("set", Tracked::new(set)), Order::Queue)
            .op_mut("try_push_back", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.try_push_back(job).ok().map(|()| tracked.owed.push_back(name))
            })
            .op_mut("try_push_front", async |tracked, call| {
                let (job, name) = named_job(&call);
                tracked.set.try_push_front(job).ok().map(|()| tracked.owed.push_front(name))
            })
            .check("len", async |tracked| tracked.set.len() == tracked.owed.len());
    };
    Search::new(declaration).run();
}

#[test]
fn merge_unbounded() {
    let declaration = async |object: &mut Object| {
        let set = MergeUnbounded::<Source>::new();
        with_next(object.handle("set", Tracked::new(set)), Order::Any).op_mut(
            "push",
            async |tracked, call| {
                let (stream, names) = source(&call);
                tracked.set.push(stream);
                tracked.owed.extend(names);
            },
        );
    };
    Search::new(declaration).run();
}

#[test]
fn merge_bounded() {
    let declaration = async |object: &mut Object| {
        let streams = object.choose("streams", 1..=3);
        let set: MergeBounded<Source> = (0..streams).map(|_| futures_util::stream::empty().boxed()).collect();
        with_next(object.handle("set", Tracked::new(set)), Order::Any).op_mut(
            "try_push",
            async |tracked, call| {
                let (stream, names) = source(&call);
                tracked.set.try_push(stream).ok().map(|()| tracked.owed.extend(names))
            },
        );
    };
    Search::new(declaration).run();
}

#[test]
fn buffered() {
    let declaration = async |object: &mut Object| {
        let limit = object.choose("limit", 1..=3);
        let (sender, receiver) = mpsc::unbounded_channel::<Job>();
        let jobs = stream_of(receiver);
        let stream = match object.choose("adapter", ["ordered", "unordered", "try_ordered", "try_unordered"])
        {
            "ordered" => jobs.buffered_ordered(limit).map(Ok::<_, ()>).boxed(),
            "unordered" => jobs.buffered_unordered(limit).map(Ok).boxed(),
            "try_ordered" => jobs.map(|job| Ok(job.map(Ok))).try_buffered_ordered(limit).boxed(),
            _ => jobs.map(|job| Ok(job.map(Ok))).try_buffered_unordered(limit).boxed(),
        };
        object.handle("jobs", sender).op("send", async |jobs, call| jobs.send(job(&call)).is_ok());
        object.handle("stream", stream).op_mut("next", async |stream, _| stream.try_next().await);
    };
    Search::new(declaration).run();
}

#[test]
fn joins() {
    let declaration = async |object: &mut Object| {
        object
            .handle("futures", ())
            .op("join_all", async |(), call| join_all((0..call.choose(0..=3)).map(|_| job(&call))).await)
            .must_end()
            .op("try_join_all", async |(), call| {
                let failing = call.choose(0..=3);
                let jobs = (0..3).map(|index| {
                    job(&call).map(move |token| if index == failing { Err(token) } else { Ok(token) })
                });
                try_join_all(jobs).await
            })
            .must_end()
            .op("for_each_concurrent", async |(), call| {
                let jobs = futures_util::stream::iter([job(&call), job(&call), job(&call)]);
                BufferedStreamExt::for_each_concurrent(jobs, call.choose(1..=3), |job| job.map(drop)).await
            })
            .must_end();
    };
    Search::new(declaration).run();
}
