"""Reads the manifests. README.md explains their keys."""

import tomllib
from dataclasses import dataclass, field, replace
from pathlib import Path

CASES = Path(__file__).resolve().parents[1]
ROOT = CASES.parents[1]


class CaseError(Exception):
    """A case cannot run, or has the wrong result."""


@dataclass(frozen=True)
class Case:
    name: str
    timeline: Path
    # The cluster.
    files: list[str] = field(default_factory=lambda: ["cluster.yaml"])
    faults: str = ""
    set: dict[str, str] = field(default_factory=dict)
    path: list[str] = field(default_factory=list)
    # Its packages.
    debian: str = ""
    sid: str = ""
    conda: str = ""
    pypi: str = ""
    npm: str = ""
    npm_before: str = ""
    old: dict[str, str] = field(default_factory=dict)
    # Its checks.
    symptom: str = ""
    prints: str = ""
    control: dict = field(default_factory=dict)
    still_broken: dict = field(default_factory=dict)
    fixes: dict[str, str] = field(default_factory=dict)
    other_defect: str = ""
    native: str = ""
    sweep: str = ""
    seeds: int = 0
    strikes: int = 0
    # What earlier jobs have found.
    found_in: int = 0
    collections: int = 0
    checks_main: bool = False
    # Its description.
    table: str = ""
    software: str = ""
    source: str = ""
    summary: str = ""
    promise: str = ""

    @property
    def folder(self) -> Path:
        return self.timeline.parent

    @property
    def has_symptom(self) -> bool:
        return bool(self.symptom or self.prints)

    @property
    def is_found(self) -> bool:
        return self.has_symptom and self.table != "missed"

    def changed(self, **keys) -> "Case":
        """Variables are added; all other keys are replaced."""
        return replace(self, **keys | {"set": self.set | keys.get("set", {})})

    def as_control(self) -> "Case":
        return self.changed(name=f"{self.name}-control", **self.control)

    def as_still_broken(self) -> "Case":
        return self.changed(name=f"{self.name}-still-broken", **self.still_broken)


def read(manifest: Path) -> list[Case]:
    keys = tomllib.loads(manifest.read_text())
    further = keys.pop("cases", {})
    first = Case(manifest.parent.name, manifest.with_name("timeline.json"), **keys)
    cases = [first]
    shared = first.changed(table="", seeds=0, strikes=0, found_in=0, collections=0, checks_main=False)
    for name, keys in further.items():
        cases.append(shared.changed(name=f"{first.name}-{name}", timeline=manifest.with_name(f"{name}.json"), **keys))
    for case in cases:
        # These refuse unknown keys.
        case.as_control()
        case.as_still_broken()
    return cases


def read_all() -> list[Case]:
    cases = []
    for manifest in sorted(CASES.glob("*/case.toml")):
        try:
            cases += read(manifest)
        except (TypeError, tomllib.TOMLDecodeError) as error:
            raise CaseError(f"invalid manifest {manifest}: {error}") from error
    return cases
