"""Measures the way from an empty cache to a checked fix of a race: the find, `shrink`, a wrong fix, and the right fix."""

import json
import os
from argparse import Namespace
from pathlib import Path
from tempfile import TemporaryDirectory

from . import software
from .faultrun import FAILED, Faultrun
from .manifest import CaseError
from .speed import until_first_race


def loop(faultrun: Faultrun, _options: Namespace) -> dict:
    """It edits the file of the application in place, and restores it afterwards."""
    case = faultrun.case
    source = case.folder / Path(case.fixes["file"].format(**software.install(case)))
    original = source.read_text()
    if original.count(case.fixes["text"]) != 1:
        raise CaseError(f"{source} does not have the text to replace exactly once")

    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        found = until_first_race(faultrun)
        shrunk = faultrun.run("shrink", found["seed"], "--jobs", 1, "--out", "bug.json")
        figures = {"start_cpu_s": found["start_cpu_s"], "find_cpu_s": found["cpu_s"], "shrink_cpu_s": round(shrunk.cpu_s)}
        timeline = json.loads((shrunk.folder / "bug.json").read_text())

        for fix, status in (("wrong", FAILED), ("right", 0)):
            try:
                source.write_text(original.replace(case.fixes["text"], case.fixes[fix]))
                checked = faultrun.run("replay", "--nearby", "--jobs", 1, timeline=timeline)
            finally:
                source.write_text(original)
            if checked.status != status:
                raise CaseError(f"the check of the {fix} fix exits with {checked.status}; see {checked.folder}")
            figures[f"{fix}_cpu_s"] = round(checked.cpu_s)
    return figures
