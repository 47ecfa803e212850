"""Writes the tables of the results, each between `<!-- cases: NAME -->` and `<!-- end -->`."""

import re
from collections import defaultdict
from itertools import groupby

from . import measured
from .faultrun import matches
from .manifest import ROOT, Case, CaseError

PAGES = [ROOT / "results" / f"{name}.md" for name in ("known_bugs", "findings", "surveys", "web_data", "request_races", "fixes")]

# Drawn by lot from the cases of the benchmark `speed`, before the focused seeds were designed.
SET_ASIDE = ("bull-reconnect", "celery-reconnect", "etcd3-election", "nats-2.9")

# A column has a heading, and a format for the keys of a manifest and the figures of a job.
BUG = {"software": "{software}", "source": "{source}", "symptom": "{summary}"}
FOUND = BUG | {"found within seeds": "{runs}", "CPU s": "{cpu_s}", "control": "{control}"}
SEEDS = {"software": "{software}", "language": "{language}", "seeds": "{runs}", "failing": "{failed}"}
SWEEP = {"strikes": "{strikes}", "of": "{possible}", "failing strikes": "{strikes_failed}", "their CPU s": "{strikes_cpu_s}"}
CHECKED = {"is it checked?": "{main}", "checked collections": "{checked}", "exit status": "{status}"}
FINDING = {"symptom and cause": "{summary}", "known?": "{source}", "shown by": "{native}"}

# The job and the columns of each table. A table with the name of a job also has the cases whose own table lacks that job's figures.
TABLES = {
    "servers": ("search", FOUND),
    "applications": ("search", FOUND),
    "upgrades": ("search", FOUND),
    "unread-causes": ("search", FOUND),
    "stacks": ("search", {"software": "{software}", "what was broken": "{summary}", "found in seed": "{runs}", "CPU s": "{cpu_s}"}),
    "missed": ("search", BUG | {"runs": "{runs}", "likely reason": "{remark}"}),
    "findings": ("", {"symptom and cause": "{summary}", "promise": "{promise}"} | FINDING),
    "web-findings": ("", FINDING),
    "web-missed": ("", FINDING),
    "clocks": ("hunt", {"software": "{software}", "seeds": "{runs}", "failing": "{failed}", "CPU s": "{cpu_s}"}),
    "survey": ("survey", SEEDS | {"CPU s": "{cpu_s}"} | SWEEP),
    "web": ("survey", SEEDS | {"CPU s": "{cpu_s}", "database; our lines": "{remark}"}),
    "documents": ("data", {"software": "{software}", "settings": "{remark}", "main collection": "`{summary}`"} | CHECKED),
    "main-items": ("data", {"software": "{software}", "settings": "{remark}", "main item": "`{summary}`"} | CHECKED | {"its checked changes": "{changes}"}),
    "frameworks": ("data", {"software": "{software}", "checked collections": "{checked}", "exit status": "{status}"}),
    "twice": ("twice", SEEDS | {"CPU s a seed": "{seed_cpu_s}"}),
}


def link(case: Case) -> str:
    return f"[`{case.name}`](../{case.folder.relative_to(ROOT)}/case.toml)"


def machines(processors: set[str]) -> str:
    """The line below a table. The commits of its figures are only in the ledger."""
    return f"\nMachine: {', '.join(sorted(processors))}.\n"


def control_in_words(case: Case) -> str:
    figures = measured.of(case, "control")
    if not figures:
        return case.control.get("software", "")
    words = f"{case.control['software']}: 0 of {figures['runs']}"
    if figures.get("failed"):
        words += f", and {figures['failed']} with another defect"
    return words


def first_finding(hunts: list[Case], cases: list[Case]) -> str:
    """The CPU time to the first failure that has the symptom of a finding in the same folder."""
    findings = [case for case in cases if case.folder == hunts[0].folder and case.table == "web-findings"]
    earlier_s = 0
    for figures in (measured.of(hunt, "hunt") for hunt in hunts):
        for failure in figures.get("failures", []):
            if any(matches(case.symptom, failure["text"]) for case in findings):
                return str(earlier_s + failure["cpu_s"])
        earlier_s += figures.get("cpu_s", 0)
    return "none"


