"""Settings, failover and reading, against scripted servers."""

from __future__ import annotations

import json
import os
import pickle
import tempfile
from pathlib import Path
from typing import Any
from unittest import mock

import exonode
from fake import ACK, Case, Request, accept, error, in_turn

TOKEN = "exo_id_s3cret"
STREAM = {"Content-Type": "text/event-stream"}


def entry(n: int) -> dict[str, object]:
    return {**ACK, **dict.fromkeys(("workspace", "source", "id", "kind", "principal"), "x"), "sequence": n, "payload": {}}


def message(n: int) -> bytes:
    return f"id: {n}-2\ndata: {json.dumps(entry(n))}\n\n".encode()


class Settings(Case):
    def file(self, content: bytes) -> Path:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        path = Path(directory.name, "app.token")
        path.write_bytes(content)
        return path

    def test_token_files_as_people_save_them(self) -> None:
        address, seen = self.serve()
        os.environ["EXONODE_TOKEN"] = "exo_the_file_wins"
        for text in ("%s\r\n", "Bearer %s", 'export EXONODE_TOKEN="%s"\n', "$env:EXONODE_TOKEN = '%s'", '{"token": "%s"}'):
            for encoding in ("utf-8", "utf-8-sig", "utf-16"):
                os.environ["EXONODE_TOKEN_FILE"] = str(self.file((text % TOKEN).encode(encoding)))
                exonode.Client(address).submit("a.b")
                self.assertEqual(seen[-1].headers["Authorization"], "Bearer " + TOKEN, (text, encoding))

    def test_replaced_token(self) -> None:
        (address, seen), path = self.serve(), self.file(b"exo_old_1")
        ledger = exonode.Client(address, token_file=path)
        path.write_bytes(b"")
        with self.assertLogs("exonode", "WARNING"):
            ledger.submit("a.b")
        path.write_text(TOKEN)
        ledger.submit("a.b")
        self.assertEqual([r.headers["Authorization"] for r in seen], ["Bearer exo_old_1", "Bearer " + TOKEN])

    def test_a_refused_token_is_read_again(self) -> None:
        expired = error(401, "unauthorized", reason="credential_expired")
        for name, refusal in (("request", expired), ("event", (200, {"results": [{"error": expired[1]}]}))):
            path = self.file(b"exo_old_1")

            def script(request: Request) -> object:
                if request.headers["Authorization"] == "Bearer " + TOKEN:
                    return accept(request)
                path.write_text(TOKEN)
                return refusal
            address, seen = self.serve(script)
            with self.subTest(name):
                self.assertEqual(exonode.Client(address, token_file=path).submit("a.b").sequence, 7)
                self.assertEqual([r.body for r in seen], [seen[0].body] * 2)

    def test_a_refusal_repeats_a_failed_read(self) -> None:
        address, seen = self.serve(in_turn(error(401, "unauthorized", reason="credential_unknown")))
        path = self.file(b"exo_old_1")
        ledger = exonode.Client(address, token_file=path)
        path.write_text(TOKEN)
        reads = [exonode.SettingsError("too many open files"), TOKEN]
        with mock.patch("exonode._settings._read", side_effect=reads), self.assertLogs("exonode", "WARNING"):
            ledger.submit("a.b")
        self.assertEqual([r.headers["Authorization"] for r in seen], ["Bearer exo_old_1", "Bearer " + TOKEN])

    def test_a_missing_file_keeps_the_token(self) -> None:
        (address, seen), path = self.serve(), self.file(TOKEN.encode())
        ledger = exonode.Client(address, token_file=path)
        path.unlink()
        ledger.submit("a.b")
        self.assertEqual(seen[0].headers["Authorization"], "Bearer " + TOKEN)

    def test_the_token_file_may_appear_late(self) -> None:
        address, seen = self.serve()
        for path in (self.file(b""), self.file(b"").with_name("missing")):
            seen.clear()
            impatient = exonode.Client(address, token_file=path, timeout=0.2)
            ledger = exonode.Client(address, token_file=path)
            self.assertIn('"type":"a.b"', ledger.prepare("a.b"))
            with self.assertRaisesRegex(exonode.Unavailable, "token file .* is missing or empty") as raised:
                impatient.submit("a.b")
            self.assertEqual((raised.exception.in_doubt, seen), (False, []))
            with mock.patch("exonode._transport.sleep", lambda *_: path.write_text(TOKEN)):
                ledger.submit("a.b")
            self.assertEqual([r.headers["Authorization"] for r in seen], ["Bearer " + TOKEN])
        self.assertRaisesRegex(exonode.SettingsError, "token file", exonode.Client, token_file=path.parent / "typo/token")

    def test_a_watch_outlives_its_token(self) -> None:
        expired = error(401, "unauthorized", reason="credential_expired")
        end = f"event: error\ndata: {json.dumps(expired[1])}\n\n".encode()
        streams = [(200, b"id: 0-2\n\n" + message(n) + end, STREAM) for n in (1, 2)]
        (address, seen), path = self.serve(in_turn(*streams, expired)), self.file(b"exo_old_1")
        with exonode.Client(address, token_file=path).watch() as watch:
            self.assertEqual(next(watch).sequence, 1)
            path.write_text(TOKEN)
            self.assertEqual(next(watch).sequence, 2)
            self.assertRaises(exonode.Unauthorized, next, watch)  # nothing has replaced the second token
        self.assertEqual((seen[1].headers["Authorization"], seen[1].headers["Last-Event-ID"]), ("Bearer " + TOKEN, "1-2"))

    def test_mistakes_are_named_without_secrets(self) -> None:
        for name, value, reason in [
            ("ADDR", "", "is empty"), ("ADDR", "node1", "want host:port"), ("ADDR", "http://n:1/ui/", "without a path"),
            ("ADDR", "n:99999", "want host:port"), ("ADDR", "https://me:s3cret@n:1", "user name"),
            ("TOKEN", f"{TOKEN} {TOKEN}", "one token"), ("TOKEN", "s3cret", "begins with exo_"),
            ("TOKEN_FILE", TOKEN, "is a token, not a path"), ("TOKEN_FILE", str(self.file(b"\xff\0")), "is not text"),
            ("TLS_CA", str(self.file(b"s3cret")), "no certificate"), ("CLIENT_CERT", "c.pem", "needs its key"),
            ("TIMEOUT", "30", "such as 30s"),
        ]:
            with self.subTest(name=name, value=value), mock.patch.dict(os.environ, {"EXONODE_" + name: value}):
                with self.assertRaisesRegex(exonode.SettingsError, reason) as raised:
                    exonode.Client()
                self.assertNotIn("s3cret", str(raised.exception))

    def test_the_token_goes_only_to_the_address(self) -> None:
        other, leaked = self.serve()
        os.environ.update({name: "http://" + other for name in ("http_proxy", "HTTP_PROXY", "ALL_PROXY")}, no_proxy="")
        for status in (301, 302, 303, 307, 308):
            address, seen = self.serve(lambda _: (status, b"", {"Location": f"http://{other}/v1/events"}))
            ledger = exonode.Client(address, token=TOKEN)
            uses: list[Any] = [lambda: ledger.submit("a.b"), ledger.list, ledger.watch, lambda: ledger.receipt(1)]
            for use in uses:
                self.assertRaisesRegex(exonode.Unavailable, "follows no redirect", use)
            self.assertEqual(len(seen), 4)
        self.assertEqual(leaked, [])


