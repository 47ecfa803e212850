"""Benchmarks of the search, from an empty cache: the time to the first find, and to a fault of each family on each service."""

import os
from argparse import Namespace
from pathlib import Path
from tempfile import TemporaryDirectory

from . import measured, timelines
from .faultrun import Faultrun

# The first search has the first lap of seeds, and the others have drawn seeds.
FIRST_SEEDS = (1, 1002, 2003)


def from_empty_cache(faultrun: Faultrun, first_seed: int, limit_cpu_s: int) -> dict:
    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        timeline, runs, cpu_s = timelines.search(faultrun, limit_cpu_s, first_seed)
    return {"found": bool(timeline), "runs": runs, "cpu_s": round(cpu_s, 1)}


def speed(faultrun: Faultrun, options: Namespace) -> dict:
    """The two executables take turns. Without a baseline, its recorded figures stay."""
    executables = {"searches": faultrun.executable}
    if options.baseline:
        executables["baseline"] = Path(options.baseline).absolute()
    figures: dict[str, list] = {side: [] for side in executables}
    for first_seed in FIRST_SEEDS:
        for side, executable in executables.items():
            faultrun.executable = executable
            figures[side].append(from_empty_cache(faultrun, first_seed, options.seconds))
    return {"baseline": measured.of(faultrun.case, "speed").get("baseline", [])} | figures


def lap(faultrun: Faultrun, _options: Namespace) -> dict:
    """One worker runs the seeds that give each service its turn."""
    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        pilot = faultrun.run("replay", 1, "--plan")
        turn = len(pilot.data["config"]["parameters"]["lasting"]["hosts"]) - 1
        seeds = turn // 2 * 4 + turn % 2 + 1
        first = faultrun.campaign(seeds, "--hung-after-s", 120)
    cells = [count for name, count in first.data["coverage"].items() if name.startswith("faults of service ")]
    times = {"pilot_cpu_s": round(pilot.cpu_s), "cpu_s": round(first.cpu_s)}
    return {"runs": seeds, "cells": f"{sum(map(bool, cells))} of {len(cells)}", **times}
