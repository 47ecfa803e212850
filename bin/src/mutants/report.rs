//! The report of a search: a row for each defect, the kill matrix, the controls; as text and as JSON.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use oracles::internal::{Premise, Property};
use sim_runtime::verdict::Category;
use sim_runtime::words::counted;

use super::search::{Defect, Range};
use sim_cli::internal::out::Out;
use sim_cli::internal::tabular::{left, print, right, table};
use sim_cli::internal::{command_line, say};

use super::raft;
use super::statistics::{Rate, Spread, wilson};
use crate::catalogue::{Entry, Measurement};

/// The results for one defect.
struct Row {
    mutant: Entry,
    ranges: usize,
    caught: usize,
    /// Ranges caught by an oracle that is expected for the defect.
    expected: usize,
    seeds: Spread,
    cpu_us: Spread,
    rate: Rate,
    runs: u64,
    first_seed: Option<u64>,
    by_oracle: BTreeMap<String, u64>,
    premise: BTreeMap<&'static str, u64>,
    unfaithful: u64,
    crashed: u64,
}

impl Row {
    fn of(defect: &Defect) -> Self {
        let ranges = &defect.ranges;
        let catches = || ranges.iter().filter_map(|range| range.catch.as_ref());
        let until_catch = |what: fn(&Range) -> u64| {
            Spread::of(ranges.iter().map(|range| range.catch.is_some().then(|| what(range))))
        };
        let mut by_oracle = BTreeMap::new();
        for oracle in catches().flat_map(|catch| &catch.oracles) {
            *by_oracle.entry(oracle.clone()).or_default() += 1;
        }
        let mut premise = BTreeMap::new();
        for (name, runs) in ranges.iter().flat_map(|range| &range.premise) {
            *premise.entry(*name).or_default() += runs;
        }
        let caught = catches().count();
        let (rate, runs) = pooled(ranges);
        Self {
            mutant: defect.mutant,
            ranges: ranges.len(),
            caught,
            expected: catches().filter(|catch| catch.expected).count(),
            seeds: until_catch(|range| range.runs),
            cpu_us: until_catch(|range| range.cpu_us),
            rate,
            runs,
            first_seed: catches().map(|catch| catch.seed).min(),
            by_oracle,
            premise,
            unfaithful: ranges.iter().map(|range| range.unfaithful).sum(),
            crashed: ranges.iter().map(|range| range.crashed).sum(),
        }
    }

    fn objected(&self, oracle: &str) -> u64 {
        self.by_oracle.get(oracle).copied().unwrap_or(0)
    }

    fn to_json(&self) -> Value {
        let row = self.mutant;
        json!({
            "name": row.name,
            "part": row.part,
            "expected": row.expected,
            "caught_ranges": self.caught,
            "caught_by_expected": self.expected,
            "runs": self.runs,
            "seeds_median": self.seeds.median(),
            "seeds_p90": self.seeds.p90(),
            "seeds_worst": self.seeds.worst(),
            "catch_rate": self.rate.is,
            "catch_rate_low": self.rate.low,
            "catch_rate_high": self.rate.high,
            "cpu_ms_median": self.cpu_us.median().map(|us| us as f64 / 1_000.0),
            "first_seed": self.first_seed,
            "by_oracle": self.by_oracle,
            "premise": self.premise,
            "fidelity_runs": self.unfaithful,
            "crash_runs": self.crashed,
        })
    }
}

/// The share of catches among the seeds of these ranges, and the number of seeds.
fn pooled(ranges: &[Range]) -> (Rate, u64) {
    let runs = ranges.iter().map(|range| range.runs).sum();
    let caught = ranges.iter().filter(|range| range.catch.is_some()).count();
    (wilson(caught as u64, runs), runs)
}

/// The whole report.
pub(super) struct Report<'a> {
    measurement: &'a Measurement,
    rows: Vec<Row>,
    controls: Vec<(&'static str, &'a Range)>,
}