class Retries(Case):
    def test_failover_repeats_the_same_event(self) -> None:
        servers = [self.serve(in_turn(answer)) for answer in (
            None, error(503, "unknown_outcome"), (502, b"<html>"), (200, b'{"resu', {"Content-Length": "99"}))]
        os.environ["EXONODE_ADDR"] = ", ".join(address for address, _ in servers) + ","
        ack = exonode.Client().submit("a.b", {"n": 1})
        self.assertEqual([r.body[0]["id"] for _, seen in servers for r in seen], [ack.id] * 5)

    def test_only_undecided_events_are_repeated(self) -> None:
        results = [ACK, {"error": error(429, "queue_full")[1]}, {"error": error(403, "denied", sequence=3)[1]}]
        address, seen = self.serve(in_turn((207, {"results": results})))
        with self.assertRaises(exonode.BatchError) as raised:
            exonode.Client(address).submit_many(exonode.Event("a.b", id=id) for id in "xyz")
        self.assertEqual([e["id"] for e in seen[1].body], ["y"])
        copied = pickle.loads(pickle.dumps(raised.exception))
        self.assertEqual([(type(r), r.id, r.sequence) for r in copied.results],
                         [(exonode.Ack, "x", 7), (exonode.Ack, "y", 7), (exonode.Denied, "z", 3)])

    def test_a_workspace_above_its_rate_stays_at_its_node(self) -> None:
        first, seen = self.serve(in_turn(error(429, "queue_full", reason="workspace_rate")))
        second, elsewhere = self.serve(in_turn())
        exonode.Client(f"{first},{second}").submit("a.b", {"n": 1})
        self.assertEqual((len(seen), len(elsewhere)), (2, 0))

    def test_an_error_has_its_reason(self) -> None:
        address, _ = self.serve(lambda _: error(401, "unauthorized", reason="credential_expired"))
        with self.assertRaises(exonode.Unauthorized) as raised:
            exonode.Client(address).submit("a.b")
        self.assertEqual(raised.exception.reason, "credential_expired")

    def test_giving_up_names_the_id(self) -> None:
        address, seen = self.serve(lambda _: error(503, "no_leader"))
        with self.assertRaisesRegex(exonode.Unavailable, address + ": the node says no_leader") as raised:
            exonode.Client(address, timeout=0.5).submit("a.b")
        self.assertEqual(raised.exception.id, seen[0].body[0]["id"])

    def test_another_program_is_no_permit(self) -> None:
        address, _ = self.serve(lambda _: (200, {"ok": True}))
        run = exonode.Client(address).guard("a.b")(lambda: "it ran")
        self.assertRaisesRegex(exonode.Unavailable, "not that of Exonode's API", run)


