"""Finds a timeline with the symptom of a case, and stores it."""

import json
from collections.abc import Iterator
from pathlib import Path

from . import software
from .faultrun import Faultrun, matches
from .manifest import ROOT, CaseError

# `--nearby` has five sizes of shifts, and runs all its timelines even after a failure. So a small number comes first.
NEARBY = (5, 30)


def read(file: Path) -> dict:
    """Leaves out the digests, checksums and paths that hold on one machine only."""
    timeline = json.loads(file.read_text()) | {"expected": None}
    return {key: value for key, value in timeline.items() if key not in ("inputs", "files_read", "processor")}


def store(faultrun: Faultrun, timeline: dict) -> None:
    """Writes a file that `faultrun replay` accepts in the root of the repository, with one line for each key."""
    flags = [flag.replace(str(software.FOLDER), software.DEFAULT_FOLDER).replace(f"={ROOT}/", "=") for flag in faultrun.flags]
    lines = [f'  "{key}": {json.dumps(value)}' for key, value in (timeline | {"arguments": flags}).items()]
    faultrun.case.timeline.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def of_seed(faultrun: Faultrun, seed: int) -> dict:
    return read(faultrun.run("replay", seed, "--plan").folder / "result.json")


def search(faultrun: Faultrun, limit_cpu_s: int, first_seed: int = 1) -> tuple[dict | None, int, float]:
    """Returns the first timeline with the symptom, the number of runs, and their CPU seconds."""
    case = faultrun.case
    if case.sweep:
        swept = faultrun.run("sweep", 1, *case.sweep.split(), "--jobs", 1, "--time", f"{limit_cpu_s}s")
        failing = map(read, sorted(swept.folder.glob("swept/*.json")))
        return next(filter(faultrun.shows, failing), None), swept.data["total"]["tried"], swept.cpu_s
    runs, cpu_s = 0, 0.0
    # A campaign also ends at a failure with another symptom, and early on a busy machine, since `--time` is real time.
    while (left_s := int(limit_cpu_s - cpu_s)) > 0:
        ended = faultrun.campaign(f"{first_seed + runs}..{first_seed + runs + 100_000}", "--fail-fast", "--time", f"{left_s}s")
        runs += ended.data["runs"]
        cpu_s += ended.cpu_s
        for seed, text in ended.failures():
            if matches(case.symptom, text):
                timeline = of_seed(faultrun, seed)
                if matches(case.prints, text) or faultrun.shows(timeline):
                    return timeline, seed - first_seed + 1, cpu_s
    return None, runs, cpu_s


def failing_nearby(faultrun: Faultrun, timeline: dict, limit_cpu_s: int) -> Iterator[dict]:
    for count in NEARBY:
        tried = faultrun.run("replay", "--quiet", "--nearby", count, "--jobs", 1, timeline=timeline)
        if file := tried.data["nearby"]["file"]:
            yield read(tried.folder / file)
        if tried.cpu_s * NEARBY[-1] / count > limit_cpu_s:
            return


def candidates(faultrun: Faultrun, limit_cpu_s: int) -> Iterator[tuple[str, dict]]:
    """Timelines that may have the symptom, each with its origin. The cheapest comes first."""
    case = faultrun.case
    stored = read(case.timeline) if case.timeline.exists() else None
    if stored:
        yield "stored", stored
    if not limit_cpu_s:
        return
    if case.found_in and not case.sweep:
        yield "recorded seed", of_seed(faultrun, case.found_in)
    if stored:
        yield from (("nearby", timeline) for timeline in failing_nearby(faultrun, stored, limit_cpu_s))
    if found := search(faultrun, limit_cpu_s)[0]:
        yield "searched", found


def find(faultrun: Faultrun, limit_cpu_s: int) -> tuple[str, dict]:
    for origin, timeline in candidates(faultrun, limit_cpu_s):
        if faultrun.shows(timeline):
            return origin, timeline
    raise CaseError(f"no run fails with the symptom; see {faultrun.folder}")
