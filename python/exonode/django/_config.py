"""Reads the setting EXONODE, and holds the process's client and outboxes."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections

from .._client import Client
from .._errors import SettingsError
from .._postgres import PostgresOutbox

_DEFAULTS: dict[str, Any] = {"CLIENT": {}, "OUTBOX": {}, "DATABASES": [DEFAULT_DB_ALIAS]}

test_clients: list[Client] = []
"""The last one takes the place of the configured client."""


def setting(name: str) -> Any:
    given = getattr(settings, "EXONODE", {})
    if not isinstance(given, Mapping) or not given.keys() <= _DEFAULTS.keys():
        raise ImproperlyConfigured("the setting EXONODE must be a dict with only the keys CLIENT, OUTBOX and DATABASES")
    return given.get(name, _DEFAULTS[name])


def aliases() -> list[str]:
    """Returns the databases that have an outbox."""
    listed = setting("DATABASES")
    if not isinstance(listed, (list, tuple)) or not listed:
        raise ImproperlyConfigured('EXONODE["DATABASES"] must be a list of aliases, such as ["default"]')
    for alias in listed:
        if alias not in settings.DATABASES:
            raise ImproperlyConfigured(f'EXONODE["DATABASES"] has {alias!r}, which the setting DATABASES lacks')
        if connections[alias].vendor != "postgresql":
            raise ImproperlyConfigured(f"the outbox needs PostgreSQL, but the database {alias!r} is {connections[alias].display_name}")
    return list(listed)


def client() -> Client:
    """Returns the process's client. Its options come from EXONODE["CLIENT"], or else from variables such as EXONODE_ADDR."""
    return test_clients[-1] if test_clients else _configured_client()


@functools.cache
def _configured_client() -> Client:
    try:
        return Client(**setting("CLIENT"))
    except TypeError as error:
        raise ImproperlyConfigured(f'EXONODE["CLIENT"]: {error}') from None


def outbox(using: str = DEFAULT_DB_ALIAS) -> PostgresOutbox:
    """Returns a database's outbox. Its options come from EXONODE["OUTBOX"]."""
    if using not in aliases():
        raise ImproperlyConfigured(f'nothing drains an outbox in the database {using!r}: add it to EXONODE["DATABASES"]')
    return outbox_in(using)


@functools.cache
def outbox_in(alias: str) -> PostgresOutbox:
    """Is like outbox, for any database."""
    try:
        return PostgresOutbox(connections[alias], **setting("OUTBOX"))
    except (TypeError, SettingsError) as error:
        raise ImproperlyConfigured(f'EXONODE["OUTBOX"]: {error}') from None


def reload(*, setting: str, **_: object) -> None:
    """Follows override_settings."""
    if setting == "EXONODE":
        _configured_client.cache_clear()
        outbox_in.cache_clear()