class Reading(Case):
    def test_an_empty_page_is_not_the_end(self) -> None:
        address, seen = self.serve(in_turn((200, {"entries": [], "next_page_token": "p"}), (200, {"entries": [entry(1)]})))
        self.assertEqual([e.sequence for e in exonode.Client(address).list(text="a&b")], [1])
        self.assertIn("text=a%26b&limit=1000&page_token=p", seen[1].path)
        self.assertRaisesRegex(ValueError, "subject is empty", exonode.Client(address).list, subject="")

    def test_a_person_and_the_doubts_of_all_pages(self) -> None:
        address, seen = self.serve(in_turn(
            (200, {"entries": [], "next_page_token": "p", "undecided": 1, "hints": ["a"]}),
            (200, {"entries": [], "undecided": 2, "hints": ["a", "b"]})))
        listing = exonode.Client(address).list(person=["patient/1", "Ann"])
        self.assertEqual((list(listing), listing.undecided, listing.hints), ([], 3, ("a", "b")))
        self.assertIn("person=patient%2F1%0AAnn", seen[0].path)
        self.assertRaisesRegex(ValueError, "person is empty", exonode.Client(address).erase, "r", kind="a.b", person=[])

    def test_a_large_filter_is_no_outage(self) -> None:
        address, seen = self.serve(lambda _: (414, b"URI too long"))
        for size in (100_000, 1000):
            self.assertRaisesRegex(exonode.Refused, "filter is too large", exonode.Client(address).list, where="x" * size)
        self.assertEqual(len(seen), 1)

    def test_the_notice_of_a_long_search_stays(self) -> None:
        address, _ = self.serve(in_turn(
            (200, {"entries": [], "next_page_token": "p", "notice": "long"}), (200, {"entries": []}), (200, {"entries": []})))
        listing = exonode.Client(address).list(text="a")
        self.assertEqual((listing.notice, list(listing), listing.notice), ("long", [], "long"))
        self.assertEqual(exonode.Client(address).list(text="a").notice, "")

    def test_watch_resumes_after_the_last_whole_message(self) -> None:
        stopping = b'event: error\ndata: {"code": "not_ready", "message": "stopping"}\n\n'
        address, seen = self.serve(in_turn(
            (200, b": watching\nid: 3-2\n\n", STREAM), (200, b":\n\n" + message(4) + message(5)[:-1], STREAM),
            (200, b":\n\n" + message(5) + stopping, STREAM), (200, b":\n\n", {**STREAM, "Exonode-Partial": "true"})))
        with exonode.Client(address).watch() as watch:
            self.assertEqual([next(watch).sequence, next(watch).sequence], [4, 5])
            self.assertRaisesRegex(exonode.Unauthorized, "lost the right", next, watch)
        self.assertEqual([r.headers.get("Last-Event-ID") for r in seen], [None, "3-2", "4-2", "5-2"])

    def test_watch_reports_a_stale_node_once(self) -> None:
        end = b':\n\nevent: error\ndata: {"code": "no_leader", "reason": "node_stale", "message": "cut off"}\n\n'
        marked = (200, end, {**STREAM, "Exonode-Stale": "true"})
        address, _ = self.serve(in_turn((200, end, STREAM), marked, marked, (200, b":\n\n" + message(4), STREAM)))
        told: list[exonode.Unavailable | None] = []
        with exonode.Client(address).watch(on_outage=told.append) as watch, self.assertLogs("exonode", "WARNING") as logged:
            self.assertEqual(next(watch).sequence, 4)
        self.assertEqual([e and e.reason for e in told], ["node_stale", None])
        self.assertEqual(len(logged.output), 2)

    def test_guard_warns_of_a_stale_node(self) -> None:
        address, _ = self.serve(in_turn(*[error(503, "no_leader", reason="node_stale")] * 3))

        @exonode.Client(address).guard("a.b")
        def guarded() -> None:
            pass

        with self.assertLogs("exonode", "WARNING") as logged:
            guarded()
        self.assertEqual(["no up-to-date node" in line for line in logged.output], [True])

    def test_stale_watch(self) -> None:
        address, seen = self.serve(in_turn((200, b":\n\n" + message(4), STREAM)))
        with exonode.Client(address).watch(kind="a.b", consistency="stale") as watch:
            self.assertEqual(next(watch).sequence, 4)
        self.assertEqual([r.path for r in seen], ["/v1/watch?kind=a.b&consistency=stale"])

    def test_watch_warns_of_an_unreadable_entry(self) -> None:
        down = (200, b':\n\nevent: error\ndata: {"code": "not_ready", "message": "the archive is down"}\n\n', STREAM)
        address, _ = self.serve(in_turn(down, down, (200, b":\n\n" + message(4), STREAM)))
        with exonode.Client(address).watch() as watch, self.assertLogs("exonode", "WARNING") as logged:
            self.assertEqual(next(watch).sequence, 4)
        self.assertIn("the archive is down", logged.output[0])


