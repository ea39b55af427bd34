"""Events leave a node that is silent or has no leader, and stay at one that is slow."""

from __future__ import annotations

import os
import socket
import ssl
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import TestCase, mock

import exonode
from exonode._leaving import HAS_LEADER, NO_LEADER, UNSTATED, Answer, Departure, NodeState, destination, probe_every
from exonode._prober import Prober
from exonode._waits import Wait
from fake import Case, Request, accept


class FakeNode:
    def __init__(self, case: Case, tls: ssl.SSLContext | None) -> None:
        self.frozen = False
        self.leader: str | None = "true"
        self.holds = 0
        """It answers events only after this many further probes."""
        self._over = False
        self.changed = threading.Condition()
        self.address, self._seen = case.serve(self._answer, tls, probes=True)
        case.addCleanup(self._end)

    def requests(self, path: str) -> list[Request]:
        return [request for request in self._seen if request.path == path]

    def release(self) -> None:
        with self.changed:
            self.holds = 0
            self.changed.notify_all()

    def _end(self) -> None:
        with self.changed:
            self._over = True
            self.changed.notify_all()

    def _answer(self, request: Request) -> Any:
        with self.changed:
            self.changed.notify_all()
            self.changed.wait_for(lambda: self._over or not self.frozen)
            if request.path == "/livez":
                self.holds -= 1
                self.changed.notify_all()
            else:
                self.changed.wait_for(lambda: self._over or self.holds <= 0)
        if self._over:
            return None
        if request.path == "/livez":
            return 200, b"ok\n", {"Exonode-Has-Leader": self.leader} if self.leader else {}
        return accept(request)


class Leaving(Case):
    def setUp(self) -> None:
        super().setUp()
        patch = mock.patch("exonode._transport._FIRST_LIMIT", 60)  # so that only the rule moves events
        patch.start()
        self.addCleanup(patch.stop)

    def cluster(self, tls: ssl.SSLContext | None = None, **options: Any) -> exonode.Client:
        """Returns a client that has written to the first of three nodes."""
        self.nodes = [FakeNode(self, tls) for _ in range(3)]
        ledger = exonode.Client([node.address for node in self.nodes], token="exo_secret", timeout=120, **options)
        self.addCleanup(ledger.close)
        ledger.submit("a.b")
        return ledger

    def events(self) -> list[int]:
        return [len(node.requests("/v1/events")) for node in self.nodes]

    def lose_leader(self, node: FakeNode) -> None:
        node.leader = "false"
        node.holds = 1_000_000

    def test_a_frozen_node(self) -> None:
        ledger = self.cluster()
        self.nodes[0].frozen = self.nodes[1].frozen = True
        ledger.submit("a.b")
        ledger.submit("a.b")
        self.assertEqual(self.events(), [2, 0, 2])
        self.assertNotIn("Authorization", self.nodes[2].requests("/livez")[0].headers)

    def test_a_node_without_a_leader(self) -> None:
        ledger = self.cluster()
        self.lose_leader(self.nodes[0])
        self.nodes[1].leader = None
        ledger.submit("a.b")
        self.assertEqual(self.events(), [2, 0, 1])

    def test_without_the_rule_events_wait(self) -> None:
        with mock.patch("exonode._prober.destination", return_value=None) as rule:
            ledger = self.cluster()
            self.nodes[0].leader = "false"
            self.nodes[0].holds = 8
            ledger.submit("a.b")
        self.assertTrue(rule.called)
        self.assertEqual(self.events(), [2, 0, 0])

    def test_a_slow_node(self) -> None:
        for leader in ("true", None):
            with self.subTest(leader):
                ledger = self.cluster()
                self.nodes[0].leader = leader
                self.nodes[0].holds = 8
                ledger.submit("a.b")
                self.assertEqual(self.events(), [2, 0, 0])

    def test_many_threads_share_the_probes(self) -> None:
        ledger = self.cluster()
        self.nodes[0].frozen = True
        with ThreadPoolExecutor(4) as pool:
            acks = list(pool.map(ledger.submit, ["a.b"] * 4))
        self.assertEqual(len(acks), 4)
        self.assertEqual(sum(self.events()[1:]), 4)
        self.assertLess(len(self.nodes[0].requests("/livez")), 4)

    def test_a_handshake_that_hangs(self) -> None:
        with tempfile.TemporaryDirectory() as folder, socket.create_server(("127.0.0.1", 0)) as silent:
            key, cert = Path(folder, "key"), Path(folder, "cert")
            request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1".split()
            subprocess.run([*request, "-keyout", key, "-out", cert], check=True, capture_output=True)
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(cert, key)
            other = FakeNode(self, tls)
            addresses = [f"127.0.0.1:{silent.getsockname()[1]}", other.address]
            with exonode.Client(addresses, tls_ca=cert, timeout=120) as ledger, self.assertLogs("exonode", "DEBUG") as logs:
                ledger.submit("a.b")
        self.assertIn("it stopped answering", logs.output[0])

    def test_each_node_is_left_once(self) -> None:
        def onwards(nodes: list[NodeState], at: int) -> Departure | None:
            has_arrived = self.events()[at] > (at == 0)
            return Departure((at + 1) % 3, "a test") if has_arrived else None

        ledger = self.cluster()
        first = self.nodes[0]
        for node in self.nodes:
            self.lose_leader(node)
        with ThreadPoolExecutor(1) as pool:
            with mock.patch("exonode._prober.destination", onwards), first.changed:
                ack = pool.submit(ledger.submit, "a.b")
                first.changed.wait_for(lambda: self.events()[0] >= 3, 60)
            for node in self.nodes[1:]:
                node.leader = "true"
                node.release()
            ledger.submit("a.b")  # this one leaves, so the other has had time for that too
            first.release()
            ack.result()
        self.assertEqual(self.events()[0], 4)
        self.assertEqual(sum(self.events()), 7)

    def test_a_forked_child(self) -> None:
        ledger = self.cluster()
        self.nodes[0].frozen = True
        child = os.fork()
        if not child:
            try:
                ledger.submit("a.b")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(sum(self.events()[1:]), 1)
        self.assertTrue(self.nodes[0].requests("/livez"))


