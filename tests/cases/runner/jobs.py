"""The jobs. Each returns its figures, or raises `CaseError` for a wrong result."""

import os
import subprocess
from argparse import Namespace

from . import software, timelines
from .faultrun import FAILED, NOT_A_PASS, Faultrun, Outcome, is_of_run, matches
from .hunt import hunt
from .loop import loop
from .manifest import CASES, Case, CaseError
from .rows import rows
from .speed import first_race, lap, speed

USUAL_SEEDS = 30
# A campaign of so many seeds has seven with pairs.
LAST_SEED_WITH_PAIRS = 40


def install(faultrun: Faultrun, _options: Namespace) -> dict:
    software.install(faultrun.case.as_control())
    software.install(faultrun.case.as_still_broken())
    return {}


def other_defects(case: Case, outcome: Outcome) -> int:
    """Counts the failures of a control, all of which must have the other defect of its case."""
    for _, text in outcome.failures():
        if not (case.other_defect and matches(case.other_defect, text)):
            raise CaseError(f"the control fails: {text}\nsee {outcome.folder}")
    return len(outcome.failures())


def replay(faultrun: Faultrun, options: Namespace) -> dict:
    case = faultrun.case
    origin, timeline = timelines.find(faultrun, options.seconds)
    if options.store:
        timelines.store(faultrun, timeline)
    if not case.control:
        return {"timeline": origin}
    fixed = faultrun.of_control()
    if "faults" in case.control:
        timeline = timelines.of_seed(fixed, timeline["seed"])
    outcome = fixed.replay(timeline)
    return {"timeline": origin, "control": "other defect" if other_defects(case, outcome) else outcome.data["verdict"]}


def search(faultrun: Faultrun, options: Namespace) -> dict:
    timeline, runs, cpu_s = timelines.search(faultrun, options.seconds)
    if faultrun.case.is_found and not timeline:
        raise CaseError(f"missed in {runs} runs; see {faultrun.folder}")
    if timeline and options.store:
        timelines.store(faultrun, timeline)
    return {"found": bool(timeline), "runs": runs, "cpu_s": round(cpu_s)}


def control(faultrun: Faultrun, options: Namespace) -> dict:
    seeds = options.seeds or faultrun.case.found_in or USUAL_SEEDS
    outcome = faultrun.of_control().campaign(seeds)
    if outcome.status == NOT_A_PASS or outcome.data["runs"] != seeds:
        raise CaseError(f"the control is incomplete; see {outcome.folder}")
    return {"runs": seeds, "failed": other_defects(faultrun.case, outcome)}


def fix(faultrun: Faultrun, _options: Namespace) -> dict:
    """Checks that `replay --nearby` rejects another release with the bug, and accepts the fixed one."""
    case = faultrun.case
    timeline = timelines.read(case.timeline)
    check = ("replay", "--nearby", "--jobs", 1)

    broken = Faultrun(faultrun.executable, case.as_still_broken())
    rejected = broken.run(*check, timeline=timeline)
    if rejected.status != FAILED:
        raise CaseError(f"the check of the broken release exits with {rejected.status}; see {rejected.folder}")
    saved = (rejected.data.get("nearby") or {}).get("file")
    if not broken.shows(timelines.read(rejected.folder / saved) if saved else timeline):
        raise CaseError(f"the broken release fails without the symptom; see {rejected.folder}")

    fixed = faultrun.of_control()
    accepted = fixed.run(*check, timeline=timeline)
    if accepted.status != 0:
        raise CaseError(f"the check of the fixed release exits with {accepted.status}; see {accepted.folder}")
    return {
        "broken": broken.case.software,
        "broken_status": rejected.status,
        "failed_in": "search" if saved else "replay",
        "fixed": fixed.case.software,
        "fixed_status": accepted.status,
        "reached": accepted.data["nearby"]["reached"],
        "runs": accepted.data["nearby"]["runs"],
        "cpu_s": round(accepted.cpu_s),
        "replay_cpu_s": round(fixed.replay(timeline).cpu_s, 1),
    }


def shrink(faultrun: Faultrun, options: Namespace) -> dict:
    timeline = timelines.read(faultrun.case.timeline)
    outcome = faultrun.run("shrink", "--jobs", 1, "--time", f"{options.seconds}s", "--out", "shrunk.json", timeline=timeline)
    shrunk = timelines.read(outcome.folder / "shrunk.json")
    if not faultrun.shows(shrunk):
        raise CaseError(f"the shrunk run lacks the symptom; see {outcome.folder}")
    if options.store:
        timelines.store(faultrun, shrunk)
    faults = {when: outcome.data[when]["faults"] for when in ("before", "after")}
    return {"seed": timeline["seed"], "runs": outcome.data["runs"], **faults, "cpu_s": round(outcome.cpu_s)}


def native(faultrun: Faultrun, options: Namespace) -> dict:
    case = faultrun.case
    command = [CASES / "native", case.name]
    if case.native == "disk":
        _, timeline = timelines.find(faultrun, options.seconds)
        command.append(faultrun.run("replay", "--export", "export", timeline=timeline).folder / "export/server-1/disk/data")
    paths, variables = software.environment(case)
    subprocess.run(command, env=os.environ | variables | {"PATH": os.pathsep.join([*paths, os.environ["PATH"]])}, check=True)
    return {"shown_by": case.native}


