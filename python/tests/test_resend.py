"""PostgresOutbox sends again what a new epoch lacks."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import sqlalchemy.ext.asyncio

import exonode
import fake
from rig import PATIENCE, Case, Site, await_entries, recorded


class Resending(Case):
    def setUp(self) -> None:
        super().setUp()
        self.site, self.ledger = self.start_site()
        self.reports: list[exonode.Restored] = []

    def deliver(self, *ids: object, **fields: Any) -> exonode.Drained:
        """Drains with a new outbox, as after a restart."""
        self.add(self.ledger, *ids, **fields)
        return self.ledger.drain(exonode.PostgresOutbox(self.url), on_restored=self.reports.append)

    def counts(self) -> list[tuple[int, int]]:
        return [(report.restored, report.set_aside) for report in self.reports]

    def kept(self) -> list[str]:
        return self.column("SELECT event::json->>'id' FROM audit_outbox_kept ORDER BY id")

    def age(self, interval: str) -> None:
        self.db.execute(f"UPDATE audit_outbox_kept SET delivered_at = delivered_at - interval '{interval}'")

    def test_lost_events_come_first_even_after_a_day_and_a_second_loss(self) -> None:
        self.deliver(1)
        self.site.back_up()
        self.deliver(2, 3)
        self.age("1 day")
        self.site.destroy()
        self.assertRaises(exonode.Unavailable, exonode.Client(self.site.address, timeout=0.2).drain, self.outbox)
        self.site.restore()
        self.deliver(4)
        self.assertEqual((recorded(self.ledger), self.kept()), (["1", "2", "3", "4"], ["2", "3", "4"]))
        self.site.back_up()
        self.deliver(5)
        self.site.restore()
        self.deliver()
        self.deliver()
        self.assertEqual((recorded(self.ledger), self.counts()), (["1", "2", "3", "4", "5"], [(2, 0), (1, 0)]))

    def test_an_idle_drainer_notices(self) -> None:
        self.site.back_up()
        self.deliver(1)
        with self.ledger.keep_draining(self.outbox, on_restored=self.reports.append):
            self.site.restore()
            await_entries(self.ledger, 1)
        self.assertEqual(self.counts(), [(1, 0)])

    def test_events_with_lost_causes_are_set_aside(self) -> None:
        safe = self.ledger.submit("doc.open").sequence
        self.site.back_up()
        for _ in range(20):  # the backup's own entries may survive
            lost = self.ledger.submit("doc.open").sequence
        self.deliver("safe", causes=[safe])
        self.deliver("kept", "known", causes=[safe, lost])
        self.deliver("taken")
        self.add(self.ledger, "waiting", causes=[lost])
        self.site.restore()
        self.ledger.submit_many(exonode.Event("doc.open") for _ in range(50))  # the sequence now names another entry
        self.ledger.submit("doc.edit", "added by hand", id="known")
        # This driver is the strictest about the types of parameters.
        url = self.url.replace("postgresql:", "postgresql+asyncpg:").replace("localhost:5432", "")
        outbox = exonode.PostgresOutbox(sqlalchemy.ext.asyncio.create_async_engine(url))
        drained = self.ledger.drain(outbox, on_restored=self.reports.append)
        self.assertEqual([(error.id, error.field) for error in drained.postponed], [("waiting", "causes"), ("kept", "causes")])
        self.assertEqual((recorded(self.ledger), self.counts()), (["known", "safe", "taken"], [(2, 2)]))
        self.assertEqual(self.column("SELECT retry_at::text FROM audit_outbox"), ["infinity"] * 2)
        self.assertEqual((self.outbox.backlog().refused, self.deliver()), (2, exonode.Drained(0, [])))

    def test_an_erasure_of_the_new_epoch_stays(self) -> None:
        self.site.back_up()
        self.deliver(1, 2)
        self.site.restore()
        self.ledger.submit("doc.edit", "personal", id="1")
        self.site.run("redact", "--kind", "doc.edit", "--reason", "a request", "--yes")
        self.deliver()
        self.assertEqual([(e.id, e.redacted) for e in self.ledger.list(kind="doc.edit")], [("1", True), ("2", False)])
        self.assertEqual((self.kept(), self.counts()), (["2"], [(1, 0)]))

    def test_a_late_sender_needs_the_erasure_once_more(self) -> None:
        """Follows "Senders restore lost events" in docs/repair/restore.md."""
        self.deliver("old", subject="ann")
        self.site.back_up()
        self.deliver("lost", subject="ann")
        self.ledger.erase("a request", subject="ann")
        self.site.restore()
        self.ledger.erase("a request, repeated too early", subject="ann")
        self.deliver()
        self.assertEqual(([e.id for e in self.ledger.list(subject="ann") if e.data], self.counts()), (["lost"], [(1, 0)]))
        self.ledger.erase("a request, repeated after the report", subject="ann")
        self.assertEqual([e.redacted for e in self.ledger.list(kind="doc.edit")], [True, True])

    def test_another_ledger_and_a_rehearsal_get_nothing(self) -> None:
        self.site.back_up()
        self.deliver(1)
        self.age("1 day")
        _, other = self.start_site()
        with self.assertLogs("exonode", "WARNING") as logged:
            other.drain(self.outbox)
        self.assertIn("are not sent again", logged.output[0])
        self.site.destroy()
        self.site.run("restore", "backup", "--data-dir", "voter", "--cluster", "cluster.json")
        self.site.serve("--rehearsal")
        self.assertRaises(exonode.Unavailable, exonode.Client(self.site.address, timeout=1).drain, self.outbox)
        self.assertEqual((recorded(other), recorded(self.ledger), self.kept()), ([], [], ["1"]))

    def test_bounds(self) -> None:
        self.deliver(1)
        self.age("2 minutes")
        self.deliver(2, 3, 4)
        self.age("14 minutes")
        self.deliver()
        self.assertEqual(self.kept(), ["2", "3", "4"])
        [size] = self.column("SELECT sum(octet_length(event))::int FROM audit_outbox_kept")
        self.ledger.drain(exonode.PostgresOutbox(self.url, keep_bytes=size - 1))
        self.assertEqual(self.kept(), ["3", "4"])
        self.add(self.ledger, 5)
        self.assertEqual(self.ledger.drain(exonode.PostgresOutbox(self.url, keep=timedelta(0))).delivered, 1)
        self.assertEqual(self.kept(), [])

    def test_a_table_of_an_earlier_release(self) -> None:
        self.db.execute("DROP TABLE audit_outbox_kept")
        self.db.execute(f"CREATE ROLE {self.database} LOGIN; GRANT ALL ON audit_outbox TO {self.database}")
        self.db.execute("REVOKE CREATE ON SCHEMA public FROM public")
        limited = self.url.replace("postgres@", self.database + "@")
        for id, advice in enumerate(("with kept_schema", "grant SELECT")):
            self.add(self.ledger, f"limited {id}")
            with self.assertLogs("exonode", "WARNING") as logged:
                self.assertEqual(self.ledger.drain(exonode.PostgresOutbox(limited)).delivered, 1)
            self.assertEqual([advice in line for line in logged.output], [True])
            self.deliver(id)
        self.assertEqual(self.kept(), ["0", "1"])

    def test_no_table_is_created_that_is_published_or_less_protected(self) -> None:
        self.db.execute("DROP TABLE audit_outbox_kept")
        for reason, setup, undo in (
            ("row-level security", "ALTER TABLE audit_outbox ENABLE ROW LEVEL SECURITY",
             "ALTER TABLE audit_outbox DISABLE ROW LEVEL SECURITY"),
            ("publication", "CREATE PUBLICATION whole FOR ALL TABLES", "DROP PUBLICATION whole"),
            ("default privileges", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO public", "GRANT SELECT ON audit_outbox TO public"),
        ):
            self.db.execute(setup)
            with self.assertLogs("exonode", "WARNING") as logged:
                self.assertEqual(self.deliver(reason.replace(" ", "-")).delivered, 1)
            self.assertIn(reason, logged.output[0])
            self.assertEqual(self.column("SELECT to_regclass('audit_outbox_kept')"), [None])
            self.db.execute(undo)
        self.deliver("safe")
        self.assertEqual(self.kept(), ["safe"])

    def test_delivery_outlasts_a_refused_copy(self) -> None:
        self.db.execute("ALTER TABLE audit_outbox_kept ADD CHECK (id < 0)")
        with self.assertLogs("exonode", "WARNING") as logged:
            for id in (1, 2):
                self.add(self.ledger, id)
                self.assertEqual(self.ledger.drain(self.outbox).delivered, 1)
        self.assertEqual(["23514" in line for line in logged.output], [True])

    def test_delivery_outlasts_a_failing_trim(self) -> None:
        self.deliver(1)
        self.db.execute("CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END'")
        self.db.execute("CREATE TRIGGER slow BEFORE DELETE ON audit_outbox_kept EXECUTE FUNCTION fail()")
        with self.assertLogs("exonode", "WARNING") as logged:
            self.assertEqual(self.deliver(2).delivered, 1)
        self.assertEqual(["stay too long" in line for line in logged.output], [True])


class Approvals(Case):
    def setUp(self) -> None:
        super().setUp()
        self.site = Site(policy="environment: development\nprotect: [{what: doc.edit, by: editors}]\nteams: {editors: [ann, bob]}\n")
        self.addCleanup(self.site.close)
        self.ledger = exonode.Client(self.site.address, token_file=self.site.directory / "credentials/bob.token", timeout=PATIENCE,
                                     on_history_change=lambda _: None)
        self.reports: list[exonode.Restored] = []
        self.add(self.ledger, 1)

    def drain(self) -> exonode.Drained:
        """Doesn't wait a minute for a postponed row."""
        self.db.execute("UPDATE audit_outbox SET retry_at = now() WHERE retry_at < 'infinity'")
        return self.ledger.drain(self.outbox, on_restored=self.reports.append)

    def approve(self) -> None:
        [pending] = self.drain().postponed
        self.assertIsInstance(pending, exonode.Pending)
        self.site.run("request", "approve", str(pending.sequence), "--yes",
                      "--token-file", "credentials/ann.token", "--key-file", "credentials/ann.key")
        self.assertEqual((self.drain(), recorded(self.ledger)), (exonode.Drained(1, []), ["1"]))

    def lose_the_approval(self) -> None:
        self.approve()
        self.site.restore()
        self.assertEqual([type(error) for error in self.drain().postponed], [exonode.Pending])
        self.assertEqual([(report.restored, report.set_aside) for report in self.reports], [(0, 1)])
        self.assertEqual((recorded(self.ledger), self.outbox.backlog().refused), ([], 1))
        self.approve()

    def test_the_request_is_lost_too(self) -> None:
        self.site.back_up()
        self.lose_the_approval()

    def test_the_request_survives(self) -> None:
        self.drain()
        self.site.back_up()
        self.lose_the_approval()

    def test_an_erased_request_gets_no_payload_back(self) -> None:
        self.drain()
        self.site.back_up()
        self.approve()
        self.site.restore()
        self.site.run("redact", "--kind", "doc.edit", "--reason", "a request", "--yes")
        self.assertEqual(self.drain(), exonode.Drained(0, []))
        self.assertEqual((recorded(self.ledger), self.column("SELECT id FROM audit_outbox_kept")), ([], []))