def waited(seconds: float, *, trip: float = 0.001, size: int = 100, rate: int = 0, other: float = 0.001) -> list[NodeState]:
    """Returns two nodes. The first has ignored its probe for some time, and the second has answered its own."""
    own, near = NodeState(), NodeState()
    own.restart(0)
    own.note_bytes(rate, 1)
    if trip:
        own.note_trip(trip)
    own.restart(1)
    own.unanswered = 1.2
    own.advance(seconds, size)
    near.last = Answer(1.2, other, HAS_LEADER)
    return [own, near]


class Rule(TestCase):
    def test_how_long_a_probe_may_take(self) -> None:
        cases: dict[str, tuple[float, dict[str, Any]]] = {
            "on a LAN": (0.154, {}),
            "80 ms away": (0.47, {"trip": 0.08}),
            "300 ms away": (1.35, {"trip": 0.3}),
            "at an unknown distance": (1.35, {"trip": 0}),
            "if the other is slow too": (1.05, {"other": 0.3}),
            "behind an upload": (3.0, {"size": 200_000}),
            "behind an upload on a fast link": (0.2, {"size": 200_000, "rate": 1_000_000}),
        }
        for name, (limit, known) in cases.items():
            with self.subTest(name):
                self.assertIsNone(destination(waited(limit - 0.01, **known), 0))
                self.assertEqual(destination(waited(limit + 0.01, **known), 0), (1, "it stopped answering"))

    def test_an_earlier_answer_proves_nothing(self) -> None:
        nodes = waited(5)
        nodes[0].unanswered = 1.3
        self.assertIsNone(destination(nodes, 0))

    def test_leaders(self) -> None:
        for leaders, overdue, to in [
            ([NO_LEADER, UNSTATED, HAS_LEADER], 0.1, 2),
            ([NO_LEADER, UNSTATED, NO_LEADER], 5, None),
            ([UNSTATED, HAS_LEADER, HAS_LEADER], 5, None),
            ([NO_LEADER, HAS_LEADER, NO_LEADER], 0.5, None),
            ([NO_LEADER, HAS_LEADER, NO_LEADER], 1, 1),
        ]:
            with self.subTest(leaders=leaders, overdue=overdue):
                nodes = [NodeState() for _ in leaders]
                for node, leader in zip(nodes, leaders):
                    node.last = Answer(0.2, 0.001, leader)
                nodes[0].advance(overdue, 100)
                departure = destination(nodes, 0)
                self.assertEqual(departure and departure.to, to)

    def test_probes_become_rare(self) -> None:
        self.assertEqual([probe_every(overdue) for overdue in (0, 1, 5, 60)], [0.1, 0.1, 0.5, 1])

    def test_a_frozen_client_blames_no_node(self) -> None:
        prober = Prober(2, mock.Mock(), mock.Mock())
        prober._nodes = waited(0.02)
        wait = Wait(100)
        prober._waits[0].add(wait)
        with mock.patch.object(prober, "_start_round"):
            prober._check(60)
            self.assertIsNone(wait.departure)
            for _ in range(7):
                prober._check(60)
        self.assertTrue(wait.departure)
