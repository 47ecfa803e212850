"""Benchmarks of the search, from an empty cache: the time to the first find, and to a fault of each family on each service."""

import os
import re
from argparse import Namespace
from pathlib import Path
from tempfile import TemporaryDirectory

from . import stopwatch, timelines
from .faultrun import Faultrun
from .manifest import CaseError

# The first search has the first lap of seeds, and the others have drawn seeds.
FIRST_SEEDS = (1, 1002, 2003)
# Half of the seeds have rounds, and no case has 30 hosts.
LAST_SEED_OF_LAP = 64
# Release 89ce7dbb prints this line without the requests. It counts all the same.
RACE = r"^found in seed (\d+): .*(concurrent requests|race)"


def from_empty_cache(faultrun: Faultrun, first_seed: int, limit_cpu_s: int) -> dict:
    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        timeline, runs, cpu_s = timelines.search(faultrun, limit_cpu_s, first_seed)
    return {"found": bool(timeline), "runs": runs, "cpu_s": round(cpu_s, 1)}


def speed(faultrun: Faultrun, options: Namespace) -> dict:
    """The two executables take turns."""
    executables = {"searches": faultrun.executable}
    if options.baseline:
        executables["baseline"] = Path(options.baseline).absolute()
    figures: dict[str, list] = {side: [] for side in executables}
    for first_seed in FIRST_SEEDS:
        for side, executable in executables.items():
            faultrun.executable = executable
            figures[side].append(from_empty_cache(faultrun, first_seed, options.seconds))
    return figures


def seed_with_rounds(faultrun: Faultrun, turn: int) -> int:
    """Returns the seed with rounds that comes after `turn` others."""
    for seed in range(1, LAST_SEED_OF_LAP):
        choices = timelines.of_seed(faultrun, seed)["config"]["parameters"]["choices"]
        if choices["strategy"] == "rounds" and choices["turn"] == turn:
            return seed
    raise CaseError("this case has no seeds with rounds")


def lap(faultrun: Faultrun, _options: Namespace) -> dict:
    """One worker runs the seeds that give each service its turn."""
    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        pilot = faultrun.run("replay", 1, "--plan")
        turn = len(pilot.data["config"]["parameters"]["lasting"]["hosts"]) - 1
        seeds = seed_with_rounds(faultrun, turn)
        first = faultrun.campaign(seeds, "--hung-after-s", 120)
    cells = [count for name, count in first.data["coverage"].items() if name.startswith("faults of service ")]
    times = {"pilot_cpu_s": round(pilot.cpu_s), "cpu_s": round(first.cpu_s)}
    return {"runs": seeds, "cells": f"{sum(map(bool, cells))} of {len(cells)}", **times}


def first_race(faultrun: Faultrun, _options: Namespace) -> dict:
    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        return until_first_race(faultrun)


def until_first_race(faultrun: Faultrun) -> dict:
    """The CPU time of a campaign until its first seed begins, and until it names a race."""
    faultrun.folder.mkdir(parents=True)
    words = [str(faultrun.executable), "campaign", *faultrun.flags, "--jobs=1", "--hung-after-s=120", "--seeds=20"]
    lines = stopwatch.lines_until(words, faultrun.folder, RACE)

    found = re.search(RACE, lines[-1].text)
    if not found:
        raise CaseError(f"no race was found; see {faultrun.folder}")
    announcement = next(line for line in lines if line.text.startswith("Testing "))
    return {"start_cpu_s": round(announcement.cpu_s, 1), "seed": int(found[1]), "cpu_s": round(lines[-1].cpu_s)}
