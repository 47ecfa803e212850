//! Decides which statements of two requests conflict, and which have no part in their race.
//!
//! Two statements conflict if they are of different requests, name the same table, and one of them changes it. Rows are not compared.

/// A lost update has four.
const MANY_CONFLICTS: usize = 12;
/// Shorter words, such as `false` and small numbers, are in many statements.
const SHORTEST_VALUE: usize = 6;

/// A statement, or several that were sent together.
pub(super) struct Statement<'a> {
    /// 0 for the first request, and 1 for the second.
    pub(super) side: usize,
    /// In lower case.
    pub(super) sql: &'a str,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Relevance {
    Conflicts,
    /// It writes, takes a lock, or begins or ends a transaction that matters.
    Context,
    Unrelated,
}

/// Rates each of the `statements`, which are in the order of the run. For each request, `needs_last_reads` says whether a read after
/// its last write can have done harm. Usually such a read only fills the answer.
///
/// If many statements conflict, only the tables count that are given a value from the `bodies` of the requests. The others usually
/// hold permissions, times and history.
pub(super) fn rate(
    statements: &[Statement<'_>],
    needs_last_reads: [bool; 2],
    bodies: &str,
) -> Vec<Relevance> {
    let of_all = rate_tables(statements, needs_last_reads, &|_| true);
    if of_all.iter().filter(|rating| **rating == Relevance::Conflicts).count() <= MANY_CONFLICTS {
        return of_all;
    }

    let values = Vec::from_iter(values_of(bodies));
    let storing = statements.iter().filter(|it| words_of(it.sql).any(|word| values.contains(&word)));
    let tables = Vec::from_iter(storing.flat_map(|statement| changed_tables(statement.sql)));

    let of_item = rate_tables(statements, needs_last_reads, &|table| tables.contains(table));
    if of_item.contains(&Relevance::Conflicts) { of_item } else { of_all }
}

/// The words of JSON or of a form that are no names of fields.
fn values_of(body: &str) -> impl Iterator<Item = &str> {
    let fields = body.split([',', '&', '\n']).filter_map(|field| field.rsplit([':', '=']).next());
    fields.flat_map(words_of).filter(|word| word.len() >= SHORTEST_VALUE)
}

fn rate_tables(
    statements: &[Statement<'_>],
    needs_last_reads: [bool; 2],
    counts: &dyn Fn(&String) -> bool,
) -> Vec<Relevance> {
    let mut changed = Vec::from_iter(statements.iter().map(|statement| changed_tables(statement.sql)));
    changed.iter_mut().for_each(|tables| tables.retain(counts));
    let places_of = |side: usize| (0..statements.len()).filter(move |at| statements[*at].side == side);

    let last_writes = [0, 1].map(|side| places_of(side).rfind(|at| !changed[*at].is_empty()));
    let only_fills_answer = |at: usize| {
        let side = statements[at].side;
        !needs_last_reads[side] && last_writes[side].is_some_and(|write| write < at)
    };
    let affects = |write: usize, other: usize| {
        let is_named = |table: &String| words_of(statements[other].sql).any(|word| word == table);
        !only_fills_answer(other) && changed[write].iter().any(is_named)
    };

    let relevance = |(at, statement): (usize, &Statement<'_>)| {
        if places_of(1 - statement.side).any(|other| affects(at, other) || affects(other, at)) {
            Relevance::Conflicts
        } else if !changed[at].is_empty() || takes_lock(statement.sql) {
            Relevance::Context
        } else {
            Relevance::Unrelated
        }
    };
    let mut ratings = Vec::from_iter(statements.iter().enumerate().map(relevance));

    for side in 0..2 {
        keep_bounds(statements, &Vec::from_iter(places_of(side)), &mut ratings);
    }
    ratings
}

/// Keeps the beginning and the end of each transaction at these `places` that has a statement which is kept.
fn keep_bounds(statements: &[Statement<'_>], places: &[usize], ratings: &mut [Relevance]) {
    let begins_with = |at: usize, words: [&str; 2]| {
        let mut firsts = statements[at].sql.split(';').filter_map(|part| words_of(part).next());
        firsts.any(|first| words.contains(&first))
    };
    let is_end = |at: &usize| begins_with(*at, ["commit", "rollback"]);

    for transaction in places.split_inclusive(is_end) {
        let matters = transaction.iter().any(|at| ratings[*at] != Relevance::Unrelated);
        for at in transaction.iter().filter(|at| is_end(at) || begins_with(**at, ["begin", "start"])) {
            if matters && ratings[*at] == Relevance::Unrelated {
                ratings[*at] = Relevance::Context;
            }
        }
    }
}

fn takes_lock(sql: &str) -> bool {
    let words = Vec::from_iter(words_of(sql));
    let locks_rows = words.windows(2).any(|two| matches!(two, ["for" | "key", "update" | "share"]));
    locks_rows || words.iter().any(|word| word.split('_').any(|part| part == "lock"))
}

fn words_of(sql: &str) -> impl Iterator<Item = &str> {
    sql.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

/// The tables that `sql` changes.
fn changed_tables(sql: &str) -> Vec<String> {
    let words = Vec::from_iter(words_of(sql).filter(|word| !["public", "only"].contains(word)));
    let table = |at: usize| match words[at..] {
        ["insert", "into", table, ..] | ["delete", "from", table, ..] => Some(table),
        // `for update` locks, and `do update set` belongs to an insert.
        ["update", table, ..] if at == 0 || !["for", "do", "key"].contains(&words[at - 1]) => Some(table),
        _ => None,
    };
    (0..words.len()).filter_map(table).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_writes_change_tables() {
        for (sql, tables) in [
            ("begin; update public.\"team\" set name = 1", &["team"][..]),
            (
                "with gone as (delete from a) insert into b values (1) on conflict do update set c = 1",
                &["a", "b"],
            ),
            ("select * from a for update nowait", &[]),
            ("update", &[]),
        ] {
            assert_eq!(changed_tables(sql), tables, "{sql}");
        }
    }

    #[test]
    fn of_many_conflicts_those_of_the_item_stay() {
        let request = [
            &["select * from books", "update books set summary = 'frq17west'"][..],
            &["update times set summary = 1"; 5],
        ]
        .concat();
        let both = Vec::from_iter(request.iter().flat_map(|sql| [0, 1].map(|side| Statement { side, sql })));

        for (body, conflicts) in [(r#"{"summary":"frq17west"}"#, 4), ("summary=frq17west&a=1", 4), ("", 14)] {
            let ratings = rate(&both, [false; 2], body);
            assert_eq!(ratings.iter().filter(|it| **it == Relevance::Conflicts).count(), conflicts, "{body}");
        }
    }

    #[test]
    fn a_lost_update_keeps_its_reads_and_writes_but_not_its_login_or_its_answer() {
        use Relevance::{Conflicts, Context, Unrelated};
        let request = [
            ("begin", Context),
            ("select is_locked from users", Unrelated),
            ("select 1 from shelves for update", Context),
            ("select * from books", Conflicts),
            ("update books set title = 'a'", Conflicts),
            ("commit", Context),
            ("begin", Unrelated),
            ("select * from books", Unrelated),
            ("rollback", Unrelated),
        ];
        let both =
            Vec::from_iter(request.iter().flat_map(|(sql, _)| [0, 1].map(|side| Statement { side, sql })));
        assert_eq!(rate(&both, [false; 2], ""), Vec::from_iter(request.iter().flat_map(|(_, it)| [*it; 2])));

        // The last read of a request that has failed may have missed its row.
        assert_eq!(rate(&both, [true, false], "")[14..], [Conflicts, Unrelated, Context, Unrelated]);
    }
}
