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
        parser.add_argument("--retry-refused", action="store_true", help="like --once, but first offer all refused events again")

    def handle(self, *args: Any, once: bool = False, retry_refused: bool = False, **options: Any) -> None:
        if once or retry_refused:
            self._drain_once(retry_refused)
        else:
            self._keep_draining()

    def _drain_once(self, retry_refused: bool) -> None:
        problems = []
        for alias in aliases():
            try:
                drained = client().drain(outbox(alias), retry_refused=retry_refused)
                remaining = outbox(alias).backlog().refused
            except Exception as error:  # the other databases may work
                problems.append(f"{alias}: events stay in the outbox: {error}")
                continue
            self.stdout.write(f"{alias}: {drained.delivered} delivered")
            problems += [f"{alias}: the event {error.id} stays in the outbox: {error}" for error in drained.postponed]
            if remaining > len(drained.postponed):
                problems.append(f"{alias}: the outbox has events that were refused earlier: its column error says why, "
                                "and --retry-refused offers them again")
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
