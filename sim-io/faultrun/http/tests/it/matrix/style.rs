//! The independent choices that make up a correct API. The first choice of each axis is the plain one.
//!
//! A choice that the Python server also has bears the same name there.

use crate::cells::axes;

axes! {
    /// The request that creates a note.
    create: Create {
        Post,
        /// `PUT /notes/{id}`
        PutWithId "client-id",
        /// `POST /notes/{name}`
        PostWithName "name-in-path",
        /// The body and the answer are lists of notes.
        Batch "batch",
    }
    /// The answer to a create.
    created: Created {
        Note201,
        Note200 "created-200",
        Note202 "created-202",
        Id "id-only",
        Location "location-id",
        Redirect "see-other",
        /// Status 202, without the id of the note.
        Job "job-202",
    }
    update: Update {
        Patch,
        Put "whole-put",
        MergePatch "merge-patch",
        JsonPatch "json-patch",
        None "no-update",
    }
    /// The answer to an update.
    updated: Updated {
        Note,
        Empty "silent-update",
        Accepted "update-202",
        Count "update-count",
    }
    delete: Delete {
        Empty,
        Note "delete-200",
        Accepted "delete-202",
        None "no-delete",
    }
    /// What an update and a delete must send.
    guard: Guard {
        None,
        IfMatch "if-match",
    }
    /// The answer to the read of a deleted note.
    absence: Absence {
        NotFound,
        Gone "gone-410",
        Null "null-200",
        Flag "soft-delete",
    }
    ids: Ids {
        Number,
        Uuid "uuid",
        WithSlash "slash-id",
        WithSpace "space-id",
        /// One more than the highest id that exists, as in SQLite.
        Reused "reused-id",
    }
    id_name: IdName {
        Id,
        Underscore "underscore-id",
        Qualified "note-id",
    }
    path: Path {
        Plural,
        /// `/notes` goes with `/note/{id}`.
        Singular "singular",
        /// The document has `/api/v1` under `servers`.
        Prefixed "base-path",
        /// `/notes` redirects to `/notes/`.
        Slash "trailing-slash",
    }
    parent: Parent {
        None,
        /// `/books/{book}/notes`, where books can only be listed.
        Existing "existing-parent",
        /// The same path, but there is no book at first.
        Created "created-parent",
        /// `/{username}/notes`
        Account "own-name",
        /// `author_id` must be in the list of users.
        Field "foreign-key",
        /// The list also needs that user as its filter.
        Filter "default-parent",
    }
    /// The media type of writes.
    media: Media {
        Json,
        Vendor "vendor-json",
        Form "form",
        /// The document offers JSON and a form, but only the form works.
        Second "second-media-type",
    }
    envelope: Envelope {
        None,
        Data "envelope",
        Result "result",
        JsonApi "json-api",
        /// The id is only in a link.
        Hal "self-link",
        /// A read gives a list with one note or none.
        Array "array-read",
    }
    views: Views {
        Both,
        List "list-only",
        Read "read-only",
        /// The list has only ids and titles.
        Summary "summary-list",
    }
    list: List {
        Array,
        Counted "list-envelope",
        Map "map-list",
        Lines "json-lines",
        /// Notes appear under `overdue` too when they are old.
        Sections "second-mention",
        /// It has only the ten newest notes.
        Capped "capped",
        Page "page",
        PageFromZero "page-zero",
        Offset "offset",
        Cursor "cursor",
        EndCursor "end-cursor",
        LinkHeader "link",
        Partial "partial-206",
        NextUrl "next-url",
        /// The link names a proxy that the cluster lacks.
        ForeignUrl "https-next",
        Hal "hal",
        OData "odata",
    }
    order: Order {
        Oldest,
        Newest "newest-first",
        Title "sorted-by-title",
    }
    delay: Delay {
        None,
        /// Each request waits before and after its work.
        Slow "slow",
        CachedRead "cached-read",
        CachedList "cached-list",
        /// A note appears half a second after its create.
        Queue "queued",
        /// New notes appear every three seconds.
        Worker "worker",
        /// A note disappears half a second after its delete.
        LateDelete "slow-delete",
    }
    limit: Limit {
        None,
        Quota "quota",
        Rate429 "limit-429",
        Rate403 "limit-403",
        /// A note expires after 15 minutes.
        Lifetime "lifetime",
        /// Every 15 minutes, a job removes the notes that are a minute old.
        Cleanup "cleanup",
    }
    login: Login {
        None,
        SignUp "sign-up",
        Email "email-login",
        /// A token gets status 400 after three seconds.
        Expiring "token-400",
        Prefix "token-prefix",
        Cookie "cookie-login",
        Basic "basic-login",
        /// The only account is in the environment.
        Admin "admin-account",
    }
    transfer: Transfer {
        Length,
        Gzip "forced-gzip",
        Deflate "forced-deflate",
        Chunked "chunked",
        UntilClose "until-close",
        ByteOrderMark "byte-order-mark",
    }
    /// How the values of a note come back.
    values: Values {
        Same,
        Capitals "capitals",
        Markup "markup",
        Renamed "renamed",
        TextPrice "text-price",
        NoCity "no-city",
        Counters "counters",
        AgeingPrice "ageing-price",
    }
    /// A further required field, which takes few values.
    rule: Rule {
        None,
        Pattern "pattern",
        Fraction "fraction",
        Pair "pair",
        Address "ipv4",
        /// Only the error message has the bound.
        Undocumented "undocumented",
        /// `color` is too short for `#336699`.
        MisleadingName "misleading-name",
        /// Only a note that exists at the start shows a valid value.
        Listed "listed-example",
    }
    replicas: Replicas {
        One,
        Two "replicas",
    }
}

