//! The independent choices that make up a correct site. The first choice of each axis is the plain one.

use crate::cells::axes;

axes! {
    /// How a visitor gets an account.
    entry: Entry {
        SignUp,
        /// The sign-up leads to the login, which asks for the address.
        SignUpThenLogin "then-login",
        /// The second page of the sign-up asks for the password.
        Steps "sign-up-steps",
        /// All pages lead to a form for the first user, until there is one.
        Wizard "wizard",
        Environment "environment",
        Open "no-login",
    }
    /// A request reads its session at its start, and writes it back at its end.
    sessions: Sessions {
        Rows,
        Cookie "cookie-session",
        Memory "memory-session",
        /// As in PHP, a request locks the file of its session. Only two browsers can race.
        LockedFile "locked-session",
    }
    csrf: Csrf {
        OfSession,
        None "no-token",
        /// Each page shows the secret of a cookie under another mask, as in Django.
        Masked "masked-token",
        /// The token depends on the action of the form, as in Rails.
        OfForm "form-token",
        /// Each form gets a row with a new token, which its request deletes.
        OnceInRows "one-time-token",
        /// The same in a store outside the database.
        OnceOutside "one-time-outside",
        /// The session has one token, which each write replaces.
        Rotating "rotating-token",
    }
    ids: Ids {
        Number,
        /// The highest id plus one, as in SQLite.
        Reused "reused-id",
        Uuid "uuid",
        /// Paths have a slug, which follows the name.
        Slug "slug",
    }
    paths: Paths {
        Plain,
        /// Hidden `_method` fields, and names such as `team[name]`.
        Resources "resources",
        /// `/index.php?page=teams&id=1&do=edit`
        Query "query-paths",
    }
    /// The place of the forms about a team.
    layout: Layout {
        TeamPage,
        /// Each has a page, and no `action`.
        OwnPages "own-pages",
    }
    /// The field of the form that sets one column of a team.
    control: Control {
        Text,
        Number "number",
        Select "select",
        Checkbox "checkbox",
    }
    success: Success {
        Redirect,
        Flash "success-flash",
        Page "success-200",
    }
    refusal: Refusal {
        Status422,
        Page "refusal-200",
        /// The redirect of a success, with a message on the next page.
        Flash "refusal-flash",
        /// A redirect to the form, with a message there.
        Back "refusal-back",
        /// A repeated write does nothing, and gets the answer of a success.
        Silent "get-or-create",
    }
    guard: Guard {
        Lock,
        /// A request that finds the lock taken is refused.
        TryLock "try-lock",
        /// The database refuses a write that has passed the validation.
        Constraints "unique-key",
        /// A write is refused if the row has changed since the request has read it.
        Version "version",
        /// A write is refused if the row has changed since its form was shown.
        VersionInForm "version-in-form",
        /// One statement checks and writes.
        Atomic "atomic",
    }
    delete: Delete {
        Row,
        Time "deleted-at",
        Flag "deleted-flag",
        /// The request sets a status, and a job removes the row.
        Job "deleted-by-job",
    }
    /// A row for each write that differs from what its request has read at first. Two equal requests at once add two.
    history: History {
        None,
        Telling "audit-log",
        Untelling "feed",
    }
    /// Each is read and written without a guard.
    counter: Counter {
        None,
        Writes "write-counter",
        Views "view-counter",
        /// The first use of a form inserts its row.
        Rows "counter-rows",
    }
    /// Each request writes this into the row of its user.
    presence: Presence {
        None,
        Time "last-seen",
        /// A number of seconds, and the path.
        Untelling "online",
    }
    /// Of the list of teams. A write removes the entry.
    cache: Cache {
        None,
        Table "cache-table",
        /// The table has an untelling name, and an edit fills it again.
        Untelling "fragments",
        Memory "memory-cache",
        /// Instead, each team has a column with all its texts, which is rebuilt without a guard.
        Column "search-column",
    }
    /// After each write, a job derives a column of the team, and adds a row for a mail.
    jobs: Jobs {
        None,
        Short "short-job",
        Long "long-job",
        /// A worker polls a table.
        Polled "polled-job",
        /// A timer writes rows, whatever the requests do.
        Periodic "periodic-job",
    }
    /// An edit deletes the labels of its team, and inserts them again.
    labels: Labels {
        None,
        NewIds "child-rows",
        SameKeys "keyed-child-rows",
    }
    limit: Limit {
        None,
        /// Status 429 after 30 writes in a minute.
        Rate "rate-limit",
        /// A comment is refused within two seconds of the last. That time is outside the database.
        Flood "flood-control",
        /// A user has at most three teams.
        Quota "quota",
    }
    /// Of `created_at` and `updated_at`.
    times: Times {
        Micros,
        Seconds "whole-seconds",
    }
    replicas: Replicas {
        One,
        Two "replicas",
    }
}

impl Style {
    /// Whether no correct site can have all its choices.
    fn has_conflict(self) -> bool {
        self.replicas == Replicas::Two && (self.sessions == Sessions::Memory || self.cache == Cache::Memory)
    }
}
