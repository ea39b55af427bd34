"""PostgresOutbox sends again what a new epoch lacks."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any

import sqlalchemy.ext.asyncio

import exonode
import fake
from exonode._marks import marked
from rig import PATIENCE, Case, Site, recorded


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

    def stripped(self) -> list[str]:
        return self.column("""SELECT event::json->>'id' FROM audit_outbox_kept
            WHERE event::jsonb @> '{"exonodeerased": true}' AND NOT event::jsonb ?| '{data,subject,authid}' ORDER BY id""")

    def lost_cause(self) -> int:
        """The backup's own entries may survive a restore, so it adds several."""
        return self.ledger.submit_many(exonode.Event("doc.open") for _ in range(20))[-1].sequence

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

    def test_events_with_lost_causes_are_set_aside(self) -> None:
        safe = self.ledger.submit("doc.open").sequence
        self.site.back_up()
        lost = self.lost_cause()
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
        sequence = self.ledger.submit("doc.edit", "personal", id="1").sequence
        self.site.run("redact", str(sequence), "--reason", "a request", "--yes")
        self.deliver()
        self.assertEqual([(e.id, e.redacted) for e in self.ledger.list(kind="doc.edit")], [("1", True), ("2", False)])
        self.assertEqual((self.kept(), self.counts()), (["2"], [(1, 0)]))

    def test_an_erasure_reaches_an_event_that_returns_later(self) -> None:
        self.deliver("old", subject="ann")
        self.site.back_up()
        lost = self.lost_cause()
        self.deliver("lost", subject="ann", actor="ann")
        self.deliver("caused", subject="ann", causes=[lost])
        self.deliver("other", subject="bob")
        self.site.restore()
        self.ledger.erase("a request", subject="ann")
        self.deliver()
        self.assertEqual((self.stripped(), self.outbox.backlog().waiting), (["old", "lost", "caused"], 0))

        def returned() -> list[object]:
            return [(e.id, e.data, e.subject, e.actor) for e in self.ledger.list(kind="doc.edit") if e.id != "old"]

        want = [("lost", None, None, None), ("caused", None, None, None), ("other", {"id": "other"}, "bob", None)]
        self.assertEqual(returned(), want)
        self.site.restore()  # loses the erasure too
        self.deliver()
        self.assertEqual(returned(), want)

    def test_a_drain_strips_its_copies_of_erased_entries(self) -> None:
        self.deliver(1, subject="ann", actor="ann", attributes={"datacontenttype": "application/json", "team": "a"})
        self.deliver(2, subject="bob")
        self.ledger.drain(self.outbox)  # its cursor is now at the head
        self.ledger.erase("a request", subject="ann")
        self.ledger.drain(self.outbox)
        self.assertEqual(self.stripped(), ["1"])
        self.assertEqual(sorted(self.column("SELECT event::json FROM audit_outbox_kept ORDER BY id")[0]),
                         ["exonodeerased", "id", "source", "specversion", "team", "time", "type", "workspace"])

    def test_an_erasure_reaches_a_damaged_copy(self) -> None:
        self.deliver(1, subject="ann")
        self.db.execute("UPDATE audit_outbox_kept SET event = left(event, -2)")
        self.ledger.erase("a request", subject="ann")
        self.ledger.drain(self.outbox)
        self.assertEqual(self.column("SELECT event FROM audit_outbox_kept"), ['{"exonodeerased":true}'])

    def test_a_mark_changes_no_byte_of_the_event(self) -> None:
        self.site.back_up()
        data = '{ "n": 1.50, "text": "\\u00e9é\\"},", "exonoderesent": [1e3, {"data": 1}] }'
        event = f'{{ "exonoderesent": "0 1", "specversion": "1.0", "type": "doc.edit", "source": "s", "id": "1", "data" : {data} }}'
        self.outbox.add(self.db, event, autocommit=True)
        self.deliver()
        [before] = self.ledger.list(kind="doc.edit")
        self.site.restore()
        self.deliver()
        [after] = self.ledger.list(kind="doc.edit")
        self.assertEqual((after.data, after.raw["extra"].get("extensions"), self.counts()), (before.data, None, [(1, 0)]))
        self.assertEqual(marked(event, 2, 3),
                         f'{{"exonoderesent":"2 3","specversion": "1.0","type": "doc.edit","source": "s","id": "1","data" : {data}}}')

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
        self.assertEqual((recorded(self.ledger), self.column("SELECT event::json->'data' FROM audit_outbox_kept")), ([], [None]))


