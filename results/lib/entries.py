"""The file of the ledger, which has the latest entry of each long suite, and of each figure of the two READMEs."""

import fcntl
import json
import os
import platform
import re
import subprocess
from dataclasses import asdict, dataclass
from pathlib import Path

from .fingerprints import ROOT, Checkout, Fingerprint

FILE = ROOT / "results/ledger.jsonl"


@dataclass
class Entry:
    """One measurement, named `figure/NAME` or `suite/NAME`.

    `subjects` says what the result depends on, and `fingerprint` has checksums of that at `commit`.
    `cpu_s` of a suite includes its build.
    An entry is `blind` if its cases were unknown when the search was designed. That cannot be repeated, so it is never stale.
    """

    name: str
    command: str
    commit: str
    machine: str | None
    result: str
    cpu_s: float | None
    subjects: list[str]
    fingerprint: Fingerprint | None
    blind: bool = False

    def line(self) -> str:
        fields = asdict(self)
        if not self.blind:
            del fields["blind"]
        return json.dumps(fields, ensure_ascii=False) + "\n"


class LedgerError(Exception):
    pass


def read(file: Path = FILE) -> dict[str, Entry]:
    entries = {}
    for number, line in enumerate(file.read_text(encoding="utf-8").splitlines(), 1):
        try:
            entry = Entry(**json.loads(line))
        except (TypeError, ValueError) as error:
            raise LedgerError(f"{file}:{number}: invalid entry: {error}") from error
        if entry.name in entries:
            raise LedgerError(f"{file}:{number}: a second entry for {entry.name}: expected only the latest")
        entries[entry.name] = entry
    return entries


def store(entry: Entry, file: Path = FILE) -> None:
    """Adds the entry, or replaces that of its name."""
    # Several suites can run at once. The folder is locked, because the file is replaced.
    folder = os.open(file.parent, os.O_RDONLY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)
        entries = read(file)
        earlier = entries.get(entry.name)
        if earlier and earlier.blind:
            raise LedgerError(f"{entry.name} is a blind result, which cannot be measured again: give the new figure another name")

        entries[entry.name] = entry
        temporary = file.with_suffix(".tmp")
        temporary.write_text("".join(entries[name].line() for name in sorted(entries)), encoding="utf-8")
        temporary.replace(file)
    finally:
        os.close(folder)


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def commit() -> str:
    has_changes = git("status", "--porcelain", "--", ".", ":!results", ":!*.md")
    return git("rev-parse", "--short", "HEAD") + (" with uncommitted changes" if has_changes else "")


def processor() -> str:
    information = Path("/proc/cpuinfo")
    model = information.exists() and re.search(r"^model name\s*: (\S+ \S+)", information.read_text().replace("(R)", ""), re.MULTILINE)
    return model[1] if model else platform.machine()


def measured(name: str, command: str, result: str, cpu_s: float | None, subjects: list[str]) -> Entry:
    """The entry of a measurement that was just made on this checkout."""
    return Entry(name, command, commit(), processor(), result, cpu_s, subjects, Checkout().fingerprint(subjects))
