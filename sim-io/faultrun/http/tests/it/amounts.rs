//! Forms that change a balance.

use std::time::Duration;

use sim_io::time::sleep;

use crate::harness::{Campaign, Process, Request, Response};

#[derive(Copy, Clone, PartialEq, Eq)]
enum Bank {
    /// The loser of a race leaves a row that says so.
    Correct,
    PaysInterestTwice,
    /// The loser pays too, and then gets status 503.
    RefusesTooLate,
    /// The loser takes the bonus of the winner back.
    PaysNothing,
    /// Its form may be repeated, and writes a balance that it has read earlier.
    LosesPayments,
}

async fn serve(process: &Process, request: &Request, bank: Bank) -> Response {
    let db = process.database();
    let number = |column: &str| db.find("users", &[]).unwrap()[column].parse::<u32>().unwrap();
    if request.route()[..] != ["POST", "bonus"] {
        return Response::html(200, "<form method=post action=/bonus><button>Go</button></form>");
    }
    if number("has_bonus") == 1 {
        return Response::empty(409);
    }

    let earlier = number("balance");
    sleep(Duration::from_millis(10)).await;
    let is_loser = number("has_bonus") == 1;
    if matches!(bank, Bank::Correct | Bank::LosesPayments) {
        db.insert("grants", &[("status", if is_loser { "rejected" } else { "paid" })]);
    }

    let balance = match bank {
        Bank::Correct if is_loser => return Response::empty(409),
        Bank::PaysNothing if is_loser => earlier,
        Bank::LosesPayments => earlier + 10,
        _ => number("balance") * 11 / 10,
    };
    let has_bonus = if bank == Bank::LosesPayments { "0" } else { "1" };
    db.update("users", &[], &[("balance", &balance.to_string()), ("has_bonus", has_bonus)]);
    if is_loser && bank == Bank::RefusesTooLate { Response::empty(503) } else { Response::redirect("/") }
}

fn campaign(bank: Bank) -> Campaign {
    let open_account =
        |process: &Process| _ = process.database().insert("users", &[("balance", "100"), ("has_bonus", "0")]);
    let handler = async move |process: &Process, request: &Request| serve(process, request, bank).await;
    Campaign::of_async(handler).at_boot(open_account).database().seeds(0).pairs(3)
}

#[test]
fn a_second_payment_fails_whatever_its_size_and_its_answer() {
    for bank in [Bank::PaysInterestTwice, Bank::RefusesTooLate] {
        campaign(bank).run().expect(1, &["an action takes effect twice"]);
    }
}

#[test]
fn a_missing_payment_is_no_pass() {
    for bank in [Bank::PaysNothing, Bank::LosesPayments] {
        campaign(bank).run().expect(3, &["`balance` changes less often"]);
    }
}

#[test]
fn a_row_that_records_a_refusal_is_no_duplicate() {
    campaign(Bank::Correct).seeds(1).run().expect(0, &["concurrent requests: 1 held"]);
}
