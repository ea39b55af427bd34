from __future__ import annotations

import argparse
import contextlib
import signal
import time
from typing import Any

from django.core.management.base import BaseCommand, CommandError

from ..._config import aliases, client, outbox


class Command(BaseCommand):
    help = "Deliver recorded events to the ledger, until the process is stopped. Several processes may do so at once."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--once", action="store_true", help="exit when no event is due; fail if one can't be delivered")

    def handle(self, *args: Any, once: bool = False, **options: Any) -> None:
        if once:
            self._drain_once()
        else:
            self._keep_draining()

    def _drain_once(self) -> None:
        problems = []
        for alias in aliases():
            try:
                drained = client().drain(outbox(alias))
                remaining = outbox(alias).backlog().refused
            except Exception as error:  # the other databases may work
                problems.append(f"{alias}: events stay in the outbox: {error}")
                continue
            self.stdout.write(f"{alias}: {drained.delivered} delivered")
            problems += [f"{alias}: the event {error.id} stays in the outbox: {error}" for error in drained.postponed]
            if remaining > len(drained.postponed):
                problems.append(f"{alias}: the outbox has events that were refused earlier: its column error says why")
        if problems:
            raise CommandError("\n".join(problems))

    def _keep_draining(self) -> None:
        """A first signal waits for the request in progress. A second one doesn't, which loses nothing either."""
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        with contextlib.suppress(KeyboardInterrupt), contextlib.ExitStack() as stack:
            for alias in aliases():
                stack.enter_context(client().keep_draining(outbox(alias)))
            self.stdout.write(f"draining the outbox in: {', '.join(aliases())}")
            self.stdout.flush()
            while True:
                time.sleep(3600)
