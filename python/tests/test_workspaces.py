"""The workspace that each method sends, against a scripted server."""

from __future__ import annotations

import copy
import inspect
import os
import pickle
import tempfile
from pathlib import Path
from typing import Any, Callable
from urllib.parse import parse_qsl, urlsplit

import exonode
from fake import Case, error

ALL = "(all)"


class Workspaces(Case):
    def setUp(self) -> None:
        super().setUp()
        self.address, self.seen = self.serve(lambda _: error(404, "not_found"))
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.arguments = {"extract": [Path(folder.name, "extract")], "erase": ["why"]}

    def selections(self, ledger: exonode.Client) -> list[Callable[..., str]]:
        """Finds the methods that take filters. Each result calls one, and returns the workspace that the server got."""
        def sender(name: str) -> Callable[..., str]:
            def send(**filters: Any) -> str:
                self.seen.clear()
                with self.assertRaises(exonode.NotFound, msg=name):
                    getattr(ledger, name)(*self.arguments.get(name, []), **{"subject": "patient/17", **filters})
                request, = self.seen
                sent = request.body["selection"] if request.body else dict(parse_qsl(urlsplit(request.path).query, True))
                return str(sent.get("workspace", ALL))
            return send
        methods = inspect.getmembers(exonode.Client, inspect.isfunction)
        names = [name for name, method in methods if name[0] != "_" and "filters" in inspect.signature(method).parameters]
        self.assertGreaterEqual(len(names), 5)
        return [sender(name) for name in names]

    def test_a_configured_workspace_narrows_every_selection(self) -> None:
        given = exonode.Client(self.address, workspace="acme")
        assigned = exonode.Client(self.address)
        assigned.workspace = "acme"
        os.environ["EXONODE_WORKSPACE"] = "acme"
        for ledger in given, assigned, exonode.Client(self.address), exonode.Client(self.address, workspace=None):
            for send in self.selections(ledger):
                self.assertEqual(send(), "acme")
                for kind in "governance.call", "auth.attempt", "cluster.create", "cluster.job.*":
                    self.assertEqual(send(kind=kind), "acme")
                for kind in "cluster.leader", "cluster.peer.*":
                    self.assertRaisesRegex(ValueError, 'workspace="system"', send, kind=kind)
                self.assertEqual(send(workspace="globex"), "globex")
                self.assertEqual(send(workspace=exonode.ALL_WORKSPACES), ALL)
                self.assertEqual(send(workspace="system", kind="chain.redact"), "system")
                for of_system in {"kind": "chain.redact"}, {"kind": "governance.*"}, {"verdict": "Deny"}, {"verdict": "waits"}:
                    self.assertRaisesRegex(ValueError, 'workspace="system"', send, **of_system)

    def test_default_narrows_only_if_it_was_given(self) -> None:
        for send in self.selections(exonode.Client(self.address)):
            self.assertEqual(send(), ALL)
        for send in self.selections(exonode.Client(self.address, workspace="default")):
            self.assertEqual(send(), "default")

    def test_an_unset_workspace_is_refused(self) -> None:
        for ledger in exonode.Client(self.address), exonode.Client(self.address, workspace="acme"):
            for unset in None, "":
                for send in self.selections(ledger):
                    self.assertRaisesRegex(ValueError, "workspace is empty", send, workspace=unset)
                for write in ledger.submit, ledger.prepare:
                    self.assertRaises(exonode.EncodingError, write, "a.b", workspace=unset)
                    self.assertRaises(exonode.EncodingError, write, "a.b", attributes={"workspace": unset})
                    self.assertRaises(exonode.EncodingError, write, "a.b", workspace=exonode.ALL_WORKSPACES)
                self.assertRaises(exonode.BatchError, ledger.submit_many, [exonode.Event("a.b", workspace=unset)])
                self.assertRaises(exonode.SettingsError, exonode.Client, workspace=unset)
        self.assertEqual(self.seen, [])

    def test_an_empty_variable_selects_nothing(self) -> None:
        os.environ["EXONODE_WORKSPACE"] = ""
        ledger = exonode.Client(self.address)
        for send in self.selections(ledger):
            self.assertRaisesRegex(exonode.SettingsError, "EXONODE_WORKSPACE is empty", send)
            self.assertEqual(send(workspace="acme"), "acme")
            self.assertEqual(send(workspace=exonode.ALL_WORKSPACES), ALL)

    def test_an_empty_variable_writes_nothing(self) -> None:
        os.environ["EXONODE_WORKSPACE"] = ""
        ledger = exonode.Client(self.address)
        writers: list[Callable[[str], object]] = [ledger.submit, ledger.prepare, ledger.guard]
        for write in writers:
            self.assertRaisesRegex(exonode.SettingsError, "EXONODE_WORKSPACE is empty", write, "a.b")
        self.assertRaisesRegex(exonode.BatchError, "EXONODE_WORKSPACE is empty", ledger.submit_many, [exonode.Event("a.b")])
        self.assertEqual(self.seen, [])
        self.assertIn('"workspace":"acme"', ledger.prepare("a.b", workspace="acme"))
        self.assertIn('"workspace":"acme"', ledger.prepare("a.b", attributes={"workspace": "acme"}))
        self.assertIn('"workspace":"default"', ledger.for_workspace("default").prepare("a.b"))

    def test_a_missing_name_selects_nobody(self) -> None:
        ledger = exonode.Client(self.address)
        for send in self.selections(ledger) + self.selections(ledger.for_workspace("acme")):
            for name in "subject", "actor", "person", "principal", "source", "id_prefix":
                self.assertRaisesRegex(ValueError, f"{name} is empty", send, **{"kind": "a.b", name: None})
        self.assertRaises(exonode.NotFound, ledger.list, kind=None, time_from=None, stop=None, limit=None)

    def test_a_bound_client_takes_none_but_not_all(self) -> None:
        acme = exonode.Client(self.address).for_workspace("acme")
        for send in self.selections(acme):
            self.assertEqual(send(workspace=None), "acme")
            self.assertRaisesRegex(exonode.Refused, "bound to the workspace", send, workspace=exonode.ALL_WORKSPACES)
        self.assertIn('"workspace":"acme"', acme.prepare("a.b", workspace=None))

    def test_the_workspace_alone_erases_nothing(self) -> None:
        self.assertRaisesRegex(ValueError, "there is no filter", exonode.Client(self.address, workspace="acme").erase, "why")
        self.assertEqual(self.seen, [])

    def test_a_copied_event_stays_equal(self) -> None:
        event = exonode.Event("a.b")
        self.assertEqual([copy.deepcopy(event), pickle.loads(pickle.dumps(event))], [event, event])
