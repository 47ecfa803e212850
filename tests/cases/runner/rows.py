"""The races that a default campaign shows within some CPU time, from an empty cache."""

import os
import re
from argparse import Namespace
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

from . import stopwatch
from .faultrun import Faultrun
from .manifest import CaseError
from .speed import RACE


def rows(faultrun: Faultrun, options: Namespace) -> dict:
    faultrun.folder.mkdir(parents=True)
    return races_within([str(faultrun.executable), "campaign", *faultrun.flags], faultrun.folder, options.seconds)


def races_within(campaign: list[str], folder: Path, limit_cpu_s: int) -> dict:
    """Each kind of race gets the CPU time at which it is on the screen."""
    with TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        lines = stopwatch.lines_until([*campaign, "--jobs=1", "--hung-after-s=300"], folder, None, limit_cpu_s)

    announcement = next((line for line in lines if line.text.startswith("Testing ")), None)
    if not announcement:
        raise CaseError(f"no seed has begun; see {folder}")

    finds = (evidence for heading, evidence in pairwise(lines) if re.search(RACE, heading.text))
    kinds = {find.text.split(";")[0].strip(): round(find.cpu_s) for find in finds}
    return {
        "wrong_data": {kind: cpu_s for kind, cpu_s in kinds.items() if " gets " not in kind},
        "errors": {kind: cpu_s for kind, cpu_s in kinds.items() if " gets " in kind},
        "start_cpu_s": round(announcement.cpu_s),
        "cpu_s": round(max(line.cpu_s for line in lines)),
    }
