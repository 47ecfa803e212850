//! Two requests at once, against the correct styles and the defects of `orders`, and the edits that may fix a race.

mod orders;

use faultrun_http::plan::pairs::Pairs;
use test_support::quick_or_full;

use crate::harness::{Campaign, Ended};
use orders::Defect::{self, *};
use orders::Style::{self, *};

const STYLES: [Style; 10] = [
    Locks,
    NoUniqueName,
    Optimistic,
    WholePut,
    Upsert,
    CachedList,
    RateLimit,
    CountsReads,
    RareGifts,
    LaterJob,
];

/// faultrun sends each pair so often.
const ALL_TRIES: u32 = 24;
/// The first attempts hit all but the narrowest windows.
const TRIES: u32 = quick_or_full(6, ALL_TRIES);

const DUPLICATE: &str = "POST /orders twice for one item: the item is duplicated";
const LOST_UPDATE: &str = "PATCH /orders/{id} twice: an update is lost";
const RETURNED: &str = "PATCH /orders/{id} and DELETE /orders/{id}: a deleted item is back";
const FAILED_READ: &str = "GET /orders/{id} and DELETE /orders/{id}: the read gets status 500";
const PAID_TWICE: &str = "POST /orders/{id}/pay twice: the action takes effect twice";

/// A campaign whose only seed sends pairs.
fn shop(style: Style, defects: &[Defect]) -> Campaign {
    println!("{style:?} {defects:?}");
    let defects = defects.to_vec();
    let campaign = Campaign::of_async(async move |process, request| {
        orders::serve(style, &defects, process, request).await
    });
    campaign.http(|http| http.operations = Some(20)).seeds(0).pairs(TRIES)
}

/// The plan that looks only for the race of this `kind`.
#[track_caller]
fn narrowed(found: &Ended, kind: &str) -> Pairs {
    let plan = found.narrowed.iter().find(|plan| plan.only.as_deref() == Some(kind));
    plan.unwrap_or_else(|| panic!("no `{kind}` in:\n{found}")).clone()
}

#[test]
fn each_correct_style_passes() {
    for style in STYLES {
        shop(style, &[]).run().expect(0, &["[held] concurrent requests"]).lacks(&["does not work in series"]);
    }
}

#[test]
fn each_race_is_listed_with_wrong_data_first() {
    let ended = shop(Locks, &[ReadFails, LosesUpdates, Duplicates]).run();
    let report = ended.expect(1, &["no fault is needed", "curl -X POST"]).to_string();

    let places = [DUPLICATE, LOST_UPDATE, RETURNED, FAILED_READ].map(|kind| report.find(kind));
    assert!(places[0].is_some() && places.is_sorted(), "{report}");
}

#[test]
fn each_defect_is_found_in_other_styles() {
    for (style, defect, kind) in [
        (LaterJob, BooksTwice, PAID_TWICE),
        (Optimistic, LosesUpdates, LOST_UPDATE),
        (CachedList, LosesUpdates, LOST_UPDATE),
        (RateLimit, Duplicates, DUPLICATE),
        (WholePut, ReadFails, FAILED_READ),
        (Locks, Deadlocks, "the item cannot be read afterwards"),
    ] {
        let tries = if defect == ReadFails { ALL_TRIES } else { TRIES };
        shop(style, &[defect]).pairs(tries).run().expect(1, &[kind]);
    }
}

#[test]
#[ignore = "the long suite `styles`"]
fn all_cells_are_right() {
    let defects = [
        (Duplicates, DUPLICATE),
        (LosesUpdates, "no fault is needed"),
        (ReadFails, FAILED_READ),
        (PaysTwice, PAID_TWICE),
    ];
    for style in STYLES {
        // Without a unique name, two orders are no duplicates.
        for (defect, kind) in defects.into_iter().filter(|it| (style, it.0) != (NoUniqueName, Duplicates)) {
            shop(style, &[defect]).pairs(ALL_TRIES).run().expect(1, &[kind]);
        }
    }
}

#[test]
fn a_lost_count_is_no_pass() {
    shop(Locks, &[LosesLikes]).run().expect(3, &["like twice: both succeed, but `likes` is 1"]);
}

#[test]
fn a_known_race_hides_no_other() {
    shop(Locks, &[Duplicates]).known(DUPLICATE).run().expect(0, &[DUPLICATE]);
    shop(Locks, &[Duplicates, ReadFails]).known(DUPLICATE).run().expect(1, &[FAILED_READ]);
}

#[test]
fn a_double_payment_is_not_fixed_by_a_late_refusal_or_by_hiding_it() {
    let plan = narrowed(shop(Locks, &[PaysTwice]).run().expect(1, &[]), PAID_TWICE);
    let check = |defects| shop(Locks, defects).replay(plan.clone());

    check(&[PaysTwice, RefusesLate]).expect(1, &[PAID_TWICE, "status 409"]);
    check(&[PaysTwice, RefusesLate, HidesCharge]).expect(3, &["an effect of the action is lost"]);
    check(&[BooksTwice]).expect(3, &["may only hide the effect"]);
    check(&[]).expect(0, &["[held] concurrent requests"]);
}

/// Replays the race of this `kind` after each of the `edits`, which have its harm in series too, and after the right fix.
fn assert_unfixed_by(found: &Ended, kind: &str, edits: &[(Style, &[Defect], &str)]) {
    // The outcomes in series precede the first attempt.
    let present = Pairs { tries: 1, ..narrowed(found, kind) };
    let of_release_89ce7dbb = Pairs { failed: None, ..present.clone() };

    for plan in [present, of_release_89ce7dbb] {
        for (style, defects, harm) in edits {
            shop(*style, defects)
                .replay(plan.clone())
                .expect(3, &[&format!("{harm} even one after the other")]);
        }
        shop(Locks, &[]).replay(plan).expect(0, &["[held] concurrent requests"]);
    }
}

#[test]
fn no_race_is_fixed_by_the_same_harm_in_series() {
    let found = &shop(Locks, &[Duplicates, LosesUpdates, PaysTwice]).run();

    let without_guard: [(_, &[_], _); 2] =
        [(Locks, &[NoGuard], "succeeds twice"), (Locks, &[NoGuard, RefusesLate], "takes effect twice")];
    assert_unfixed_by(found, PAID_TWICE, &without_guard);
    assert_unfixed_by(found, DUPLICATE, &[(NoUniqueName, &[], "the item is duplicated")]);
    assert_unfixed_by(found, LOST_UPDATE, &[(Locks, &[Overwrites], "an update is lost")]);
    assert_unfixed_by(found, RETURNED, &[(Locks, &[Revives], "a deleted item is back")]);
}
