//! Written histories have the form that Jepsen's checkers read.

use histories::export::Promise;
use histories::read::{Format, events};
use histories::{Event, Model, Options, write};

use crate::common::{history, outcome};

/// The type, process, function and value of each event, as EDN.
fn written(events: &[Event]) -> Vec<String> {
    let end = |line: &str| line.split_once(":type ").unwrap().1.to_owned();
    write::edn(events).lines().map(end).collect()
}

#[test]
fn balances_are_a_map_and_keep_their_verdict() {
    for (expected, balances, map) in
        [("valid", "[4,6]", "{0 4, 1 6}"), ("wrong-total", "[4,5]", "{0 4, 1 5}")]
    {
        let recorded =
            history(&format!(r#"0 do transfer {{"from":0,"to":1,"amount":1}}; 0 do read null {balances}"#));
        assert_eq!(written(&recorded)[3], format!(":ok, :process 0, :f :read, :value {map}}}"));
        let options = Options::default().accounts(2).total(10).initial(5);
        assert_eq!(outcome(Model::Bank, &recorded, &options), expected);
        for text in [write::edn(&recorded), write::json(&recorded)] {
            let read = events(&text, Format::guess(&text)).unwrap();
            assert!(read[3].value.is_object(), "{text}");
            assert_eq!(outcome(Model::Bank, &read, &options), expected);
        }
    }
}

#[test]
fn only_the_model_tells_the_reads_of_a_bank_from_those_of_a_set() {
    let reads = history("0 do read null [4,6]");
    assert!(written(&reads)[1].ends_with("[4 6]}"));
    let bank = Promise { model: Model::Bank, options: Options::default() };
    assert!(written(&bank.in_jepsen_form(&reads))[1].ends_with("{0 4, 1 6}}"));
}

#[test]
fn an_empty_dequeue_is_a_failure_unless_the_queue_may_be_linearizable() {
    let empty = "0 do dequeue null null; 0 do enqueue 1";
    assert!(written(&history(empty))[1].starts_with(":ok"));
    let drained = written(&history(&format!("{empty}; 0 do drain null [1]")));
    assert_eq!(drained[1], r#":fail, :process 0, :f :dequeue, :value nil, :error "empty"}"#);
}

#[test]
fn the_completion_of_a_write_repeats_its_argument() {
    assert!(written(&history(r#"0 do add 7 "OK""#))[1].ends_with(":value 7}"));
}

#[test]
fn each_register_has_a_history_without_keys() {
    let recorded = history(
        "0 invoke write [1,5]; 1 do read [2,null] [2,null]; 0 info write; 0 invoke cas [2,[6,7]]; 0 fail cas; 0 do read [1,null] [1,5]",
    );
    let keys = Promise::infer(&recorded).unwrap().by_key(&recorded);
    let keys: Vec<_> = keys.iter().map(|(key, events)| (key.as_str(), written(events).join("\n"))).collect();
    let first = ":invoke, :process 0, :f :write, :value 5}\n:info, :process 0, :f :write, :value 5}\n\
        :invoke, :process 1, :f :read, :value nil}\n:ok, :process 1, :f :read, :value 5}";
    let second = ":invoke, :process 1, :f :read, :value nil}\n:ok, :process 1, :f :read, :value nil}\n\
        :invoke, :process 0, :f :cas, :value [6 7]}\n:fail, :process 0, :f :cas, :value [6 7]}";
    assert_eq!(keys, [("1", first.to_owned()), ("2", second.to_owned())]);
}

#[test]
fn elle_cli_is_suggested_only_where_a_correct_system_passes_it() {
    let flags = |model, options| Promise { model, options }.elle_cli_flags();
    assert_eq!(flags(Model::Counter, Options::default().linearizable(true)).unwrap(), "--model counter");
    assert_eq!(flags(Model::Counter, Options::default()), None);
    assert_eq!(flags(Model::TotalQueue, Options::default()), None);
}
