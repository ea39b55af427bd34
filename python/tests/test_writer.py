"""Results of single events, doubt and waiting, against scripted servers."""

from __future__ import annotations

import email.utils
import pickle
import socket
import time
from datetime import datetime
from typing import Any, Callable
from unittest import mock

import exonode
from fake import ACK, Case, Request, accept, error, in_turn

Use = Callable[[exonode.Client], object]


def first_of_many(ledger: exonode.Client) -> None:
    try:
        ledger.submit_many([exonode.Event("a.b")])
    except exonode.BatchError as batch:
        assert isinstance(batch.results[0], exonode.Error)
        raise batch.results[0] from None


def guarded(ledger: exonode.Client) -> None:
    @ledger.guard("a.b")
    def run() -> None:
        pass
    run()


WRITES: dict[str, Use] = {
    "submit": lambda ledger: ledger.submit("a.b"),
    "submit_many": first_of_many,
    "guard": guarded,
    "report": lambda ledger: ledger.report(5, "failed"),
    "erase": lambda ledger: ledger.erase("why", kind="a.b"),
}
ABOVE_RATE = {"error": error(429, "queue_full", reason="workspace_rate", retry_after_millis=3000)[1]}


class Clocked(Case):
    """The clock moves only while the client pauses, so a busy machine changes nothing."""

    def setUp(self) -> None:
        super().setUp()
        self.pauses: list[float] = []
        clock = mock.Mock(sleep=self.pauses.append, monotonic=lambda: sum(self.pauses), time=time.time)
        for module in ("_transport", "_writer"):
            patch = mock.patch(f"exonode.{module}.time", clock)
            patch.start()
            self.addCleanup(patch.stop)

    def failure(self, use: Use, address: str) -> exonode.Error:
        with self.assertRaises(exonode.Error) as raised:
            use(exonode.Client(address, timeout=4))
        copied: exonode.Error = pickle.loads(pickle.dumps(raised.exception))
        return copied

    def then(self, first: Any, later: Any) -> str:
        """Returns the address of a server that gives one answer, and then always another."""
        answers = [first]
        return self.serve(lambda _: answers.pop() if answers else later)[0]


class Alone(Clocked):
    def results(self, address: str, events: list[exonode.Event]) -> list[exonode.Ack | exonode.Error]:
        with self.assertRaises(exonode.BatchError) as raised:
            exonode.Client(address).submit_many(events)
        str(raised.exception).encode()  # a log can hold it
        self.assertEqual(raised.exception.id, next(r.id for r in raised.exception.results if isinstance(r, exonode.Error)))
        return list(raised.exception.results)

    def test_an_event_that_cant_be_encoded(self) -> None:
        class Model:
            def model_dump(self) -> None:
                raise KeyError("broken")

        faults: list[dict[str, Any]] = [
            {"data": {"note": "\ud83d"}}, {"data": {"\ud83d": 1}}, {"id": "\ud83d"}, {"subject": "\ud83d"},
            {"actor": "\ud83d"}, {"data": float("nan")}, {"data": object()}, {"data": Model()}, {"causes": 7},
            {"time": datetime(2026, 1, 2)}, {"time": "today"}, {"workspace": ""}, {"attributes": {"id": "x"}},
        ]
        address, seen = self.serve()
        for fault in faults:
            fault.setdefault("id", "bad")
            bad = exonode.Event("a.b", **fault)
            with self.subTest(ascii(fault)):
                results = self.results(address, [exonode.Event("a.b", id="x"), bad, exonode.Event("a.b", id="y")])
                self.assertEqual([(type(r), r.id) for r in results],
                                 [(exonode.Ack, "x"), (exonode.EncodingError, bad.id), (exonode.Ack, "y")])
                self.assertEqual([e["id"] for e in seen[-1].body], ["x", "y"])

    def test_an_event_for_which_the_whole_request_is_refused(self) -> None:
        for refusal in (error(400, "malformed"), error(413, "too_large"), (413, b"<html>")):
            address, _ = self.serve(lambda r: refusal if any(e["id"] == "3" for e in r.body) else accept(r))
            results = self.results(address, [exonode.Event("a.b", id=str(n)) for n in range(9)])
            self.assertEqual([r.id for r in results if isinstance(r, exonode.Error)], ["3"])

    def test_a_busy_workspace_delays_no_other(self) -> None:
        def script(request: Request) -> object:
            self.assertEqual(request.headers["Exonode-Partial"], "true")
            if request.body[-1]["workspace"] == "quiet":
                waited.append(sum(self.pauses))
            return 207, {"results": [ACK if e["workspace"] == "quiet" else ABOVE_RATE for e in request.body]}

        waited: list[float] = []
        events = [exonode.Event("a.b", workspace="busy") for _ in range(1500)] + [exonode.Event("a.b", workspace="quiet")]
        *busy, quiet = self.results(self.serve(script)[0], events)
        self.assertEqual((type(quiet), waited, set(self.pauses)), (exonode.Ack, [0], {3}))
        self.assertEqual({(r.reason, r.in_doubt) for r in busy if isinstance(r, exonode.Error)}, {("workspace_rate", False)})

    def test_doubt_stays_with_its_event(self) -> None:
        unknown, leaderless = ({"error": error(503, code)[1]} for code in ("unknown_outcome", "no_leader"))
        address = self.then((503, {"results": [unknown, leaderless]}), error(503, "no_leader"))
        results = self.results(address, [exonode.Event("a.b"), exonode.Event("a.b")])
        self.assertEqual([(r.code, r.in_doubt) for r in results if isinstance(r, exonode.Error)],
                         [("unknown_outcome", True), ("no_leader", False)])