impl<'a> Report<'a> {
    pub(super) fn of(measurement: &'a Measurement, defects: &'a [Defect]) -> Self {
        let (controls, defects): (Vec<_>, Vec<_>) = defects.iter().partition(|defect| defect.is_control());
        let control = |defect: &&'a Defect| (defect.mutant.name, &defect.ranges[0]);
        Self {
            measurement,
            rows: defects.into_iter().map(Row::of).collect(),
            controls: controls.iter().map(control).collect(),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let control = |(name, range): &(&str, &Range)| json!({ "name": name, "seeds": range.runs, "alarms": range.failed, "premise": range.premise });
        json!({
            "protocol": self.measurement.protocol,
            "profile": self.measurement.profile,
            "budget": self.measurement.budget,
            "ranges": self.measurement.repeat,
            "until_expected": self.measurement.until_expected,
            "mutants": self.rows.iter().map(Row::to_json).collect::<Vec<_>>(),
            "matrix": self.matrix_json(),
            "controls": self.controls.iter().map(control).collect::<Vec<_>>(),
        })
    }

    fn matrix_json(&self) -> Value {
        let row = |row: &Row| {
            let seen = row.by_oracle.keys().cloned().map(Value::from).collect();
            (row.mutant.name.to_owned(), Value::Array(seen))
        };
        Value::Object(self.rows.iter().map(row).collect::<Map<_, _>>())
    }

    pub(super) fn print(&self, out: &mut Out) {
        let Measurement { budget, repeat, profile, .. } = self.measurement;
        say!(
            out,
            "{profile} profile: {} of at most {} each, up to the first catch{}",
            counted(*repeat, "range"),
            counted(*budget, "seed"),
            if self.measurement.until_expected { " by an expected oracle" } else { "" }
        );
        say!(out);
        self.print_headline(out);
        say!(out);
        self.print_matrix(out);
        if self.is_raft() {
            self.print_invisible(out);
        }
        say!(out);
        self.print_premises(out);
        if !self.controls.is_empty() {
            say!(out);
            self.print_controls(out);
        }
        say!(out);
        print_legend(&(self.measurement.properties)(), out);
    }

    /// Only Raft has an oracle of fidelity.
    fn is_raft(&self) -> bool {
        self.measurement.protocol == raft::NAME
    }

    fn print_headline(&self, out: &mut Out) {
        let budget = self.measurement.budget;
        let mut table = table(&[
            "defect",
            "part",
            "caught",
            "median",
            "p90",
            "worst",
            "per 1000 seeds",
            "CPU ms",
            "first",
            "expected",
            "by expected",
        ]);
        for row in &self.rows {
            let Rate { is, low, high } = row.rate;
            let seeds =
                |seeds: Option<u64>| seeds.map_or_else(|| format!("not in {budget}"), |n| n.to_string());
            let known = |value: Option<u64>| value.map_or_else(|| "-".to_owned(), |n| n.to_string());
            let cpu_ms = row.cpu_us.median().map(|us| us / 1_000);
            table.add_row([
                left(row.mutant.name),
                left(row.mutant.part),
                right(format!("{}/{}", row.caught, row.ranges)),
                right(seeds(row.seeds.median())),
                right(seeds(row.seeds.p90())),
                right(seeds(row.seeds.worst())),
                right(format!("{:.1} ({:.1}-{:.1})", is * 1e3, low * 1e3, high * 1e3)),
                right(known(cpu_ms)),
                right(known(row.first_seed)),
                left(&row.mutant.expected.join(" ")),
                right(format!("{}/{}", row.expected, row.caught)),
            ]);
        }
        print(table, out);
        let command = command_line(&["replay", "FIRST", "--mutant", "DEFECT"], &self.measurement.flags);
        out.command(format_args!("reproduce: {command}"));
    }

    /// Prints for each oracle the number of catches in which it found a violation.
    fn print_matrix(&self, out: &mut Out) {
        let properties = (self.measurement.properties)().into_iter();
        let symptoms = [Category::Crash, Category::Stuck, Category::Livelock, Category::Hung];
        let columns: Vec<_> = properties.chain(symptoms.map(|c| (c.name(), c.name()))).collect();
        let titles: Vec<_> = ["defect"].into_iter().chain(columns.iter().map(|(title, _)| *title)).collect();
        let mut table = table(&titles);
        for row in &self.rows {
            let number = |(_, oracle): &(&str, &str)| match row.objected(oracle) {
                0 => right(".".to_owned()),
                runs => right(runs.to_string()),
            };
            table.add_row([left(row.mutant.name)].into_iter().chain(columns.iter().map(number)));
        }
        let note = if self.is_raft() { " (FID alone is not a catch)" } else { "" };
        say!(out, "catches in which each property was violated{note}");
        print(table, out);
    }

    /// Prints the defects that Raft's own properties do not detect.
    fn print_invisible(&self, out: &mut Out) {
        let of_clients = [Property::Linearizability, Property::ExactlyOnce, Property::Liveness];
        let is_safety = |oracle: &str| {
            Property::ALL
                .iter()
                .any(|p| p.name() == oracle && !of_clients.contains(p) && *p != Property::Fidelity)
        };
        let invisible = |row: &&Row| row.caught > 0 && !row.by_oracle.keys().any(|oracle| is_safety(oracle));
        let names: Vec<_> = self.rows.iter().filter(invisible).map(|row| row.mutant.name).collect();
        if !names.is_empty() {
            say!(out, "not detected by any safety property of Raft: {}", names.join(", "));
        }
    }

    fn print_premises(&self, out: &mut Out) {
        let mut titles = vec!["defect", "runs", "FID", "crash", "protocol rules broken (runs)"];
        titles.retain(|title| *title != "FID" || self.is_raft());
        let mut table = table(&titles);
        for row in &self.rows {
            let mut in_order: Vec<_> = row.premise.iter().collect();
            in_order
                .sort_by_key(|(name, _)| Premise::ALL.iter().position(|premise| premise.name() == **name));
            let premises: Vec<_> = in_order.iter().map(|(name, runs)| format!("{name} {runs}")).collect();
            let mut cells = vec![left(row.mutant.name), right(row.runs.to_string())];
            cells.extend(self.is_raft().then(|| right(row.unfaithful.to_string())));
            cells.extend([right(row.crashed.to_string()), left(&premises.join(", "))]);
            table.add_row(cells);
        }
        say!(out, "in all runs up to the catch, and not a catch by themselves");
        print(table, out);
    }

    fn print_controls(&self, out: &mut Out) {
        let mut table = table(&["control", "seeds", "alarms", "protocol rules broken (runs)"]);
        for (name, range) in &self.controls {
            let premises: Vec<_> =
                range.premise.iter().map(|(name, runs)| format!("{name} {runs}")).collect();
            table.add_row([
                left(name),
                right(range.runs.to_string()),
                right(range.failed.to_string()),
                left(&premises.join(", ")),
            ]);
            if let Some(catch) = &range.catch {
                let oracles: Vec<_> = catch.oracles.iter().map(String::as_str).collect();
                say!(out, "false alarm: {name}, seed {}: {}", catch.seed, oracles.join(", "));
            }
        }
        print(table, out);
    }
}

/// Explains the columns and abbreviations.
fn print_legend(properties: &[(&str, &str)], out: &mut Out) {
    for line in [
        "part: its group in the catalogue of defects",
        "caught: ranges of seeds in which a run violated a property",
        "median, p90, worst: seeds until the catch, over the ranges (p90: 90 % of the ranges need no more)",
        "per 1000 seeds: rate of catches, with its 95 % interval",
        "CPU ms: median CPU time until the catch",
        "first: the lowest seed that catches the defect",
        "expected, by expected: properties that the defect should violate, and catches in which it did",
    ] {
        say!(out, "{line}");
    }
    let names: Vec<_> = properties.iter().map(|(short, name)| format!("{short} {name}")).collect();
    for names in names.chunks(4) {
        say!(out, "{}", names.join(", "));
    }
}
