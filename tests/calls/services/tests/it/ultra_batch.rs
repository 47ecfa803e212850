use std::time::Duration;

use sim_calls::{Object, Search, Token};
use ultra_batch::{BatchExecutor, BatchFetcher, Cache, Executor, Fetcher, LoadError};

use crate::mocks::work;

const MISSING_KEY: u8 = 3;
const FAILING_KEY: u8 = 4;
const DELAY: Duration = Duration::from_millis(10);

struct Store;

impl Fetcher for Store {
    type Key = u8;
    type Value = u8;
    type Error = &'static str;

    async fn fetch(&self, keys: &[u8], values: &mut Cache<'_, u8, u8>) -> Result<(), Self::Error> {
        work().await;
        keys.iter().filter(|key| **key < MISSING_KEY).for_each(|key| values.insert(*key, *key));
        if keys.contains(&FAILING_KEY) { Err("failed") } else { Ok(()) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Done,
    /// The results end before this value.
    Omitted,
    Failed,
}

impl Executor for Store {
    type Value = (Token, Outcome);
    type Result = Token;
    type Error = &'static str;

    async fn execute(&self, values: Vec<Self::Value>) -> Result<Vec<Token>, Self::Error> {
        work().await;
        if values.iter().any(|value| value.1 == Outcome::Failed) {
            return Err("failed");
        }
        Ok(values.into_iter().take_while(|value| value.1 == Outcome::Done).map(|value| value.0).collect())
    }
}

fn assert_loaded(keys: &[u8], result: Result<Vec<u8>, LoadError>) {
    match result {
        Ok(values) => assert_eq!(values, keys),
        Err(LoadError::NotFound) => assert!(keys.contains(&MISSING_KEY), "a key that exists is not found"),
        Err(LoadError::FetchError(_)) => {}
        Err(LoadError::SendError) => panic!("the fetcher is gone"),
    }
}

#[test]
fn fetcher() {
    let declaration = async |object: &mut Object| {
        let eager_size = object.choose("eager_batch_size", [None, Some(1), Some(2)]);
        object
            .handle(
                "fetcher",
                BatchFetcher::build(Store).delay_duration(DELAY).eager_batch_size(eager_size).finish(),
            )
            .cloned()
            .op("load", async |fetcher, call| {
                let key = call.choose(0..=FAILING_KEY);
                assert_loaded(&[key], fetcher.load(key).await.map(|value| vec![value]));
            })
            .must_end()
            .op("load_many", async |fetcher, call| {
                let keys: Vec<_> = (0..call.choose(0..=3)).map(|_| call.choose(0..=FAILING_KEY)).collect();
                assert_loaded(&keys, fetcher.load_many(&keys).await);
            })
            .must_end();
    };
    Search::new(declaration).run();
}

#[test]
fn executor() {
    let declaration = async |object: &mut Object| {
        let eager_size = object.choose("eager_batch_size", [None, Some(1), Some(2)]);
        object
            .handle(
                "executor",
                BatchExecutor::build(Store).delay_duration(DELAY).eager_batch_size(eager_size).finish(),
            )
            .cloned()
            .op("execute", async |executor, call| {
                let outcome = call.choose([Outcome::Done, Outcome::Omitted, Outcome::Failed]);
                let token = call.token();
                let result = executor.execute((token.clone(), outcome)).await;
                result.map(|result| result.map(|result| assert_eq!(result, token)))
            })
            .must_end()
            .op("execute_many", async |executor, call| {
                let tokens: Vec<_> = (0..call.choose(0..=3)).map(|_| call.token()).collect();
                let values = tokens.iter().map(|token| (token.clone(), Outcome::Done)).collect();
                executor.execute_many(values).await.map(|results| assert!(tokens.starts_with(&results)))
            })
            .must_end();
    };
    Search::new(declaration).run();
}
