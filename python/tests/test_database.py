"""PostgresOutbox in databases that hide rows, reuse row numbers, or are slow."""

from __future__ import annotations

from typing import Any

import psycopg

import exonode
import fake
from rig import Case, recorded


class HiddenRows(Case):
    def setUp(self) -> None:
        super().setUp()
        _, self.ledger = self.start_site()
        self.db.execute(f"CREATE ROLE {self.database} LOGIN; GRANT ALL ON audit_outbox, audit_outbox_kept TO {self.database}")
        self.limited = self.url.replace("postgres@", self.database + "@")

    def test_row_security_is_reported_until_its_advice_is_followed(self) -> None:
        self.db.execute("""ALTER TABLE audit_outbox ENABLE ROW LEVEL SECURITY;
            CREATE POLICY own ON audit_outbox USING (strpos(event, 'visible') > 0)""")
        self.add(self.ledger, "visible", "hidden")
        outbox = exonode.PostgresOutbox(self.limited)
        self.assertRaisesRegex(exonode.SettingsError, "row-level security", outbox.backlog)
        with self.assertRaisesRegex(exonode.SettingsError, "row-level security") as caught:
            self.ledger.drain(outbox)
        advice = str(caught.exception).partition("as after ")[2].partition(";")[0]
        self.assertEqual(recorded(self.ledger), ["visible"])
        self.assertEqual(exonode.PostgresOutbox(self.limited, allow_hidden=True).backlog().waiting, 0)
        self.assertEqual(self.outbox.backlog().waiting, 1)  # the owner sees all rows
        self.db.execute(advice.replace("the_role", self.database))
        self.assertEqual(self.ledger.drain(outbox).delivered, 1)

    def test_other_rules_that_hide_rows(self) -> None:
        outbox = exonode.PostgresOutbox(self.limited)
        for table in ("audit_outbox", "audit_outbox_kept"):
            for rules in (["TO postgres USING (true)"], ["FOR INSERT WITH CHECK (true)"], ["USING (true)", "AS RESTRICTIVE USING (id > 9)"]):
                with self.subTest(table=table, rules=rules):
                    self.db.execute(f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
                    for n, rule in enumerate(rules):
                        self.db.execute(f"DROP POLICY IF EXISTS p{n} ON {table}; CREATE POLICY p{n} ON {table} {rule}")
                    self.assertRaisesRegex(exonode.SettingsError, f"events in {table} from", outbox.backlog)
            self.db.execute(f"DROP POLICY p1 ON {table}")
            self.assertEqual(outbox.backlog().waiting, 0)

    def test_delivery_outlasts_a_check_that_isnt_permitted(self) -> None:
        self.db.execute("REVOKE SELECT ON pg_policy FROM public")
        self.add(self.ledger, 1)
        self.assertRaisesRegex(exonode.SettingsError, "can't check", self.ledger.drain, exonode.PostgresOutbox(self.limited))
        self.assertEqual(recorded(self.ledger), ["1"])

    def test_a_schema_per_tenant(self) -> None:
        self.db.execute(f"CREATE SCHEMA acme; SET search_path = acme; {self.outbox.schema}")
        self.add(self.ledger, "stranded")
        self.assertRaisesRegex(exonode.SettingsError, "acme.audit_outbox", self.outbox.backlog)
        self.assertRaisesRegex(exonode.SettingsError, "acme.audit_outbox", self.ledger.drain, self.outbox)
        self.ledger.drain(exonode.PostgresOutbox(self.url, table="acme.audit_outbox"))
        self.outbox = exonode.PostgresOutbox(self.url, table="public.audit_outbox")
        self.add(self.ledger, "shared")
        self.ledger.drain(self.outbox)
        self.assertEqual(recorded(self.ledger), ["stranded", "shared"])


class ReusedNumbers(Case, fake.Case):
    """While the ledger answers, the row's number passes to another event, as in a failover. test/senders has real ones."""

    def test_no_answer_affects_the_new_event(self) -> None:
        answers: list[object] = [fake.ACK, {"error": fake.error(409, "conflict")[1]}]
        for answer in answers:
            def script(request: fake.Request) -> Any:
                if request.path != "/v1/events":
                    return 200, {"head": {"chainId": "ab", "epoch": "1"}}
                if request.body[0]["id"] == "new":
                    return 200, {"results": [dict(fake.ACK, sequence=8)]}
                self.db.execute("UPDATE audit_outbox SET event = %s", [ledger.prepare("doc.edit", id="new")])
                return 200, {"results": [answer]}

            address, seen = self.serve(script)
            ledger = exonode.Client(address)
            self.db.execute("TRUNCATE audit_outbox_kept")
            self.add(ledger, "old")
            ledger.drain(self.outbox)
            self.assertEqual([request.body[0]["id"] for request in seen if request.path == "/v1/events"], ["old", "new"])
            self.assertEqual(self.column("SELECT sequence FROM audit_outbox_kept"), [8])


class SlowStatements(Case):
    def test_the_limit_doubles_until_a_statement_passes(self) -> None:
        outbox = exonode.PostgresOutbox(self.url, timeout=2)
        with psycopg.connect(self.url) as blocker:
            blocker.execute("LOCK audit_outbox")
            for limit in (2, 4):
                self.assertRaisesRegex(TimeoutError, f"within {limit} s", outbox.backlog)
        self.assertEqual(outbox.backlog().waiting, 0)
