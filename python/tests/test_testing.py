"""The ledger that exonode.testing starts."""

from __future__ import annotations

import os
import subprocess
import sys
import unittest
from unittest import mock

import exonode
from exonode.testing import CommandFailed, start_ledger
from test_guide import blocks


class Ledger(unittest.TestCase):
    def test_the_example_of_the_page(self) -> None:
        [code] = [text for _, name, text in blocks("PYTHON.md") if name == "testing"]
        self.assertEqual(subprocess.check_output([sys.executable, "-c", code], text=True), "b'{\"cents\":1}'\nTrue\n")

    def test_the_developers_own_settings_have_no_effect(self) -> None:
        own = {"EXONODE_ADDR": "no address", "EXONODE_TOKEN_FILE": "/no/token", "EXONODE_TLS_CA": "/no/ca"}
        for kinds in (None, ["order.*"]):
            with self.subTest(kinds), mock.patch.dict(os.environ, own), start_ledger(kinds=kinds) as node:
                ack = node.client().submit("order.place", id="1")
                os.environ.update(node.env)
                self.assertEqual(exonode.Client().get(ack.sequence).id, "1")
                self.assertRaises(CommandFailed, node.run, "no-such-command")
            self.assertFalse(node._directory.exists())

    def test_the_node_ends_with_a_killed_test(self) -> None:
        """The node's keeper inherits the output's pipe, which therefore ends only once it has cleaned up."""
        code = """
import functools, os, signal, subprocess, exonode.testing
os.dup2(1, 9)
subprocess.Popen = functools.partial(subprocess.Popen, close_fds=False)
print(exonode.testing.start_ledger()._directory, flush=True)
os.kill(os.getpid(), signal.SIGKILL)
"""
        directory = subprocess.run([sys.executable, "-c", code], stdout=subprocess.PIPE, text=True, timeout=120).stdout.strip()
        self.assertIn("exonode-test-", directory)
        self.assertFalse(os.path.exists(directory))

    def test_a_missing_program_is_named(self) -> None:
        self.assertRaisesRegex(exonode.SettingsError, "EXONODE_BINARY", start_ledger, binary="/no/exonode")
