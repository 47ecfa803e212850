"""Usage: templates.py PROGRAM

Checks the Kubernetes manifests and the GitHub workflow against their schemas, and runs their shell commands here.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

from reference import DEPLOY, FLAGS, OneProcess

TOOLS = Path(sys.executable).parent
PROGRAM = "./program"
SEEDS = 12


def validate(command, file, key):
    """The file is valid, and a copy in which `key` is misspelt is not."""
    subprocess.run([*command, file], check=True)
    misspelt = Path(f"misspelt{file.suffix}")
    misspelt.write_text(file.read_text().replace(f"{key}:", f"{key}x:"))
    assert subprocess.run([*command, misspelt], capture_output=True).returncode != 0, f"{command} accepts {key}x"


def run(command, status, **variables):
    ended = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
    assert ended.returncode in status, f"{command}: status {ended.returncode}\n{ended.stdout}{ended.stderr}"
    return ended.stderr


def job(name):
    documents = yaml.safe_load_all((DEPLOY / "kubernetes" / name).read_text())
    spec = next(document for document in documents if document["kind"] == "Job")["spec"]
    container = spec["template"]["spec"]["containers"][0]
    return spec, container["command"], {variable["name"]: variable["value"] for variable in container["env"]}


def kubernetes(one):
    spec, campaign, variables = job("campaign.yaml")
    _, merge, merge_variables = job("merge.yaml")
    assert variables["SIM_SHARDS"] == str(spec["completions"]) and merge_variables.items() <= variables.items()
    variables = {"SIM_SHARDS": "3", "FOLDER": "pods/run 1", "CORPUS": "pods/failures"}
    campaign += [PROGRAM, "--seeds", one.result["seeds"], *FLAGS]
    for index in "02":
        run(campaign, [0, 1], JOB_COMPLETION_INDEX=index, **variables)
    assert "have runs left: 1\n" in run([*merge, PROGRAM], [2], **variables)
    for index in "012":
        run(campaign, [0, 1], JOB_COMPLETION_INDEX=index, **variables)
    run([*merge, PROGRAM], [1], **variables)
    one.check("Kubernetes", "pods/run 1/result.json", "pods/failures")


def github(one):
    jobs = yaml.safe_load((DEPLOY / "github.yml").read_text())["jobs"]
    campaign, merge = [
        ["bash", "-ec", next(step["run"] for step in jobs[name]["steps"] if "run" in step)] for name in ["shard", "merge"]
    ]
    shards = jobs["shard"]["strategy"]["matrix"]["shard"]
    variables = {"ARGUMENTS": " ".join(FLAGS), "SEEDS": str(SEEDS), "CORPUS": "failures", "SHARDS": str(len(shards))}
    for shard in shards:
        run(campaign, [0], SHARD=str(shard), GITHUB_RUN_NUMBER="1", GITHUB_STEP_SUMMARY="summary.md", **variables)
    run(merge, [1], **variables)
    one.check("GitHub Actions", "result.json", "failures")


def main():
    executable = str(Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        # Results name the program, and the workflow calls it so.
        os.symlink(executable, PROGRAM)
        for name in ["campaign.yaml", "merge.yaml"]:
            validate([TOOLS / "kubernetes-validate", "--strict"], DEPLOY / "kubernetes" / name, "restartPolicy")
        workflow = [TOOLS / "check-jsonschema", "--builtin-schema", "vendor.github-workflows"]
        validate(workflow, DEPLOY / "github.yml", "fail-fast")
        one = OneProcess(PROGRAM, f"{SEEDS}..{2 * SEEDS}")
        kubernetes(one)
        github(one)


main()
