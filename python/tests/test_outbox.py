"""Draining, and customers' workspaces, with a real node and a real PostgreSQL."""

from __future__ import annotations

import inspect
import queue
import tempfile
import uuid
from datetime import datetime, timezone
from pathlib import Path
from typing import Any, Callable

import psycopg

import exonode
from rig import PATIENCE, Case, await_entries, free_address, recorded


class Draining(Case):
    def test_workspaces_take_turns_and_keep_their_order(self) -> None:
        _, ledger = self.start_site()
        for workspace, count in {"a": 700, "b": 700, "quiet": 2}.items():
            with self.db.transaction():
                for n in range(count):  # the payload has a member of the same name
                    self.outbox.add(self.db, ledger.prepare("doc.edit", {"workspace": f"w{n}"}, id=str(n), workspace=workspace))
        self.assertEqual(ledger.drain(self.outbox), exonode.Drained(1402, []))
        self.assertEqual([e.workspace for e in ledger.list(kind="doc.edit", limit=500)].count("quiet"), 2)
        self.assertEqual(recorded(ledger.for_workspace("a")), [str(n) for n in range(700)])

    def test_a_workspace_above_its_rate_delays_no_other(self) -> None:
        _, ledger = self.start_site("--workspace-rate", "1")  # the busy one needs twenty minutes
        busy = ledger.for_workspace("busy")
        quiet = ledger.for_workspace("quiet")
        self.add(busy, *range(1200))
        errors: list[Exception] = []
        with ledger.keep_draining(self.outbox, on_error=errors.append):
            await_entries(busy, 1)
            self.add(quiet, 1)
            await_entries(quiet, 1)
        self.assertEqual((self.outbox.backlog().refused, errors), (0, []))
        self.assertEqual(recorded(busy), [str(n) for n in range(1200 - self.outbox.backlog().waiting)])

    def test_submit_many_sends_other_workspaces_before_it_waits(self) -> None:
        _, ledger = self.start_site("--workspace-rate", "300")
        *busy, quiet = ledger.submit_many(exonode.Event("doc.edit", workspace=name) for name in ["busy"] * 1200 + ["quiet"])
        sequences = [ack.sequence for ack in busy]
        self.assertEqual(sequences, sorted(sequences))
        self.assertLess(quiet.sequence, sequences[999])

    def test_a_refused_event_stays_and_blocks_no_other(self) -> None:
        _, ledger = self.start_site()
        self.add(ledger, 1)
        with self.db.transaction():
            self.outbox.add(self.db, ledger.prepare("doc.edit", "other content", id="1"))
            self.outbox.add(self.db, ledger.prepare("doc.edit", "x" * (9 << 20), id="large"))
            self.outbox.add(self.db, ledger.prepare("doc.edit", id="system", workspace="system"))
            self.outbox.add(self.db, '{"id": "NaN", "data": NaN}')
        self.add(ledger, 2)
        drained = ledger.drain(self.outbox)
        self.assertEqual([(error.id, error.code) for error in drained.postponed],
                         [("1", "conflict"), ("large", "too_large"), ("system", "reserved_workspace"), ("NaN", "malformed")])
        self.assertEqual((recorded(ledger), self.outbox.backlog().refused), (["1", "2"], 4))
        self.assertEqual(ledger.drain(self.outbox), exonode.Drained(0, []))
        self.db.execute("UPDATE audit_outbox SET retry_at = now()")
        self.assertEqual(len(ledger.drain(self.outbox).postponed), 4)

    def test_a_retry_offers_each_refused_row_once_and_finds_it_a_free_id(self) -> None:
        _, ledger = self.start_site()
        ledger.submit_many(exonode.Event("doc.open", id=id) for id in ("taken", "taken.again-1"))
        self.add(ledger, *range(600), workspace="system")  # more than one read, and refused for good
        self.add(ledger, "taken")
        self.assertEqual(len(ledger.drain(self.outbox).postponed), 601)
        self.add(ledger, "new")
        drained = ledger.drain(self.outbox, retry_refused=True)
        self.assertEqual([error.id for error in drained.postponed], [str(n) for n in range(600)])
        self.assertEqual((drained.delivered, recorded(ledger)), (2, ["taken.again-2", "new"]))

    def test_a_late_commit_is_not_skipped(self) -> None:
        _, ledger = self.start_site()
        with ledger.keep_draining(self.outbox):
            with psycopg.connect(self.url) as slow:
                self.outbox.add(slow, ledger.prepare("doc.edit", id="early"))
                self.add(ledger, "late")
                await_entries(ledger, 1)
            await_entries(ledger, 2)
        self.assertEqual(recorded(ledger), ["late", "early"])

    def test_events_stay_during_an_outage(self) -> None:
        ledger = exonode.Client(free_address(), timeout=0.2)
        self.add(ledger, 1)
        self.assertRaises(exonode.Unavailable, ledger.drain, self.outbox)
        errors: queue.Queue[Exception] = queue.Queue()

        def broken_handler(error: Exception) -> None:
            errors.put(error)
            raise error

        with self.assertLogs("exonode", "ERROR"), ledger.keep_draining(self.outbox, on_error=broken_handler):
            self.assertEqual([type(errors.get(timeout=PATIENCE)) for _ in range(2)], [exonode.Unavailable] * 2)
        exonode.Client(free_address(), timeout=3600).keep_draining(self.outbox).stop()
        self.assertEqual((self.outbox.backlog().waiting, self.outbox.backlog().refused), (1, 0))

    def test_an_async_handler_is_refused(self) -> None:
        async def alarm(_: object) -> None:
            raise AssertionError("nothing awaits this")

        ledger = exonode.Client(free_address())
        self.assertRaisesRegex(TypeError, "alarm is async", ledger.keep_draining, self.outbox, on_error=alarm)
        self.assertRaisesRegex(TypeError, "alarm is async", ledger.drain, self.outbox, on_restored=alarm)

    def test_a_relay_takes_the_events(self) -> None:
        site, ledger = self.start_site()
        address = f"unix:{site.directory}/relay.sock"
        site.start("relay", "--data-dir", "relay", "--listen", address)
        self.add(ledger, 1, 2)
        with self.assertRaisesRegex(AssertionError, "no logs"), self.assertLogs("exonode", "WARNING"):
            drained = exonode.Client(address, timeout=PATIENCE).drain(self.outbox)
        await_entries(ledger, 2)
        self.assertEqual((drained.delivered, self.column("SELECT id FROM audit_outbox_kept")), (2, []))

    def test_prepare_refuses_what_would_be_stuck(self) -> None:
        ledger = exonode.Client()
        faults: list[dict[str, Any]] = [
            {"data": "\ud83d"}, {"kind": ""}, {"kind": None}, {"workspace": "Acme"}, {"workspace": 7}, {"causes": ["a"]},
            {"attributes": {"Workspace": "a"}}, {"attributes": {"workspace": None}}, {"time": datetime(2026, 1, 2)},
        ]
        for fault in faults:
            with self.subTest(ascii(fault)), self.assertRaises(exonode.EncodingError) as raised:
                fault.setdefault("kind", "doc.edit")
                ledger.prepare(id="7", **fault)
            self.assertEqual(raised.exception.id, "7")
        when = datetime(2026, 1, 2, tzinfo=timezone.utc)
        self.assertEqual(ledger.prepare("doc.edit", id="7", time=when), ledger.prepare("doc.edit", id="7", time=when))


