"""Drainers in JavaScript and Python share one outbox. The working directory must have the npm packages exonode and pg."""

from __future__ import annotations

import json
import os
import subprocess
from typing import Any
from unittest import mock

import exonode
from rig import PATIENCE, Case, Site, await_entries, recorded

PRELUDE = """
import { Client, PostgresOutbox, workspaceOf } from "exonode";
import pg from "pg";
const [url, addr] = process.argv.slice(1);
const pool = new pg.Pool({ connectionString: url, allowExitOnIdle: true });
const ledger = new Client({ addr, onHistoryChange() {} });
const outbox = new PostgresOutbox(pool);
const print = (value) => console.log(JSON.stringify(value));
const add = (id) => outbox.add(pool, ledger.prepare("doc.edit", { id }, { id, actor: "ann" }), { autocommit: true });
"""
DRAIN = """
let restored = 0;
const { delivered } = await ledger.drain(outbox, { onRestored: (report) => (restored += report.restored) });
print([delivered, restored]);
"""


class SharedOutbox(Case):
    def setUp(self) -> None:
        super().setUp()
        self.site, self.ledger = self.start_site()

    def command(self, script: str) -> list[str]:
        return ["node", "--input-type=module", "--eval", PRELUDE + script, self.url, self.site.address]

    def javascript(self, script: str) -> Any:
        return json.loads(subprocess.run(self.command(script), check=True, stdout=subprocess.PIPE, timeout=PATIENCE).stdout)

    def test_the_same_tables_and_workspaces(self) -> None:
        schema, kept_schema = self.javascript("print([outbox.schema, outbox.keptSchema])")
        self.assertEqual((schema, f"DO $$ BEGIN\n{kept_schema};\nEND $$"), (self.outbox.schema, self.outbox.kept_schema))
        ids: list[Any] = ["aB", "a.b", "ab\n", "auth0|1", "\u212a", "é😀", "A" * 31, "A" * 32, "a" * 62, "a" * 63, 7]
        self.assertEqual(self.javascript(f"print({json.dumps(ids)}.map(workspaceOf))"), [*map(exonode.workspace_of, ids)])

    def test_each_restores_what_the_other_has_delivered(self) -> None:
        self.site.back_up()
        self.add(self.ledger, "python")
        self.assertEqual(self.javascript(DRAIN + 'await add("javascript");'), [1, 0])
        self.site.restore()
        reports: list[exonode.Restored] = []
        self.assertEqual(self.ledger.drain(self.outbox, on_restored=reports.append).delivered, 1)
        self.assertEqual([report.restored for report in reports], [1])
        self.site.back_up()
        self.add(self.ledger, "last")
        self.ledger.drain(self.outbox)
        self.site.restore()
        self.assertEqual(self.javascript(DRAIN), [0, 1])
        self.assertEqual(recorded(self.ledger), ["python", "javascript", "last"])

    def test_each_delivers_what_the_other_has_left_waiting(self) -> None:
        self.site = Site(policy="environment: development\nunknown_kinds: refuse\nteams: {editors: [ann]}\n")
        self.addCleanup(self.site.close)
        token = str(self.site.directory / "credentials/ann.token")
        ledger = exonode.Client(self.site.address, token_file=token, timeout=PATIENCE, on_history_change=lambda _: None)

        def in_python() -> int:
            return ledger.drain(exonode.PostgresOutbox(self.url), on_restored=lambda _: None).delivered

        def in_javascript() -> int:
            with mock.patch.dict(os.environ, EXONODE_TOKEN_FILE=token):
                return int(self.javascript(DRAIN)[0])

        for kind, first, second in (("doc.one", in_python, in_javascript), ("doc.two", in_javascript, in_python)):
            self.site.back_up()
            self.site.run("catalog", "register", kind)
            self.outbox.add(self.db, ledger.prepare(kind, "é", id=kind), autocommit=True)
            self.assertEqual(first(), 1)
            self.site.restore()
            self.assertEqual((first(), self.outbox.backlog().waiting), (0, 1))
            self.site.run("catalog", "register", kind)
            self.assertEqual((second(), [entry.data for entry in ledger.list(kind=kind)]), (1, ["é"]))

    def test_both_at_once_through_a_restore(self) -> None:
        self.site.back_up()
        other = subprocess.Popen(self.command("print(1); await ledger.keepDraining(outbox, { intervalMs: 5, onRestored() {} });"),
                                 stdout=subprocess.PIPE)
        self.addCleanup(other.communicate)
        self.addCleanup(other.kill)
        assert other.stdout
        other.stdout.readline()
        with self.ledger.keep_draining(self.outbox, interval=0.005, on_restored=lambda _: None):
            for n in range(600):
                self.add(self.ledger, n)
            await_entries(self.ledger, 600)
            self.site.restore()
            for n in range(600, 1200):
                self.add(self.ledger, n)
            await_entries(self.ledger, 1200)
        self.ledger.drain(self.outbox)
        self.assertEqual(sorted(map(int, recorded(self.ledger))), [*range(1200)])
        self.assertEqual((other.poll(), self.outbox.backlog().waiting), (None, 0))
