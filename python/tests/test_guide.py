"""Follows docs/apps/python-postgresql.md as it is written, in an empty directory."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from pathlib import Path

from rig import Case

ROOT = Path(os.environ["CHECKOUT"])


def blocks(page: str) -> list[tuple[str, str, str]]:
    """Returns each block's language, file name and text."""
    return re.findall(r"(?ms)^```(\w+) ?(\S*)\n(.*?)^```$", (ROOT / "docs/apps" / page).read_text(encoding="utf-8"))


def code(page: str) -> list[str]:
    """Returns the lines of a guide's application, without empty lines and comments."""
    texts = [text for _, file, text in blocks(page) if re.fullmatch(r"(documents|main)\.\w+", file)]
    lines = [line.strip() for text in texts for line in text.splitlines()]
    return [line for line in lines if line and not line.startswith(("#", "//"))]


class Guide(Case):
    def test_as_written(self) -> None:
        self.db.execute("DROP TABLE audit_outbox, audit_outbox_kept")
        site, _ = self.start_site()  # stands for exonode dev, whose usual port may be taken
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
        env.update(EXONODE_ADDR=site.address, DATABASE_URL=self.url, XDG_CONFIG_HOME=folder.name)

        def run(commands: str) -> subprocess.CompletedProcess[str]:
            script = 'exonode() { "$EXONODE_BINARY" "$@"; }\n' + commands.replace("~/exonode", '"$CHECKOUT"')
            return subprocess.run(["sh", "-ec", script], cwd=folder.name, env=env, capture_output=True, text=True)

        output = commands = ""
        for language, file, text in blocks("python-postgresql.md"):
            if file:
                Path(folder.name, file).write_text(text)
            elif language == "sh":
                commands = text
                done = run(commands)
                self.assertEqual(done.returncode, 0, commands + done.stdout + done.stderr)
                output = done.stdout + done.stderr
            else:
                self.assertEqual(output, text)
        self.assertIn("The log of c-acme is genuine and complete", output)
        self.assertEqual(run("sed -i.whole '/Plan 25/d' log.jsonl").returncode, 0)
        self.assertNotEqual(run(commands.splitlines()[-1]).returncode, 0)

    def test_it_needs_no_more_code_than_typescript(self) -> None:
        python = code("python-postgresql.md")
        typescript = code("typescript.md")
        print(f"{len(python)} lines, against {len(typescript)} in TypeScript")
        self.assertTrue(0 < len(python) <= len(typescript))
        self.assertLessEqual(len("".join(python)), len("".join(typescript)))
