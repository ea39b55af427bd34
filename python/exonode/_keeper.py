"""Runs a test's node: _keeper.py DIRECTORY PROGRAM ARG...

Its standard input closes when the test's process ends, however that happens. It then kills the node, and deletes the directory.
"""

import os
import shutil
import subprocess
import sys
import threading


def main() -> None:
    node = subprocess.Popen(sys.argv[2:], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def kill_when_told() -> None:
        os.read(0, 1)
        node.kill()

    threading.Thread(target=kill_when_told, daemon=True).start()
    node.wait()
    shutil.rmtree(sys.argv[1], ignore_errors=True)


if __name__ == "__main__":
    main()
