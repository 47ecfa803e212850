"""Decides which entries of the ledger need attention."""

import re
import textwrap
from collections import defaultdict
from dataclasses import dataclass

from .entries import Entry, LedgerError
from .fingerprints import ROOT, Checkout

PASSED = "passed"
# Stands before each figure or output of the README.
MARK = re.compile(r"<!-- ledger: (.*?) -->")


@dataclass
class Status:
    never_run: list[str]
    not_passed: list[str]
    passed_small: list[str]
    # The reason for each stale entry.
    stale: dict[str, str]
    stale_in_readme: list[Entry]
    current: int
    blind: int

    def text(self) -> str:
        by_reason = defaultdict(list)
        for name, reason in self.stale.items():
            by_reason[reason].append(name)

        lists = {"never run": self.never_run, "did not pass": self.not_passed, "passed at a small size": self.passed_small}
        lists |= {f"stale, {reason}": names for reason, names in sorted(by_reason.items())}
        lines = [f"{title}:\n{listed(names)}" for title, names in lists.items() if names]
        lines.append(f"{self.current} current, {self.blind} blind, {len(self.stale)} stale, {len(self.never_run)} never run")
        return "\n".join(lines)


def listed(names: list[str]) -> str:
    return textwrap.fill(" ".join(names), 110, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False)


def reason_to_measure(entry: Entry, checkout: Checkout) -> str | None:
    if entry.blind:
        return None
    if not entry.fingerprint:
        return "with no fingerprint"
    changed = checkout.changed_parts(entry.fingerprint)
    return f"after a change in the {changed[0]}" if changed else None


def readmes() -> str:
    """The text of the two pages whose marks count."""
    return "".join((ROOT / page).read_text(encoding="utf-8") for page in ("README.md", "results/README.md"))


def in_readme(readme: str, entries: dict[str, Entry]) -> list[Entry]:
    names = [name for mark in MARK.findall(readme) for name in mark.split()]
    unknown = [name for name in names if name not in entries]
    if unknown:
        raise LedgerError(f"the README names {', '.join(unknown)}, for which the ledger has no entry")
    if not names:
        raise LedgerError("the README names no entry: expected `<!-- ledger: NAME -->` before each figure")
    return [entries[name] for name in names]


def status(entries: dict[str, Entry], suites: list[str], readme: str, checkout: Checkout) -> Status:
    reasons = {name: reason_to_measure(entry, checkout) for name, entry in entries.items()}
    stale = {name: reason for name, reason in reasons.items() if reason}
    blind = sum(entry.blind for entry in entries.values())
    have_run = [entries[name] for name in suites if name in entries]

    return Status(
        never_run=[name for name in suites if name not in entries],
        not_passed=[suite.name for suite in have_run if suite.result != PASSED],
        # A variable before the command sets the size.
        passed_small=[suite.name for suite in have_run if suite.result == PASSED and "=" in suite.command],
        stale=stale,
        stale_in_readme=[entry for entry in in_readme(readme, entries) if entry.name in stale],
        current=len(entries) - len(stale) - blind,
        blind=blind,
    )
