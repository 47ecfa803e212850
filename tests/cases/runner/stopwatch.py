"""Runs a command, and notes the CPU time that it has used when it prints each line."""

import os
import re
import signal
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Line:
    cpu_s: float
    text: str


def cpu_seconds_of_tree(root: int) -> float:
    """The CPU time of a running process and of all its descendants, also those that have ended."""
    children: dict[int, list[int]] = {}
    ticks = {}
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            fields = (folder / "stat").read_text().rpartition(")")[2].split()
        except OSError:
            continue
        children.setdefault(int(fields[1]), []).append(int(folder.name))
        ticks[int(folder.name)] = sum(map(int, fields[11:15]))

    def total(process: int) -> int:
        return ticks.get(process, 0) + sum(map(total, children.get(process, [])))

    return total(root) / os.sysconf("SC_CLK_TCK")


def interrupt_after(process: subprocess.Popen, limit_cpu_s: int) -> None:
    while process.returncode is None and cpu_seconds_of_tree(process.pid) < limit_cpu_s:
        time.sleep(1)
    process.send_signal(signal.SIGINT)


def lines_until(words: list[str], folder: Path, pattern: str | None, limit_cpu_s: int | None = None) -> list[Line]:
    """Ends the command at the first line that matches, or at the limit. `output.txt` in `folder` gets the lines with their times."""
    lines = []
    with (
        (folder / "output.txt").open("w") as log,
        subprocess.Popen(words, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace") as process,
    ):
        if limit_cpu_s:
            threading.Thread(target=interrupt_after, args=(process, limit_cpu_s), daemon=True).start()
        for text in process.stdout or []:
            lines.append(Line(cpu_seconds_of_tree(process.pid), text))
            print(f"{lines[-1].cpu_s:6.1f} {text}", end="", file=log, flush=True)
            if pattern and re.search(pattern, text):
                process.send_signal(signal.SIGKILL)
                break
    return lines