def survey(faultrun: Faultrun, options: Namespace) -> dict:
    case = faultrun.case
    outcome = faultrun.campaign(options.seeds or case.seeds)
    figures = {"runs": outcome.data["runs"], "cpu_s": round(outcome.cpu_s), "failed": len(outcome.failures())}
    if case.strikes:
        kinds = "kill" if "no_power_off" in case.faults else "kill,power_off"
        strikes = ["--no-planned-faults", "--strike", kinds, "--runs", case.strikes]
        swept = faultrun.run("sweep", 1, "--file", CASES / "first_start.yaml", *strikes, "--jobs", 1)
        if swept.data["pilot_failure"]:
            raise CaseError(f"the first start fails without a fault; see {swept.folder}")
        total = swept.data["total"]
        figures.update(strikes=total["tried"], possible=total["possible"], strikes_cpu_s=round(swept.cpu_s), strikes_failed=total["failed"])
    return figures


def data(faultrun: Faultrun, _options: Namespace) -> dict:
    """Counts the collections that a campaign finds and checks by itself."""
    outcome = faultrun.campaign(1, "--faults", "none")
    checked = {row["name"]: row["scope"] for row in outcome.data["checks"] if (row.get("scope") or "").startswith("created items stay")}
    has_main = f"data of {faultrun.case.summary}" in checked
    if len(checked) < faultrun.case.collections or faultrun.case.checks_main and not has_main:
        raise CaseError(f"less data is checked than the manifest expects; see {outcome.folder}")

    rules = checked.get(f"data of {faultrun.case.summary}", "")
    changes = [name for name, rule in [("update", "updates are not undone"), ("delete", "deleted items stay")] if rule in rules]
    return {
        "checked": len(checked),
        "main": "yes" if has_main else "no",
        "changes": ", ".join(changes) or "none",
        "status": outcome.status,
        "cpu_s": round(outcome.cpu_s),
    }


def races(faultrun: Faultrun, options: Namespace) -> dict:
    """Runs the seeds that send two requests at once, until the time is used up. It is without the pilot run, which `--plan` makes."""
    first_seeds: dict[str, int] = {}
    seeds, cpu_s = 0, 0.0
    for seed in range(1, LAST_SEED_WITH_PAIRS + 1):
        if cpu_s >= options.seconds:
            break
        if "pairs" not in (faultrun.run("replay", seed, "--plan").data["config"]["parameters"] or {}):
            continue
        outcome = faultrun.run("replay", seed, "--trace")
        seeds, cpu_s = seeds + 1, cpu_s + outcome.cpu_s
        for failure in outcome.data["failures"]:
            if is_of_run(failure):
                first_seeds.setdefault(failure["evidence"].split(";")[0], seed)

    errors = {kind: seed for kind, seed in first_seeds.items() if " gets " in kind}
    wrong_data = {kind: seed for kind, seed in first_seeds.items() if kind not in errors}
    return {"wrong_data": wrong_data, "errors": errors, "seeds": seeds, "cpu_s": round(cpu_s)}


def twice(faultrun: Faultrun, options: Namespace) -> dict:
    seeds = options.seeds or USUAL_SEEDS
    first, second = (faultrun.campaign(seeds, jobs=jobs) for jobs in (1, 2))
    if first.data["digest"] != second.data["digest"]:
        raise CaseError(f"the digests differ; see {faultrun.folder}")
    if any(outcome.data["verdicts"].get("hung") for outcome in (first, second)):
        raise CaseError(f"a run is hung; see {faultrun.folder}")
    return {"runs": seeds, "seed_cpu_s": round(first.cpu_s / seeds, 1), "failed": len(first.failures())}


# Each job, the cases that it applies to, and its options.
JOBS = [
    (install, lambda _: True, []),
    (replay, lambda case: case.is_found, ["--faultrun", "--seconds", "--store"]),
    (search, lambda case: case.has_symptom, ["--faultrun", "--seconds", "--store"]),
    (speed, lambda case: case.has_symptom, ["--faultrun", "--baseline", "--seconds"]),
    (lap, lambda case: case.table == "web", ["--faultrun"]),
    (control, lambda case: case.control, ["--faultrun", "--seeds"]),
    (fix, lambda case: case.still_broken, ["--faultrun"]),
    (shrink, lambda case: case.is_found, ["--faultrun", "--seconds", "--store"]),
    (native, lambda case: case.native, ["--faultrun", "--seconds"]),
    (survey, lambda case: case.seeds, ["--faultrun", "--seeds"]),
    (hunt, lambda case: case.table in ("hunt", "clocks"), ["--faultrun", "--seconds"]),
    (data, lambda case: case.table in ("documents", "main-items", "frameworks"), ["--faultrun"]),
    (races, lambda case: case.table in ("web", "documents", "frameworks"), ["--faultrun", "--seconds"]),
    (rows, lambda case: case.table == "rows", ["--faultrun", "--seconds"]),
    (first_race, lambda case: case.table in ("web", "documents", "frameworks"), ["--faultrun"]),
    (loop, lambda case: case.fixes, ["--faultrun"]),
    (twice, lambda case: case.table == "twice", ["--faultrun", "--seeds"]),
]