impl Style {
    /// Whether no correct API can have all its choices.
    fn has_conflict(self) -> bool {
        let needs_list = self.list != List::Array
            || self.order != Order::Oldest
            || self.delay == Delay::CachedList
            || self.created == Created::Job
            || self.rule == Rule::Listed
            || self.parent == Parent::Filter;
        let needs_read = self.absence != Absence::NotFound
            || self.delay == Delay::CachedRead
            || self.envelope == Envelope::Array
            || self.created == Created::Redirect
            || self.guard == Guard::IfMatch;
        let needs_json =
            self.create == Create::Batch || self.envelope == Envelope::JsonApi || self.rule == Rule::Pair;
        let needs_update = self.updated != Updated::Note || self.create == Create::PutWithId;
        let remembers_deleted =
            matches!(self.absence, Absence::Gone | Absence::Flag) || self.delay == Delay::LateDelete;
        let has_cache = matches!(self.delay, Delay::CachedRead | Delay::CachedList);

        let conflicts = [
            needs_list && !self.has_list(),
            needs_read && !self.has_read(),
            needs_json && self.takes_forms(),
            needs_update && !self.has_update(),
            remembers_deleted && !self.has_delete(),
            // One id would stand for two notes at once.
            self.ids == Ids::Reused && (remembers_deleted || has_cache),
            self.ids != Ids::Number && self.has_client_ids(),
            self.create == Create::Batch && matches!(self.created, Created::Location | Created::Redirect),
            self.envelope == Envelope::JsonApi && self.update == Update::JsonPatch,
            // The redirect would lead to status 404.
            self.created == Created::Redirect && self.has_queue(),
            // A new book has no note.
            self.rule == Rule::Listed && self.parent == Parent::Created,
        ];
        conflicts.contains(&true)
    }

    /// The style of an old version that a new one may replace with this style. Its requests are the same.
    pub(super) fn before_restyling(self) -> Self {
        let Self { list, order, transfer, values, .. } = Self::default();
        Self {
            list: if self.list == List::Lines { self.list } else { list },
            values: if self.values == Values::AgeingPrice { self.values } else { values },
            envelope: if self.envelope == Envelope::Data { Envelope::None } else { self.envelope },
            order,
            transfer,
            ..self
        }
    }

    pub(super) fn has_read(self) -> bool {
        self.views != Views::List
    }

    pub(super) fn has_list(self) -> bool {
        self.views != Views::Read
    }

    pub(super) fn has_update(self) -> bool {
        self.update != Update::None
    }

    pub(super) fn has_delete(self) -> bool {
        self.delete != Delete::None
    }

    pub(super) fn has_client_ids(self) -> bool {
        matches!(self.create, Create::PutWithId | Create::PostWithName)
    }

    /// Whether one request both creates and updates.
    pub(super) fn has_upsert(self) -> bool {
        self.create == Create::PutWithId && self.update == Update::Put
    }

    pub(super) fn promises_creates(self) -> bool {
        !matches!(self.created, Created::Note202 | Created::Job | Created::Redirect)
    }

    pub(super) fn has_queue(self) -> bool {
        matches!(self.delay, Delay::Queue | Delay::Worker)
    }

    pub(super) fn has_login(self) -> bool {
        self.login != Login::None || self.parent == Parent::Account
    }

    pub(super) fn has_author(self) -> bool {
        matches!(self.parent, Parent::Field | Parent::Filter)
    }

    pub(super) fn takes_forms(self) -> bool {
        matches!(self.media, Media::Form | Media::Second)
    }

    pub(super) fn base(self) -> &'static str {
        if self.path == Path::Prefixed { "/api/v1" } else { "" }
    }

    /// The segment that precedes the id of a note.
    pub(super) fn item_segment(self) -> &'static str {
        if self.path == Path::Singular { "note" } else { "notes" }
    }

    pub(super) fn id_member(self) -> &'static str {
        match self.id_name {
            IdName::Id if self.create == Create::PostWithName => "name",
            IdName::Id => "id",
            IdName::Underscore => "_id",
            IdName::Qualified => "noteId",
        }
    }

    /// The query parameter for further pages, if the document has one.
    pub(super) fn page_parameter(self) -> Option<&'static str> {
        match self.list {
            List::Page | List::PageFromZero => Some("page"),
            List::Offset => Some("skip"),
            List::Cursor => Some("cursor"),
            List::EndCursor => Some("after"),
            _ => None,
        }
    }
}
