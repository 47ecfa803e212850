"""Searches for unknown failures, and notes the CPU time at which each one appears."""

from argparse import Namespace

from . import measured
from .faultrun import Faultrun

# The figures are recorded after each campaign, so a hunt that is stopped loses no more real time than this.
# It must hold the start of the services and several seeds, since the last seed is abandoned.
CAMPAIGN_S = 900
# Enough of a failure to recognise its symptom.
TEXT_LENGTH = 400


def hunt(faultrun: Faultrun, options: Namespace) -> dict:
    """Continues the recorded hunt of the same commit."""
    case = faultrun.case
    figures: dict = {"runs": 0, "cpu_s": 0, "failures": []}
    if options.record and (earlier := measured.of(case, "hunt")).get("commit") == options.record:
        figures = {key: earlier[key] for key in figures}
    while (left_s := options.seconds - figures["cpu_s"]) > 0:
        seeds = f"{figures['runs'] + 1}..1000000"
        ended = faultrun.campaign(seeds, "--fail-fast", "--time", f"{min(left_s, CAMPAIGN_S)}s")
        figures["runs"] += ended.data["runs"]
        figures["cpu_s"] += round(ended.cpu_s)
        for seed, text in ended.failures():
            print(f"{case.name}: seed {seed} fails after {figures['cpu_s']} CPU s: {text}", flush=True)
            figures["failures"].append({"seed": seed, "cpu_s": figures["cpu_s"], "text": text[:TEXT_LENGTH]})
        figures["failed"] = len(figures["failures"])
        if options.record:
            measured.record(case, "hunt", options.record, figures)
    return figures
