"""Compares scripts/verify.py with `exonode verify --file`: python3 test/python/bench_verify.py EXONODE FILE...

Each file is an export or an extract. The aim is at most 35 times the command's processor time, and the same memory for
a file of any size. Both times include the program's start, so use files of at least 40 MB.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "scripts" / "verify.py"


def measure(*command: str) -> tuple[float, int]:
    """Returns the processor seconds and the peak memory in bytes."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        sys.exit(f"{' '.join(command)} ended with status {process.returncode}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024)


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    exonode, *files = sys.argv[1:]
    print("| file | MB | verify.py, s | command, s | ratio | verify.py's memory, MB |\n| --- | --- | --- | --- | --- | --- |")
    for file in files:
        anchor, _ = measure(exonode, "verify", "--file", file)
        seconds, memory = measure(sys.executable, "-B", str(SCRIPT), file)
        print(f"| {file} | {os.path.getsize(file) / 1e6:.0f} | {seconds:.1f} | {anchor:.2f} | {seconds / anchor:.1f} | {memory / 1e6:.0f} |", flush=True)


if __name__ == "__main__":
    main()
