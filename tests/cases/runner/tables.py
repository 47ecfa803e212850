"""Writes the tables of results/findings.md from the manifests, each between `<!-- cases: NAME -->` and `<!-- end -->`."""

import re

from .manifest import ROOT, Case, CaseError

PAGE = ROOT / "results/findings.md"

# The heading of each column, and its key in a manifest.
FINDING = {"symptom and cause": "summary", "known?": "source", "shown by": "native"}
TABLES = {
    "findings": {"symptom and cause": "summary", "promise": "promise"} | FINDING,
    "web-findings": FINDING,
    "web-missed": FINDING,
}


def link(case: Case) -> str:
    return f"[`{case.name}`](../{case.folder.relative_to(ROOT)}/case.toml)"


def table(name: str, cases: list[Case]) -> str:
    columns = TABLES[name]
    rows = [["case", *columns], ["---"] * (len(columns) + 1)]
    for case in cases:
        if case.table == name:
            rows.append([link(case), *(getattr(case, key).replace("\n", " ") for key in columns.values())])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def write(cases: list[Case], *, only_check: bool) -> None:
    region = re.compile(r"(<!-- cases: (\S+) -->\n).*?(<!-- end -->)", re.DOTALL)
    old = PAGE.read_text()
    new = region.sub(lambda found: f"{found[1]}\n{table(found[2], cases)}\n{found[3]}", old)
    if new == old:
        return
    if only_check:
        raise CaseError(f"the tables of {PAGE} are out of date\nhelp: run `tests/cases/run tables`")
    PAGE.write_text(new)
