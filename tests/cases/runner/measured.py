"""The latest recorded figures of each job on each case. They are entries of the ledger."""

import sys
from functools import cache

from .manifest import ROOT, Case

sys.path.append(str(ROOT / "results"))
from lib import entries

SUBJECTS = ["cluster", "judges", "nodes", "http"]

# A table asks for hundreds of entries.
recorded = cache(entries.read)


def of(case: Case, job: str) -> dict:
    entry = recorded().get(f"case/{case.name}/{job}")
    if not entry:
        return {}
    cost = {} if entry.cpu_s is None else {"cpu_s": entry.cpu_s}
    return {"commit": entry.commit, "processor": entry.machine} | cost | entry.result


def record(case: Case, job: str, commit: str, figures: dict) -> None:
    result = {key: value for key, value in figures.items() if key != "cpu_s"}
    entry = entries.measured(f"case/{case.name}/{job}", f"tests/cases/run {job} {case.name}", result, figures.get("cpu_s"), SUBJECTS)

    # The executable can be a build of another commit, or lack uncommitted changes. Its fingerprint is then unknown.
    if entries.git("rev-parse", "--short", commit) != entry.commit:
        entry.fingerprint = None
    entry.commit = commit
    entries.store(entry)
    recorded.cache_clear()