class Doubt(Clocked):
    def test_a_later_answer_doesnt_end_the_doubt(self) -> None:
        unclear = [None, (502, b""), (504, b""), (200, b'{"resu', {"Content-Length": "99"}), error(503, "unknown_outcome"),
                   error(504, "deadline_exceeded"), error(500, "internal"), error(502, "BadGateway")]
        later = {"unknown_outcome": [error(503, "no_leader"), error(503, "not_ready"), error(429, "queue_full")],
                 "unauthorized": [error(401, "unauthorized", reason="credential_expired")]}
        for name, use in WRITES.items():
            for first in unclear:
                for code, answers in later.items():
                    for answer in answers:
                        with self.subTest(name, first=first, then=answer):
                            raised = self.failure(use, self.then(first, answer))
                            self.assertEqual((raised.code, raised.in_doubt), (code, True))
                            if code == "unknown_outcome":  # a node's message says that nothing was written
                                self.assertNotIn("the node says", str(raised))
                            self.assertEqual(str(raised).count("may have been recorded"), 1)

    def test_clear_refusals_leave_no_doubt(self) -> None:
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            for name, use in WRITES.items():
                with self.subTest(name):
                    node = self.then((429, b""), error(503, "no_leader"))
                    raised = self.failure(use, f"127.0.0.1:{closed.getsockname()[1]},{node}")
                    self.assertEqual((raised.code, raised.in_doubt), ("no_leader", False))

    def test_a_verdict_on_the_id_ends_the_doubt(self) -> None:
        raised = self.failure(WRITES["submit"], self.then(None, (403, {"results": [{"error": error(403, "denied")[1]}]})))
        self.assertEqual((type(raised), raised.in_doubt), (exonode.Denied, False))

    def test_a_reused_connection_that_breaks(self) -> None:
        body = b'{"sequence": 6}'
        answers = [None, (200, body, {"Content-Length": str(len(body)), "Connection": "keep-alive"})]
        address, _ = self.serve(lambda _: answers.pop() if answers else error(503, "no_leader"))
        raised = self.failure(lambda ledger: [ledger.report(5, "failed") for _ in range(2)], address)
        self.assertEqual((raised.code, raised.in_doubt), ("unknown_outcome", True))


class RetryAfter(Clocked):
    def test_a_proxy_sets_the_pause(self) -> None:
        later = email.utils.formatdate(time.time() + 50, usegmt=True)
        for status, body in ((429, b""), (503, b"<html>"), error(429, "TooManyRequests"), error(503, "no_leader")):
            for header, least, most in (("7", 7, 7), (later, 9, 50), ("86400", 60, 60), ("soon", 0, 1), ("-1", 0, 1)):
                with self.subTest(status=status, body=body, header=header):
                    self.pauses.clear()
                    address, _ = self.serve(in_turn((status, body, {"Retry-After": header})))
                    exonode.Client(address, timeout=1000).submit("a.b")
                    self.assertTrue(least <= self.pauses[0] <= most, self.pauses)

    def test_later_calls_wait_too_but_not_at_other_addresses(self) -> None:
        proxy, seen = self.serve(lambda _: (503, b"", {"Retry-After": "50"}))
        node, _ = self.serve(in_turn(*[error(503, "no_leader")] * 2))
        ledger = exonode.Client(f"{proxy},{node}")
        ledger.submit("a.b")
        self.assertLess(sum(self.pauses), 1)
        alone = exonode.Client(proxy, timeout=4)
        for _ in range(3):
            self.assertRaises(exonode.Unavailable, alone.submit, "a.b")
        self.assertEqual(len(seen), 2)

    def test_the_error_passes_it_on(self) -> None:
        uses: dict[str, Use] = {**WRITES, "list": lambda ledger: ledger.list(), "watch": lambda ledger: ledger.watch()}
        for name, use in uses.items():
            address, seen = self.serve(lambda _: (429, b"", {"Retry-After": "50"}))
            self.assertEqual((self.failure(use, address).retry_after, len(seen)), (50, 1), name)