def hunt_table(cases: list[Case]) -> str:
    """Each application has a hunt without an upgrade, and then one with."""
    headings = ["application", "CPU s to a finding", "seeds", "CPU s", "upgraded", "seeds, upgraded", "CPU s, upgraded"]
    text = f"| {' | '.join(headings)} |\n|{' --- |' * len(headings)}\n"
    processors = set()
    for _, group in groupby((case for case in cases if case.table == "hunt"), key=lambda case: case.folder):
        plain, upgraded = hunts = list(group)
        figures = [measured.of(case, "hunt") for case in hunts]
        processors |= {it["processor"] for it in figures if it}
        before, after = ("{runs} | {cpu_s}".format(**it) if it else "0 | 0" for it in figures)
        text += f"| {plain.software} | {first_finding(hunts, cases)} | {before} | {upgraded.summary} | {after} |\n"
    return text + machines(processors)


def speed_table(cases: list[Case]) -> str:
    """A search that has found nothing is shown as "over" the time that it had."""
    text = "| case | CPU s of the three searches |\n| --- | --- |\n"
    processors = set()
    for case in sorted(cases, key=lambda case: case.name in SET_ASIDE):
        if figures := measured.of(case, "speed"):
            name = f"`{case.name}`{' (set aside)' * (case.name in SET_ASIDE)}"
            times = ", ".join(f"{'' if it['found'] else 'over '}{it['cpu_s']:.0f}" for it in figures["searches"])
            text += f"| {name} | {times} |\n"
            processors.add(figures["processor"])
    return text + machines(processors)


def races_table(cases: list[Case]) -> str:
    text = "| application | kinds with wrong data | kinds with only 5xx | seeds | CPU s |\n| --- | --- | --- | --- | --- |\n"
    processors = set()
    for case in cases:
        if figures := measured.of(case, "races"):
            wrong, errors = (
                "<br>".join(f"`{kind}` ({seed})" for kind, seed in figures[key].items()) or "none" for key in ("wrong_data", "errors")
            )
            text += f"| {case.software} | {wrong} | {errors} | {figures['seeds']} | {figures['cpu_s']} |\n"
            processors.add(figures["processor"])
    return text + machines(processors)


def fixes_table(cases: list[Case]) -> str:
    columns = {
        "source": "{source}",
        "recorded with": "{software}",
        "other broken release": "{broken}",
        "its exit status": "{broken_status}, in the {failed_in}",
        "fixed release": "{fixed}",
        "exit status": "{fixed_status}",
        "runs that reached the place of the failure": "{reached} of {runs}",
        "CPU s of the check": "{cpu_s}",
        "CPU s of one replay": "{replay_cpu_s}",
    }
    text = f"| case | {' | '.join(columns)} |\n|{' --- |' * (len(columns) + 1)}\n"
    processors = set()
    for case in cases:
        if figures := measured.of(case, "fix"):
            processors.add(figures["processor"])
            cells = (cell.format_map(vars(case) | figures) for cell in columns.values())
            text += f"| {link(case)} | {' | '.join(cells)} |\n"
    return text + machines(processors)


def table(name: str, cases: list[Case]) -> str:
    if name == "fixes":
        return fixes_table(cases)
    if name == "races":
        return races_table(cases)
    if name == "speed":
        return speed_table(cases)
    if name == "hunt":
        return hunt_table(cases)
    job, columns = TABLES[name]
    of_this_job = {other for other, (its_job, _) in TABLES.items() if its_job == job}
    listed = [case for case in cases if case.table == name or (measured.of(case, name) and case.table not in of_this_job)]
    processors = {figures["processor"] for case in listed if (figures := measured.of(case, job))}
    if len(processors) > 1:
        columns = columns | {"machine": "{processor}"}
    rows = [["case", *columns], ["---"] * (len(columns) + 1)]
    for case in listed:
        values = defaultdict(str, vars(case) | measured.of(case, job), control=control_in_words(case))
        values.setdefault("processor", "no search was measured")
        rows.append([link(case), *(cell.format_map(values).replace("\n", " ") for cell in columns.values())])
    text = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    return text + machines(processors) if len(processors) == 1 else text


def write(cases: list[Case], *, only_check: bool) -> None:
    region = re.compile(r"(<!-- cases: (\S+) -->\n).*?(<!-- end -->)", re.DOTALL)
    for page in PAGES:
        old = page.read_text()
        new = region.sub(lambda found: f"{found[1]}\n{table(found[2], cases)}\n{found[3]}", old)
        if new != old:
            if only_check:
                raise CaseError(f"the tables of {page} are out of date\nhelp: run `tests/cases/run tables`")
            page.write_text(new)
