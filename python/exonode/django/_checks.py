"""The system checks. None contacts the ledger, so the application starts while that is down."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Any

from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import connections, router
from django.db.migrations.recorder import MigrationRecorder

from .._errors import SettingsError
from .._postgres import Backlog
from .._settings import variable
from ._config import aliases, client, outbox, setting

MAX_AGE = timedelta(minutes=5)


def check_settings(**_: object) -> list[Any]:
    try:
        for alias in aliases():
            outbox(alias)
        found = _check_client()
    except ImproperlyConfigured as error:
        return [checks.Error(str(error), id="exonode.E001")]
    return found + _check_routers()


def _check_client() -> list[Any]:
    """Only warns, since a build that runs collectstatic may lack the credentials."""
    try:
        client()
    except SettingsError as error:
        return [checks.Warning(f"no event can be recorded: {error}", id="exonode.W001")]
    return []


def _check_routers() -> list[Any]:
    examples = {router.db_for_write(model): model._meta.label for model in apps.get_models()}
    return [checks.Warning(f"{label} is saved in the database {alias!r}, which has no outbox", id="exonode.W002",
                           hint='To record changes there, add it to EXONODE["DATABASES"].')
            for alias, label in examples.items() if alias not in aliases()]


def check_address(**_: object) -> list[Any]:
    try:
        if variable("ADDR") or "addr" in setting("CLIENT"):
            return []
    except ImproperlyConfigured:  # check_settings reports it
        return []
    return [checks.Warning("events would go to a development ledger at 127.0.0.1:7482", id="exonode.W003",
                           hint="List your cluster's nodes in EXONODE_ADDR.")]


def check_databases(databases: Sequence[str] | None = None, **_: object) -> list[Any]:
    """Only warns: migrate runs these checks first, and an error would block the migration that corrects it."""
    try:
        return [found for alias in aliases() if alias in (databases or ()) for found in _check_database(alias)]
    except ImproperlyConfigured:  # check_settings reports it
        return []


def _check_database(alias: str) -> list[Any]:
    destination = outbox(alias)
    if ("exonode", "0001_initial") not in MigrationRecorder(connections[alias]).applied_migrations():
        return []
    try:
        backlog = destination.backlog()
    except SettingsError as error:
        return [checks.Warning(f"in the database {alias!r}, {error}", id="exonode.W004")]
    except Exception as error:  # each driver has its own types
        return [checks.Warning(f"the outbox in the database {alias!r} can't be read: {error}", id="exonode.W005",
                               hint=f"If its table is missing, run `manage.py migrate exonode zero --database {alias}`, and migrate again.")]
    if problem := backlog_problem(backlog, MAX_AGE):
        return [checks.Warning(f"in the database {alias!r}, {problem}", id="exonode.W006")]
    return []


def backlog_problem(backlog: Backlog, max_age: timedelta) -> str:
    """Returns what needs someone's attention, or ""."""
    if backlog.refused:
        return "the ledger has refused events: the outbox's column error says why, and `manage.py exonode_drain --retry-refused` offers them again"
    if backlog.oldest > max_age:
        return f"an event has waited for {backlog.oldest.total_seconds():.0f} s: check that `manage.py exonode_drain` runs, and read its log"
    return ""
