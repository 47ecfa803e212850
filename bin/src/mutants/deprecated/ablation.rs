//! `mutants --ablation`: repeats a search without each feature of the swarm.
//!
//! A difference is printed if the 95 % intervals of the two catch rates do not overlap.

use serde_json::{Value, json};
use sim_cli::files::{Kind, Outputs, write_json};
use sim_cli::out::Out;
use sim_cli::{Error, Status, say};

use crate::mutants::report::pooled;
use crate::mutants::search::Defect;
use crate::mutants::{MutantsArgs, prepare, search, status};
use crate::raft::features::{Feature, Without};

/// A defect counts as missed only in the search with all features. An alarm counts in any search.
pub(super) fn run(args: &MutantsArgs, out: &mut Out) -> Result<Status, Error> {
    let settings = prepare(args.workers)?;
    let file = Outputs::default().open(args.result.json.as_deref(), Kind::Result)?;
    let search = |without| search(&args.measurement(without), args.runners(without), &settings);
    let all = search(Without::default());
    say!(out, "seeds per catch with all features:");
    for defect in &all.defects {
        say!(out, "  {} {}", defect.mutant, seeds_per_catch(defect));
    }
    let (mut has_alarm, mut interrupted) = (print_alarms(&all.defects, out), all.interrupted);
    let mut features = Vec::new();
    for feature in Feature::ALL {
        if interrupted {
            break;
        }
        let without = search([feature].into_iter().collect());
        let changes: Vec<_> = all.defects.iter().zip(&without.defects).filter_map(change).collect();
        let changes =
            if changes.is_empty() { "no significant change".to_owned() } else { changes.join(", ") };
        say!(out, "without {feature}: {changes}");
        has_alarm |= print_alarms(&without.defects, out);
        interrupted = without.interrupted;
        features.push(json!({ "without": feature.name(), "mutants": rates(&without.defects) }));
    }
    if interrupted {
        say!(out, "interrupted: some searches are incomplete");
    }
    let mutants = rates(&all.defects);
    write_json(
        file,
        &json!({ "budget": args.budget, "ranges": args.repeat, "mutants": mutants, "features": features }),
    )?;
    Ok(if has_alarm { Status::Failed } else { status(&all.defects, interrupted) })
}

fn change((before, after): (&Defect, &Defect)) -> Option<String> {
    let (old, new) = (pooled(&before.ranges).0, pooled(&after.ranges).0);
    (new.high < old.low || new.low > old.high)
        .then(|| format!("{} {} -> {}", before.mutant, seeds_per_catch(before), seeds_per_catch(after)))
}

fn seeds_per_catch(defect: &Defect) -> String {
    let (rate, runs) = pooled(&defect.ranges);
    if rate.is > 0.0 { format!("{:.0}", 1.0 / rate.is) } else { format!(">{runs}") }
}

/// Returns whether a control has failed.
fn print_alarms(defects: &[Defect], out: &mut Out) -> bool {
    for control in defects.iter().filter(|defect| defect.is_control()) {
        for range in control.ranges.iter().filter(|range| range.failed > 0) {
            let seed = range.catch.as_ref().map(|catch| format!(", seed {}", catch.seed));
            say!(out, "  alarm: {}{}", control.mutant, seed.unwrap_or_default());
        }
    }
    status(defects, false) == Status::Failed
}

fn rates(defects: &[Defect]) -> Value {
    let row = |defect: &Defect| {
        let (rate, runs) = pooled(&defect.ranges);
        json!({
            "name": defect.mutant.name,
            "runs": runs,
            "catch_rate": rate.is,
            "catch_rate_low": rate.low,
            "catch_rate_high": rate.high,
        })
    };
    defects.iter().map(row).collect()
}
