"""Searches for unknown failures, and prints the CPU time at which each one appears."""

from argparse import Namespace

from .faultrun import Faultrun


def hunt(faultrun: Faultrun, options: Namespace) -> dict:
    runs, cpu_s, failed = 0, 0, 0

    # Each campaign ends at its first failure, which gives the time of that failure.
    while (left_s := options.seconds - cpu_s) > 0:
        ended = faultrun.campaign(f"{runs + 1}..1000000", "--fail-fast", "--time", f"{left_s}s")
        runs += ended.data["runs"]
        cpu_s += round(ended.cpu_s)

        for seed, text in ended.failures():
            print(f"{faultrun.case.name}: seed {seed} fails after {cpu_s} CPU s: {text}", flush=True)
            failed += 1
    return {"runs": runs, "cpu_s": cpu_s, "failed": failed}
