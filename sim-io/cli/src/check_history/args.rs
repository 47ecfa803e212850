//! The arguments of `check-history`, and the models that each applies to.

use std::path::{Path, PathBuf};
use std::str::FromStr;

use clap::Args;
use clap::builder::BoolishValueParser;
use histories::{UnknownModel, infer};
use linearizability::read::{FailedCas, Format};
use sim_io::checks::histories::{Event, Level, Model, Options};

use crate::command::options::{ResultFile, heading};

const INPUT: &str = "Input";
const MODEL: &str = "Model";

const BUDGET: u64 = 20_000_000;
const MAX_SIZE_MIB: u32 = 256;

/// `check-history`
#[derive(Args, Clone, Debug)]
#[non_exhaustive]
pub struct CheckHistoryArgs {
    /// Files with recorded histories, also compressed with gzip. `-` is standard input.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Data type: register, cas-register, kv, list, mutex, linearizable-set, fifo-queue, set, set-full, counter, total-queue,
    /// bank, list-append, rw-register, long-fork, jobs, lock, fenced-lock or unique-ids [default: derived from the operations]
    #[arg(long, short, help_heading = MODEL)]
    pub model: Option<ModelName>,
    /// Isolation of transactions: read-uncommitted, read-committed, snapshot-isolation, repeatable-read, serializable,
    /// strong-session-snapshot-isolation, strong-snapshot-isolation, strong-session-serializable or strict-serializable
    /// [default: strict-serializable]
    #[arg(long, value_name = "LEVEL", aliases = ["consistency-models", "level", "isolation"], help_heading = MODEL)]
    pub(crate) consistency_model: Option<Level>,
    /// File format: jsonl (or json), edn or log [default: derived from the first line]
    #[arg(long, value_parser = format, help_heading = INPUT)]
    pub format: Option<Format>,
    /// Whether each value is a pair of a key and a value: yes or no [default: yes if reads are invoked with pairs]
    #[arg(long, value_name = "yes|no", value_parser = BoolishValueParser::new(), hide_possible_values = true, help_heading = INPUT)]
    pub pairs: Option<bool>,
    /// Meaning of a failed compare-and-swap: did-not-happen (as in Jepsen), or found-another if it has seen a different value
    /// (as in Porcupine's etcd model) [default: found-another for logs, else did-not-happen]
    #[arg(long, value_parser = failed_cas, help_heading = MODEL)]
    pub(crate) failed_cas: Option<FailedCas>,
    /// Initial value of a register, a counter or each account: a number or `nothing` [default: nothing; for EDN, 0 is tried,
    /// too, as in Knossos; for rw-register, a value that no transaction wrote]
    #[arg(long, allow_hyphen_values = true, value_parser = initial, help_heading = MODEL)]
    pub(crate) initial: Option<Initial>,
    /// For set-full and counter: require one order of all operations that respects real time.
    #[arg(long, help_heading = MODEL)]
    pub(crate) linearizable: bool,
    /// For total-queue and jobs: report values that are delivered twice, and jobs that run twice.
    #[arg(long, help_heading = MODEL)]
    pub(crate) exactly_once: bool,
    /// For bank: the number of accounts, which are numbered from 0 [default: any accounts]
    #[arg(long, value_name = "COUNT", help_heading = MODEL)]
    pub(crate) accounts: Option<u64>,
    /// For bank: the sum of all balances [default: the sum that most reads have]
    #[arg(long, value_name = "SUM", allow_negative_numbers = true, help_heading = MODEL)]
    pub(crate) total_amount: Option<i64>,
    /// For bank: do not report negative balances.
    #[arg(long, help_heading = MODEL)]
    pub(crate) allow_negative_balances: bool,
    /// Check every key for linearizability, also after a violation has been found.
    #[arg(long)]
    pub(crate) all_keys: bool,
    /// Maximum number of search steps for each file, or for each 10,000 transactions; what needs more is undecided.
    #[arg(long, value_name = "NODES", default_value_t = BUDGET)]
    pub budget: u64,
    /// Maximum size of a history in MiB, also after decompression.
    #[arg(long, value_name = "MIB", default_value_t = MAX_SIZE_MIB, value_parser = clap::value_parser!(u32).range(1..), help_heading = INPUT)]
    pub(crate) max_size: u32,
    /// Draw the history as an HTML page; of several files, the first one that is not linearizable. `-` is standard output.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub html: Option<PathBuf>,
    /// File for the result.
    #[command(flatten)]
    pub result: ResultFile,
}

impl CheckHistoryArgs {
    /// The files that the command writes.
    pub fn results(&self) -> Vec<&Path> {
        [&self.result.json, &self.html].into_iter().filter_map(Option::as_deref).collect()
    }

