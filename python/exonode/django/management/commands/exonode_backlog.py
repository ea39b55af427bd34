from __future__ import annotations

import argparse
from datetime import timedelta
from typing import Any

from django.core.management.base import BaseCommand, CommandError

from ...._errors import SettingsError
from ..._checks import MAX_AGE, backlog_problem
from ..._config import aliases, outbox


class Command(BaseCommand):
    help = "Count the events that wait for delivery. Fail if any is refused, old or hidden."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--max-age", type=float, default=MAX_AGE.total_seconds(), metavar="SECONDS",
                            help="how long an event may wait (default: %(default).0f)")

    def handle(self, *args: Any, **options: Any) -> None:
        problems = []
        for alias in aliases():
            try:
                backlog = outbox(alias).backlog()
            except SettingsError as error:
                problems.append(f"{alias}: {error}")
                continue
            self.stdout.write(f"{alias}: {backlog.waiting} waiting, {backlog.refused} refused")
            if problem := backlog_problem(backlog, timedelta(seconds=options["max_age"])):
                problems.append(f"{alias}: {problem}")
        if problems:
            raise CommandError("\n".join(problems))
