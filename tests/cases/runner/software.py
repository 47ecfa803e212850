"""Installs the packages of a case. Cases with equal packages share a folder."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from .manifest import ROOT, Case, CaseError

DEFAULT_FOLDER = "target/cases"
FOLDER = Path(os.environ.get("SOFTWARE", ROOT / DEFAULT_FOLDER)).resolve()


def call(*command, **options) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


def from_conda(folder: Path, packages: list[str]) -> None:
    call("micromamba", "create", "--quiet", "--yes", "--prefix", folder, "--channel", "conda-forge", *packages)


def from_pypi(folder: Path, packages: list[str]) -> None:
    call("/usr/bin/python3", "-m", "venv", folder)
    call(folder / "bin/pip", "install", "--quiet", "--use-pep517", *packages)


def from_npm(folder: Path, packages: list[str]) -> None:
    call("npm", "install", "--prefix", folder, "--loglevel=error", "--ignore-scripts", "--no-audit", "--no-fund", *packages)


def from_sid(folder: Path, packages: list[str]) -> None:
    """Uses this machine's mirror, but lists of its own, so that the machine's packages stay as they are."""
    apt = FOLDER / "apt"
    for path in (apt / "lists/partial", apt / "none", folder):
        path.mkdir(parents=True, exist_ok=True)
    mirrors = call("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
    if not mirrors:
        raise CaseError("apt knows no mirror of Debian\nhelp: run `apt-get update`")
    source = f"deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] {mirrors[0]}"
    (apt / "sid.list").write_text(f"{source} sid main\n{source} trixie main\n")
    places = {"Etc::SourceList": "sid.list", "Etc::SourceParts": "none", "State::Lists": "lists", "Cache": "."}
    options = [f"-oDir::{key}={apt / name}" for key, name in places.items()]
    call("apt-get", "-qq", *options, "update")
    call("apt-get", "-qq", *options, "download", *packages, cwd=folder)
    for package in folder.glob("*.deb"):
        call("dpkg-deb", "--extract", package, folder)


# In the order of PATH: a conda environment can have a Python of its own, which lacks the packages from PyPI.
REGISTRIES = {"pypi": from_pypi, "conda": from_conda, "npm": from_npm, "sid": from_sid}


def install(case: Case) -> dict[str, Path]:
    """Installs what is missing, and returns the folder for each registry."""
    if case.debian and subprocess.run(["dpkg-query", "--status", *case.debian.split()], capture_output=True, check=False).returncode:
        raise CaseError(f"a package of Debian is missing\nhelp: apt install {case.debian}")
    folders = {}
    for registry, fetch in REGISTRIES.items():
        packages = getattr(case, registry).split()
        if not packages:
            continue
        if registry == "npm" and case.npm_before:
            packages.append(f"--before={case.npm_before}")
        folder = folders[registry] = FOLDER / registry / "-".join(re.findall(r"[\w.]+", " ".join(packages)))
        if not (folder / "installed").exists():
            shutil.rmtree(folder, ignore_errors=True)
            fetch(folder, packages)
            (folder / "installed").touch()
    if case.old:
        folders |= {f"old_{registry}": folder for registry, folder in install(Case(case.name, case.timeline).changed(**case.old)).items()}
    return folders


def environment(case: Case) -> tuple[list[str], dict[str, str]]:
    """The folders with the programs of the case, and the variables of its cluster file."""
    folders = install(case)
    usual = [folder / name for key, folder in folders.items() if key in REGISTRIES for name in ("bin", "usr/bin", "usr/sbin")]
    paths = [path.format(**folders) for path in case.path] + [str(path) for path in usual if path.is_dir()]
    variables = {name: value.format(**folders) for name, value in case.set.items()}
    if case.npm:
        variables["MODULES"] = str(folders["npm"] / "node_modules")
    return paths, variables


def flags(case: Case) -> list[str]:
    paths, variables = environment(case)
    return [
        *(f"--file={(case.folder / file).resolve()}" for file in case.files),
        *([f"--faults={case.faults}"] if case.faults else []),
        *(f"--set={name}={value}" for name, value in variables.items()),
        *(f"--path={path}" for path in paths),
    ]