    /// A flag that was given and has no effect on this model.
    pub(super) fn unused_flag(&self, model: Model) -> Option<&'static str> {
        let (is_bank, is_linearizability) = (model == Model::Bank, model.is_linearizability());
        let takes_initial = match self.initial {
            Some(Initial(Some(_))) => {
                is_linearizability || matches!(model, Model::Counter | Model::Bank | Model::RwRegister)
            }
            _ => true,
        };
        let flags = [
            ("--consistency-model", self.consistency_model.is_some(), model.has_level()),
            ("--failed-cas", self.failed_cas.is_some(), is_linearizability),
            ("--initial", self.initial.is_some(), takes_initial),
            (
                "--linearizable",
                self.linearizable,
                is_linearizability || matches!(model, Model::SetFull | Model::Counter),
            ),
            ("--exactly-once", self.exactly_once, matches!(model, Model::TotalQueue | Model::Jobs)),
            ("--accounts", self.accounts.is_some(), is_bank),
            ("--total-amount", self.total_amount.is_some(), is_bank),
            ("--allow-negative-balances", self.allow_negative_balances, is_bank),
            ("--all-keys", self.all_keys, is_linearizability),
        ];
        flags.into_iter().find(|(_, is_given, applies)| *is_given && !applies).map(|(flag, ..)| flag)
    }

    pub(super) fn level(&self, model: Model) -> Option<Level> {
        model.has_level().then(|| self.consistency_model.unwrap_or(Level::StrictSerializable))
    }

    /// The options of the checker. `is_logged`: the history is Jepsen's log, and not its `history.txt`.
    pub(super) fn options(&self, model: Model, is_logged: bool) -> Options {
        // Logs come from tests of etcd, whose clients say so when a comparison failed.
        let usual = if is_logged { FailedCas::FoundAnother } else { FailedCas::DidNotHappen };
        let options = Options::default()
            .failed_cas(self.failed_cas.unwrap_or(usual))
            .budget(self.budget)
            .linearizable(self.linearizable)
            .exactly_once(self.exactly_once)
            .negative_balances(self.allow_negative_balances);
        let options = self.pairs.into_iter().fold(options, Options::pairs);
        let options =
            self.initial.and_then(|Initial(value)| value).into_iter().fold(options, Options::initial);
        let options = self.accounts.into_iter().fold(options, Options::accounts);
        let options = self.total_amount.into_iter().fold(options, Options::total);
        self.level(model).into_iter().fold(options, Options::level)
    }
}

/// The value of `--model`. Two names depend on the history: `set` is `linearizable-set` if single elements are asked for,
/// and `queue` is `fifo-queue` unless there is a `drain`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModelName {
    model: Model,
    is_plain_queue: bool,
}

impl ModelName {
    pub(super) fn model(self, events: &[Event]) -> Model {
        match self.model {
            Model::Set if infer::is_linearizable_set(events) => Model::LinearizableSet,
            _ if self.is_plain_queue && events.iter().all(|event| event.f != "drain") => Model::FifoQueue,
            model => model,
        }
    }
}

impl FromStr for ModelName {
    type Err = UnknownModel;

    fn from_str(text: &str) -> Result<Self, UnknownModel> {
        Ok(Self { model: text.parse()?, is_plain_queue: text.eq_ignore_ascii_case("queue") })
    }
}

/// The initial value of a register; `None`: it is empty.
#[derive(Clone, Copy, Debug)]
pub struct Initial(pub Option<i64>);

fn initial(text: &str) -> Result<Initial, String> {
    match text.to_ascii_lowercase().as_str() {
        "nothing" | "nil" | "null" => Ok(Initial(None)),
        _ => text
            .parse()
            .map(|number| Initial(Some(number)))
            .map_err(|_| "expected a number or `nothing`".to_owned()),
    }
}

fn format(text: &str) -> Result<Format, String> {
    match text.to_ascii_lowercase().as_str() {
        "jsonl" | "json" | "ndjson" => Ok(Format::JsonLines),
        "edn" => Ok(Format::Edn),
        "log" | "txt" => Ok(Format::JepsenLog),
        _ => Err("expected one of jsonl, edn, log".to_owned()),
    }
}

fn failed_cas(text: &str) -> Result<FailedCas, String> {
    match text.to_ascii_lowercase().as_str() {
        "did-not-happen" => Ok(FailedCas::DidNotHappen),
        "found-another" => Ok(FailedCas::FoundAnother),
        _ => Err("expected did-not-happen or found-another".to_owned()),
    }
}