class Customers(Case):
    def test_each_id_gets_its_own_workspace(self) -> None:
        self.assertEqual(exonode.workspace_of("org_2NxAbC9"), "c-org_2.nx.ab.c9")
        ids: list[Any] = ["aB", "ab", "ab\n", "a.b", "system", "auth0|1", "\u212a", "k", "A" * 32, 7, 0]
        self.assertEqual(len({exonode.Client().for_workspace(exonode.workspace_of(id)).workspace for id in ids}), len(ids))
        unset: list[Any] = [None, "", True, 1.5, object(), "\ud83d"]
        for id in unset:
            self.assertRaises(exonode.EncodingError, exonode.workspace_of, id)
        for workspace in [*unset, "*", "a,b", "a\n"]:
            self.assertRaises(exonode.EncodingError, exonode.Client().for_workspace, workspace)

    def test_a_uuid_finds_the_events_that_name_it(self) -> None:
        _, ledger = self.start_site()
        user = uuid.uuid4()
        log = ledger.for_workspace(exonode.workspace_of(uuid.uuid4()))
        self.add(log, "theirs", actor=uuid.uuid4())
        self.add(log, "ours", actor=user)
        ledger.drain(self.outbox)
        self.assertEqual([entry.id for entry in log.list(actor=user)], ["ours"])
        self.assertEqual(log.preview_erasure(actor=user)["to_erase"], 1)

    def test_no_method_of_a_bound_client_leaves_its_workspace(self) -> None:
        _, ledger = self.start_site()
        acme = ledger.for_workspace("acme")
        theirs = ledger.submit("doc.edit", "secret", id="theirs", workspace="other").sequence
        ours = acme.submit("doc.edit", "plan", id="ours").sequence
        self.add(ledger.for_workspace("other"), "waiting")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        path = Path(folder.name, "extract")

        def submit_many() -> None:
            with self.assertRaises(exonode.BatchError) as raised:
                acme.submit_many([exonode.Event("doc.edit", workspace="other")])
            raise raised.exception.__cause__ or AssertionError()

        def keep_draining() -> None:
            errors: queue.Queue[Exception] = queue.Queue()
            with acme.keep_draining(self.outbox, on_error=errors.put):
                raise errors.get(timeout=PATIENCE)

        def guard() -> None:
            changed = acme.for_workspace("acme")
            changed.workspace = "other"
            changed.guard("doc.edit")

        escapes: dict[str, Callable[[], object]] = {
            "for_workspace": lambda: acme.for_workspace("other"),
            "submit": lambda: acme.submit("doc.edit", attributes={"workspace": "other"}),
            "submit_many": submit_many,
            "prepare": lambda: acme.prepare("doc.edit", workspace="other"),
            "drain": lambda: acme.drain(self.outbox),
            "keep_draining": keep_draining,
            "guard": guard,
            "report": lambda: acme.report(theirs, "failed"),
            "get": lambda: acme.get(theirs),
            "list": lambda: acme.list(workspace="other"),
            "watch": lambda: acme.watch(workspace=""),
            "receipt": lambda: acme.receipt(theirs),
            "extract": lambda: acme.extract(path, workspace="other"),
            "preview_erasure": lambda: acme.preview_erasure(workspace="other"),
            "erase": lambda: acme.erase("why", workspace="other"),
            "erasure": lambda: acme.erasure(theirs),
        }
        public = {name for name, _ in inspect.getmembers(exonode.Client) if not name.startswith("_")}
        self.assertEqual(public, {*escapes, "close", "histories"})
        for name, escape in escapes.items():
            with self.subTest(name), self.assertRaisesRegex(exonode.Refused, 'the workspace "acme"'):
                escape()
        for nameless in ({"workspace": None}, {"Workspace": "other"}):  # a node would put the first one in "default"
            self.assertRaises(exonode.Refused, acme.submit, "doc.edit", attributes=nameless)

        self.assertEqual([e.id for e in acme.list(workspace=None)], ["ours"])
        with acme.watch(start=0, workspace=None) as watch:
            self.assertEqual(next(watch).id, "ours")
        self.assertEqual(acme.get(ours).data, "plan")
        self.assertTrue(acme.receipt(ours))
        acme.extract(path)
        self.assertEqual(("plan" in path.read_text(), "secret" in path.read_text()), (True, False))
        self.assertRaisesRegex(ValueError, "there is no filter", acme.erase, "why")
        self.assertEqual(acme.preview_erasure(kind="doc.edit")["to_erase"], 1)
        acme.erase("why", kind="doc.edit")
        self.assertEqual((ledger.get(theirs).data, self.outbox.backlog().refused), ("secret", 0))
