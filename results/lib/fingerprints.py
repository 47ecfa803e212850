"""Fingerprints: checksums that change when a result may have changed, and that a comment leaves alone.

A result has subjects, a subject has parts, and a fingerprint has one checksum for each part. Where a run is the same on every
machine, a part is some lines of tests/released/digests.txt, which hold the digests and plans of a few seeds. The runs of real
programs differ between machines. There a part is the code of some files and folders, without the comments of Rust and TOML.
"""

import re
import zlib
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DIGESTS = "tests/released/digests.txt"

Fingerprint = dict[str, str]

# Each part, with the beginnings of its lines in the file of digests.
SEEDS = {
    "runs of the Raft": ("raft: campaign",),
    "plans of the Raft": ("raft timelines:",),
    "runs of Paxos": ("paxos:",),
    "runs of HotStuff": ("hotstuff:",),
    "runs with every fault": ("service: runs",),
    "plans of clusters": ("faultrun:",),
}

# Each part, with its folders and files.
CODE = {
    "code of node processes": ("sim-io/process/src",),
    "code of the HTTP client": ("sim-io/faultrun/src/load/http", "sim-io/faultrun/http/src"),
    "code that judges clusters": (
        "sim-io/faultrun/src/judge",
        "sim-io/faultrun/src/services",
        "sim-io/faultrun/src/load/workload",
        *(f"sim-io/faultrun/common/src/{name}.rs" for name in ("devices", "signals", "status")),
    ),
    "code of test commands": ("sim-io/faultrun/test/src", "sim-io/faultrun/common/src"),
    "code of cluster files": ("sim-io/faultrun/src/file", *(f"sim-io/faultrun/common/src/{name}" for name in ("flags.rs", "programs.rs", "secrets"))),
    "code of images": ("sim-io/images/src",),
    "code of tokio nodes": ("sim-io/tokio/src", "sim-io/tasks/src", "sim-io/process/src/task", "sim-io/process/src/native/fiber"),
    "code of engines": ("sim-io/engines/src",),
    "code of generated calls": ("sim-runtime/calls/src",),
    "code of checkers": ("oracles/histories/src", "oracles/linearizability/src", "oracles/transactions/src"),
    "code of the libraries": ("sim-runtime/src", "sim-runtime/runner/src", "sim-io/world/src", "sim-io/src", "sim-io/diagnosis/src", "sim-io/cli/src"),
    "profiles and dependencies": ("Cargo.toml", "Cargo.lock"),
}

SUBJECTS = {
    "raft": ("runs of the Raft", "plans of the Raft"),
    "paxos": ("runs of Paxos",),
    "hotstuff": ("runs of HotStuff",),
    "simulator": ("runs with every fault",),
    "cluster": ("runs with every fault", "plans of clusters"),
    "judges": ("code that judges clusters",),
    "nodes": ("code of node processes",),
    "http": ("plans of clusters", "code of the HTTP client"),
    "test": ("code of node processes", "code of test commands"),
    "compose": ("code of cluster files",),
    "images": ("code of images",),
    "tokio": ("runs with every fault", "code of tokio nodes"),
    "engine": ("runs with every fault", "code of engines"),
    "calls": ("code of generated calls",),
    "checkers": ("code of checkers",),
    "build": ("code of the libraries", "code of node processes", "profiles and dependencies"),
}

# Only the group is code. Literals are matched whole, because they can contain `//`.
RUST_TOKEN = re.compile(
    r"""
    //[^\n]* | /\*.*?\*/
    | (?P<code> [bc]?r(?P<hashes>\#*)".*?"(?P=hashes) | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])' | \w+ | \S )
    """,
    re.VERBOSE | re.DOTALL,
)


class FingerprintError(Exception):
    """A part has nothing to check, so its checksum could never change."""


def rust_tokens(source: str) -> list[str]:
    return [match["code"] for match in RUST_TOKEN.finditer(source) if match["code"]]


def code_in(file: Path) -> list[str]:
    text = file.read_text(encoding="utf-8", errors="replace")
    if file.suffix == ".rs":
        return rust_tokens(text)
    if file.suffix == ".toml":
        return re.sub(r"(^|\s)#.*", "", text).split()
    return [text]


def checksum(lines: Iterable[str]) -> str:
    text = "\n".join(lines)
    return f"{zlib.crc32(text.encode()):08x}"


class Checkout:
    """The checksums of a checkout. `digests` replaces the lines of its file of digests."""

    def __init__(self, root: Path = ROOT, digests: Iterable[str] | None = None) -> None:
        self.root = root
        self.digests = sorted((root / DIGESTS).read_text().splitlines() if digests is None else digests)
        self.checksums: Fingerprint = {}

    def fingerprint(self, subjects: Iterable[str]) -> Fingerprint:
        return {part: self.checksum(part) for subject in subjects for part in SUBJECTS[subject]}

    def changed_parts(self, recorded: Fingerprint) -> list[str]:
        """A part that was added to a subject later does not count. One that has been removed does."""
        return [part for part, value in recorded.items() if part not in SEEDS | CODE or self.checksum(part) != value]

    def checksum(self, part: str) -> str:
        if part not in self.checksums:
            self.checksums[part] = checksum(self.digests_of(part) if part in SEEDS else self.code_of(part))
        return self.checksums[part]

    def digests_of(self, part: str) -> list[str]:
        lines = [line for line in self.digests if line.startswith(SEEDS[part])]
        if not lines:
            raise FingerprintError(f"there is no digest for the {part}")
        return lines

    def code_of(self, part: str) -> list[str]:
        tokens = []
        for name in CODE[part]:
            path = self.root / name
            files = [file for file in [path, *sorted(path.rglob("*"))] if file.is_file()]
            if not files:
                raise FingerprintError(f"there is no {part} in {name}")
            tokens += [token for file in files for token in code_in(file)]
        return tokens
