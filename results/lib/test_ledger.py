"""Tests of the ledger, on a small checkout in a temporary folder."""

import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

from . import entries
from .entries import Entry, LedgerError
from .fingerprints import (
    CODE,
    SEEDS,
    SUBJECTS,
    Checkout,
    FingerprintError,
    rust_tokens,
)
from .status import in_readme, readmes, status

DIGESTS = ["raft: campaign --seeds 8 => 01", "raft timelines: swarm => 02", "paxos: campaign => 03"]
SOURCE = 'fn url() -> &\'static str { "http://a" } // A comment.\n'
README = "<!-- ledger: figure/a -->"


class LedgerTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.source = self.root / "sim-io/images/src/lib.rs"
        self.source.parent.mkdir(parents=True)
        self.source.write_text(SOURCE)

        subjects = ["raft", "images"]
        fingerprint = Checkout(self.root, DIGESTS).fingerprint(subjects)
        self.entry = Entry("figure/a", "measure", "abc1234", "a processor", "1 of 2", 3, subjects, fingerprint)

    def status(self, digests=DIGESTS, readme=README, suites=(), **changes):
        entry = replace(self.entry, **changes)
        return status({entry.name: entry}, list(suites), readme, Checkout(self.root, digests))

    def test_another_digest_makes_a_figure_of_the_readme_stale(self):
        self.assertEqual(self.status().stale, {})

        found = self.status(["raft: campaign --seeds 8 => ff", *DIGESTS[1:]])
        self.assertEqual(found.stale_in_readme, [self.entry])
        self.assertIn("stale, after a change in the runs of the Raft:\n  figure/a", found.text())

    def test_the_digests_of_other_subjects_do_not_count(self):
        self.assertEqual(self.status([*DIGESTS[:2], "paxos: campaign => ff"]).stale, {})

    def test_code_counts_and_comments_do_not(self):
        self.source.write_text("//! New.\n/* Also\nnew. */" + SOURCE.replace("A comment", "Another").replace("{ ", "{\n    "))
        self.assertEqual(self.status().stale, {})

        self.source.write_text(SOURCE.replace("//a", "//b"))
        self.assertEqual(list(self.status().stale), ["figure/a"])

    def test_quotes_in_literals_begin_no_string(self):
        self.assertEqual(rust_tokens("""f('"', r#"a"//"#, "\\"//") // " x"""), ["f", "(", "'\"'", ",", 'r#"a"//"#', ",", '"\\"//"', ")"])

    def test_an_entry_without_a_fingerprint_is_stale(self):
        self.assertEqual(list(self.status(fingerprint=None).stale), ["figure/a"])

    def test_a_part_that_no_longer_exists_has_changed(self):
        self.assertEqual(list(self.status(fingerprint={"runs of Zab": "01"}).stale), ["figure/a"])

    def test_a_blind_result_is_never_stale_and_never_replaced(self):
        self.assertEqual(self.status(fingerprint=None, blind=True).stale, {})

        file = self.root / "ledger.jsonl"
        file.touch()
        entries.store(replace(self.entry, blind=True), file)
        self.assertRaises(LedgerError, entries.store, self.entry, file)

    def test_only_the_latest_entry_is_kept(self):
        file = self.root / "ledger.jsonl"
        file.touch()
        latest = replace(self.entry, result="2 of 2")
        entries.store(self.entry, file)
        entries.store(latest, file)
        self.assertEqual(entries.read(file), {"figure/a": latest})

        file.write_text(file.read_text() * 2)
        self.assertRaises(LedgerError, entries.read, file)

    def test_suites_that_never_ran_or_failed_are_listed(self):
        found = self.status(readme="<!-- ledger: suite/a -->", suites=["suite/a", "suite/b"], name="suite/a", result="failed")
        self.assertEqual(found.never_run, ["suite/b"])
        self.assertEqual(found.not_passed, ["suite/a"])

    def test_a_small_run_is_listed_as_that(self):
        suite = {"readme": "<!-- ledger: suite/a -->", "suites": ["suite/a"], "name": "suite/a", "result": "passed"}
        self.assertEqual(self.status(**suite, command="SEEDS='2' .ci/long a").passed_small, ["suite/a"])
        self.assertEqual(self.status(**suite, command=".ci/long a").passed_small, [])

    def test_a_check_of_nothing_is_an_error(self):
        self.assertRaises(LedgerError, self.status, readme="no mark")
        self.assertRaises(LedgerError, self.status, readme="<!-- ledger: figure/b -->")
        self.assertRaises(FingerprintError, self.status, DIGESTS[1:])

        self.source.unlink()
        self.assertRaises(FingerprintError, self.status)

    def test_each_part_exists_in_this_repository(self):
        self.assertEqual(set(Checkout().fingerprint(SUBJECTS)), set(SEEDS | CODE))

    def test_each_entry_names_subjects_that_exist(self):
        for entry in entries.read().values():
            with self.subTest(entry.name):
                self.assertLessEqual(set(entry.subjects), set(SUBJECTS))

    def test_the_ledger_has_only_suites_and_the_figures_of_the_readme(self):
        recorded = entries.read()
        named = in_readme(readmes(), recorded)

        figures = {name for name in recorded if not name.startswith("suite/")}
        self.assertEqual(figures - {entry.name for entry in named}, set())
