"""Runs faultrun on a case, and recognises its symptom."""

import json
import os
import re
import shlex
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from . import software
from .manifest import Case, CaseError

FAILED, NOT_A_PASS = 1, 3


def cpu_seconds() -> float:
    """The CPU time of all child processes that have ended."""
    times = os.times()
    return times.children_user + times.children_system


@dataclass
class Outcome:
    """The result of one command."""

    folder: Path
    status: int
    data: dict
    cpu_s: float

    def failures(self) -> list[tuple[int | None, str]]:
        """The seed and the text of each failure."""
        failed = filter(is_of_run, self.data["failures"])
        return [(failure.get("seed"), "{verdict}: {property}: {evidence}".format(**failure)) for failure in failed]

    def shows(self, case: Case) -> bool:
        """Whether a replay has failed with the symptom."""
        texts = [text for _, text in self.failures()]
        files = [*self.folder.glob("export/*/log.txt"), *self.folder.glob("export/history.edn")]
        printed = [file.read_text(errors="replace") for file in files]
        return self.status == FAILED and matches(case.symptom, *texts) and matches(case.prints, *texts, *printed)


def is_of_run(failure: dict) -> bool:
    """Every run of an application repeats the operations that always get 5xx, so those count for no search."""
    return failure["verdict"] not in ("idle", "undecided") and failure["property"] != "server error"


def matches(pattern: str, *texts: str) -> bool:
    return any(re.search(pattern, text, re.DOTALL) for text in texts)


class Faultrun:
    """The executable with the flags of one case. Each command has a numbered folder, which stays until the case runs again."""

    def __init__(self, executable: Path, case: Case):
        self.executable = executable
        self.case = case
        self.flags = software.flags(case)
        self.folder = software.FOLDER / "runs" / case.name
        self.commands = 0
        shutil.rmtree(self.folder, ignore_errors=True)

    def of_control(self) -> "Faultrun":
        return Faultrun(self.executable, self.case.as_control())

    def run(self, command: str, *arguments, timeline: dict | None = None) -> Outcome:
        self.commands += 1
        folder = self.folder / f"{self.commands}-{command}"
        folder.mkdir(parents=True)
        if timeline:
            (folder / "timeline.json").write_text(json.dumps(timeline | {"arguments": self.flags}))
        words = [str(self.executable), command, *(["timeline.json"] if timeline else self.flags), *map(str, arguments)]
        result, log = folder / "result.json", folder / "output.txt"
        before = cpu_seconds()
        with log.open("w") as output:
            print("$", shlex.join(words), file=output, flush=True)
            if "--plan" in words:
                done = subprocess.run(words, cwd=folder, stdout=subprocess.PIPE, stderr=output, check=False)
                result.write_bytes(done.stdout)
            else:
                done = subprocess.run([*words, "--json", result], cwd=folder, stdout=output, stderr=output, check=False)
        if command == "campaign" and "--time" in words and done.returncode == NOT_A_PASS and not result.exists():
            # The time ran out before the first seed.
            return Outcome(folder, NOT_A_PASS, {"runs": 0, "failures": []}, cpu_seconds() - before)
        if done.returncode not in (0, FAILED, NOT_A_PASS) or not result.exists():
            raise CaseError(f"`{command}` exits with {done.returncode}:\n{log.read_text(errors='replace')[-2000:]}")
        return Outcome(folder, done.returncode, json.loads(result.read_text()), cpu_seconds() - before)

    def replay(self, timeline: dict) -> Outcome:
        export = ["--export", "export"] if self.case.prints else []
        return self.run("replay", "--quiet", *export, timeline=timeline)

    def shows(self, timeline: dict) -> bool:
        return self.replay(timeline).shows(self.case)

    def campaign(self, seeds: int | str, *arguments, jobs: int = 1) -> Outcome:
        return self.run("campaign", "--seeds", seeds, "--jobs", jobs, *arguments)
