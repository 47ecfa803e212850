"""The latest recorded figures of each job on each case."""

import json
import re
from pathlib import Path

from .manifest import CASES, Case

FILE = CASES / "measured.jsonl"


def read() -> dict[tuple[str, str], dict]:
    return {(row["case"], row["job"]): row for row in map(json.loads, FILE.read_text().splitlines())}


def of(case: Case, job: str) -> dict:
    return read().get((case.name, job), {})


def record(case: Case, job: str, commit: str, figures: dict) -> None:
    model = re.search(r"model name\s*: (\S+ \S+)", Path("/proc/cpuinfo").read_text().replace("(R)", ""))
    rows = read()
    rows[case.name, job] = {"case": case.name, "job": job, "commit": commit, "processor": model[1] if model else "unknown", **figures}
    FILE.write_text("".join(json.dumps(rows[key]) + "\n" for key in sorted(rows)))