class Selections(Case):
    def test_only_a_complete_extract_becomes_a_file(self) -> None:
        start = (b'{"format":"exonode-extract/1","selection":{"filter":{"text":"a","time_to":"2030"}}}\n'
                 b'{"sequence":3,"entry":%s}\n' % (b"1" * 5000))
        whole = start + b'{"sequence":4,"explains":true}\n{"size":9}\n'
        failed = start + b'{"error":{"code":"unauthorized","message":"no"}}\n'
        address, seen = self.serve(in_turn(error(503, "not_ready"), *[
            (200, body, {"Content-Type": "application/x-ndjson"}) for body in (whole, start, whole[:-2], failed)]))
        ledger = exonode.Client(address)
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "acme.jsonl")
            ledger.extract(path, workspace="acme", start=2)
            self.assertEqual(seen[-1].path, "/v1/extract?from=2&workspace=acme&steps=true")
            self.assertRaisesRegex(exonode.SettingsError, "pass text='a', or", ledger.extract, path, previous=path)
            self.assertRaisesRegex(exonode.SettingsError, "pass text='a', or", ledger.extract, path, text="b", previous=path)
            for raised in (exonode.Unavailable, exonode.Unavailable, exonode.Unauthorized):
                self.assertRaises(raised, ledger.extract, path, text="a", previous=path)
            self.assertEqual((seen[-1].path, seen[-1].body), ("/v1/extract?text=a&steps=true&previous_size=9", {"keep": [3]}))
            self.assertEqual(([*Path(folder).iterdir()], path.read_bytes()), ([path], whole))

    def test_the_next_extract_keeps_only_the_entries(self) -> None:
        whole = b'{"format":"exonode-extract/1+steps","selection":{}}\n{"sequence":3}\n{"step":"a"}\n{"size":9}\n'
        address, seen = self.serve(in_turn(*[(200, whole, {"Content-Type": "application/x-ndjson"})] * 2))
        ledger = exonode.Client(address)
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "acme.jsonl")
            ledger.extract(path, steps=False, complete=False)
            self.assertEqual(seen[-1].path, "/v1/extract?complete=false&steps=false")
            ledger.extract(path, text="a", previous=path)
            self.assertEqual((seen[-1].path, seen[-1].body), ("/v1/extract?text=a&steps=true&previous_size=9", {"keep": [3]}))

    def test_a_customers_client_extracts_only_its_workspace(self) -> None:
        whole = b'{"format":"exonode-extract/1","selection":{}}\n{"size":9}\n'
        address, seen = self.serve(in_turn((200, whole, {"Content-Type": "application/x-ndjson"})))
        with tempfile.TemporaryDirectory() as folder:
            exonode.Client(address, workspace="acme").extract(Path(folder, "acme.jsonl"))
        self.assertEqual(seen[-1].path, "/v1/extract?workspace=acme&steps=true")

    def test_an_extract_says_where_it_ends(self) -> None:
        whole = b'{"format":"exonode-extract/2","selection":{}}\n{"size":9}\n'
        address, seen = self.serve(in_turn((200, b"\n\n" + whole, {"Content-Type": "application/x-ndjson", "Exonode-Complete-To": "2030"})))
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "acme.jsonl")
            self.assertEqual(exonode.Client(address).extract(path, workspace="acme", complete=True), "2030")
            self.assertEqual((seen[-1].path, path.read_bytes()), ("/v1/extract?workspace=acme&complete=true&steps=true", whole))

    def test_unset_filters_select_nothing(self) -> None:
        address, seen = self.serve()
        ledger = exonode.Client(address)
        cases: list[dict[str, Any]] = [{"subject": None}, {"subject": ""}, {"stop": 0}]
        for unset in cases:
            self.assertRaisesRegex(ValueError, "is empty", ledger.extract, "unwritten", kind="a.*", **unset)
            self.assertRaisesRegex(ValueError, "is empty", ledger.erase, "why", kind="a.*", **unset)
        self.assertEqual(seen, [])