class Waiting(Case):
    """A restore has lost what the events need. Each drain uses a new outbox, which doesn't wait before its first retry."""

    def setUp(self) -> None:
        super().setUp()
        self.site = Site(policy="environment: development\nunknown_kinds: refuse\nkinds: {doc.edit: {}, doc.open: {}}\nteams: {editors: [ann]}\n")
        self.addCleanup(self.site.close)
        self.ledger = self.client_of("ann")
        self.reports: list[exonode.Restored] = []

    def client_of(self, principal: str) -> exonode.Client:
        return exonode.Client(self.site.address, token_file=self.site.directory / f"credentials/{principal}.token", timeout=PATIENCE,
                              on_history_change=lambda _: None)

    def drain(self) -> exonode.Drained:
        return self.ledger.drain(exonode.PostgresOutbox(self.url), on_restored=self.reports.append)

    def lose_the_kind(self, **fields: Any) -> None:
        self.site.run("catalog", "register", "doc.sign")
        for id in ("1", "2"):
            self.outbox.add(self.db, self.ledger.prepare("doc.sign", "personal", id=id, **fields), autocommit=True)
        self.add(self.ledger, "other")
        self.assertEqual(self.drain(), exonode.Drained(3, []))
        self.site.restore()
        with self.assertLogs("exonode", "WARNING") as logged:
            self.assertEqual(self.drain(), exonode.Drained(0, []))
        self.assertEqual(["wait in the outbox" in line for line in logged.output], [True])
        self.assertEqual([(r.restored, r.set_aside, r.waiting) for r in self.reports], [(1, 0, 2)])

    def test_waiting_events_dont_count_as_refused(self) -> None:
        self.site.back_up()
        self.lose_the_kind()
        with self.assertLogs("exonode", "WARNING"):
            self.assertEqual(self.drain(), exonode.Drained(0, []))
        backlog = self.outbox.backlog()
        self.assertEqual((backlog.waiting, backlog.refused, recorded(self.ledger)), (2, 0, ["other"]))

    def test_a_waiting_event_whose_id_is_taken_is_done(self) -> None:
        self.site.back_up()
        self.lose_the_kind()
        self.site.run("catalog", "register", "doc.sign")
        self.ledger.submit("doc.sign", "by hand", id="1")
        [event] = self.column("SELECT event::json FROM audit_outbox WHERE event::json->>'id' = '2'")
        erased = self.ledger.submit("doc.sign", event["data"], id="2", time=datetime.fromisoformat(event["time"])).sequence
        self.site.run("redact", str(erased), "--reason", "a request", "--yes")
        self.assertEqual((self.drain(), self.outbox.backlog().waiting), (exonode.Drained(2, []), 0))
        self.assertEqual(self.column("SELECT event::json->'data' FROM audit_outbox_kept ORDER BY id"), [{"id": "other"}, None])

    def test_a_second_restore_loses_a_waiting_events_cause(self) -> None:
        self.site.run("backup", "--out", "older")
        cause = self.ledger.submit_many(exonode.Event("doc.open") for _ in range(20))[-1].sequence
        self.site.back_up()
        self.lose_the_kind(causes=[cause])
        self.db.execute("DELETE FROM audit_outbox_kept")
        (self.site.directory / "older").replace(self.site.directory / "backup")
        self.site.restore()
        self.site.run("catalog", "register", "doc.sign")
        self.ledger.submit_many(exonode.Event("doc.open") for _ in range(50))  # the sequence now names another entry
        self.assertEqual([error.field for error in self.drain().postponed], ["causes"] * 2)
        self.assertEqual((self.outbox.backlog().refused, list(self.ledger.list(kind="doc.sign"))), (2, []))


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

    def test_which_refusals_of_a_marked_event_wait(self) -> None:
        refusals = {"later": fake.error(412, "precondition", reason="resend_later"), "role": fake.error(403, "unauthorized"),
                    "kind": fake.error(422, "unknown_kind"), "final": fake.error(412, "precondition", reason="selector_gone")}

        def script(request: fake.Request) -> object:
            if request.path != "/v1/events":
                return 200, {"head": {"chainId": "ab", "epoch": "3"}}
            return 207, {"results": [{"error": refusals[event["id"]][1]} for event in request.body]}

        ledger = exonode.Client(self.serve(script)[0])
        for id in refusals:
            self.outbox.add(self.db, marked(ledger.prepare("doc.edit", id=id), 2, 1), autocommit=True)
        self.add(ledger, "kind")  # has no mark
        with self.assertLogs("exonode", "WARNING"):
            self.assertEqual([error.id for error in ledger.drain(self.outbox).postponed], ["final", "kind"])
        self.assertEqual(self.column("SELECT starts_with(error, 'waiting: ') FROM audit_outbox ORDER BY id"), [True] * 3 + [False] * 2)

    def test_erasures_are_read_in_parts_and_only_from_the_same_history(self) -> None:
        def script(request: fake.Request) -> object:
            since = request.body.get("erasedSince")
            if since is None:
                return 200, {"head": {"chainId": "ab", "epoch": "3"}}
            asked.append((since, request.body["erasedFrom"]))
            return answers.pop(0)

        def part(epoch: int, erased: int, until: int) -> object:
            return 200, {"head": {"chainId": "ab", "epoch": str(epoch), "size": "30"}, "erased": [str(erased)], "erasedUntil": str(until)}

        asked: list[tuple[str, str]] = []
        answers = [fake.error(400, "invalid_argument"), (503, b"away"), part(4, 7, 30), part(3, 5, 20), part(3, 6, 30), part(3, 1, 30)]
        ledger = exonode.Client(self.serve(script)[0])
        for n in (5, 6, 7):
            self.db.execute("INSERT INTO audit_outbox_kept VALUES (%s, %s, 'ab/3', %s)", [n, ledger.prepare("doc.edit", n), n])
        for _ in range(5):
            ledger.drain(self.outbox)
        self.assertEqual(asked, [("5", "5")] * 4 + [("20", "5"), ("30", "5")])
        self.assertEqual(self.column("SELECT event::json->'data' FROM audit_outbox_kept ORDER BY id"), [None, None, 7])

    def test_a_ledger_that_never_had_the_epoch_gets_everything(self) -> None:
        def script(request: fake.Request) -> object:
            if request.path == "/v1/events":
                return fake.accept(request)
            if request.body["size"] == "0":
                return 200, {"head": {"chainId": "ab", "epoch": "3"}}
            detail = fake.error(400, "precondition", reason="epoch_lost")[1]
            return fake.error(400, "failed_precondition", details=[{"debug": detail}])

        address, seen = self.serve(script)
        ledger = exonode.Client(address)
        self.db.execute("INSERT INTO audit_outbox_kept VALUES (1, %s, 'ab/2', 0, to_timestamp(1700000000.123))", [ledger.prepare("doc.edit")])
        reports: list[exonode.Restored] = []
        ledger.drain(self.outbox, on_restored=reports.append)
        self.assertEqual(reports, [exonode.Restored("ab/3", 1, 0)])
        self.assertEqual([request.body[0]["exonoderesent"] for request in seen if request.path == "/v1/events"], ["2 1700000000123"])