class Gateways(Case, fake.Case):
    def test_a_gateway_that_passes_only_events(self) -> None:
        def script(request: fake.Request) -> object:
            if request.path != "/v1/events":
                return 404, b"not found"
            return (*fake.accept(request), {"Exonode-History": "ab/1"})

        ledger = exonode.Client(self.serve(script)[0])
        self.add(ledger, 1)
        with self.assertLogs("exonode", "WARNING") as logged:
            self.assertEqual(ledger.drain(self.outbox).delivered, 1)
        self.assertEqual(["Head pass" in line for line in logged.output], [True])

    def test_a_failing_question_is_named_and_leaves_no_doubt(self) -> None:
        ledger = exonode.Client(self.serve(lambda _: (503, b"away"))[0], timeout=0.5)
        self.add(ledger, 1)
        with self.assertRaisesRegex(exonode.Unavailable, "LedgerService/Head") as caught:
            ledger.drain(self.outbox)
        self.assertFalse(caught.exception.in_doubt)

    def test_a_ledger_that_never_had_the_epoch_gets_everything(self) -> None:
        def script(request: fake.Request) -> object:
            if request.path == "/v1/events":
                return fake.accept(request)
            if request.body["size"] == "0":
                return 200, {"head": {"chainId": "ab", "epoch": "3"}}
            detail = fake.error(400, "precondition", reason="epoch_lost")[1]
            return fake.error(400, "failed_precondition", details=[{"debug": detail}])

        ledger = exonode.Client(self.serve(script)[0])
        self.db.execute("INSERT INTO audit_outbox_kept VALUES (1, %s, 'ab/2', 0)", [ledger.prepare("doc.edit")])
        reports: list[exonode.Restored] = []
        ledger.drain(self.outbox, on_restored=reports.append)
        self.assertEqual(reports, [exonode.Restored("ab/3", 1, 0)])
