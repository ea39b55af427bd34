"""Saves an event in the outbox of the database whose transaction is open."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from django.core.files import File
from django.db import connections, models, router

from .. import _json
from .._errors import EncodingError, NoTransaction
from .._transactions import in_django_transaction
from ._config import aliases, client, outbox


def record(kind: str, data: Any = None, *, actor: Any = None, subject: Any = None, using: str | None = None,
           autocommit: bool = False, **fields: Any) -> None:
    """Saves an event, which commits or rolls back with your change. It doesn't contact the ledger.

    data: as for Client.submit. It may also contain model instances, querysets and files, which are recorded by name.
    actor, subject: a text, or a model instance. An anonymous user is recorded as no actor.
    using: the database of your change. Default: the subject's, or else the only one that has an open transaction.
    autocommit: save the event even if no transaction is open. By default, that raises NoTransaction.
    fields: the other arguments of Client.prepare, such as workspace and id.
    """
    alias = using or _database_of(subject) or _only_open(autocommit)
    destination = outbox(alias)
    if not autocommit and not in_django_transaction(connections[alias]):
        raise _no_transaction(f"the database {alias!r} has no open transaction", f"using={alias!r}")
    if getattr(actor, "is_anonymous", False) is True:
        actor = None
    event = client().prepare(kind, _plain(data), actor=_plain(actor), subject=_plain(subject), **fields)
    destination.add(connections[alias], event, autocommit=autocommit)


def name_of(instance: Any) -> str:
    """Returns the text that stands for a model instance in events, such as "auth.user/7". Search for it with Client.list."""
    label = instance._meta.concrete_model._meta.label_lower
    keys = instance.pk if isinstance(instance.pk, tuple) else [instance.pk]
    if any(key is None for key in keys):
        raise EncodingError(f"the instance of {label} has no primary key: record the event after save(), or before delete()")
    return "/".join([label, *(_json.label(key, "the primary key") for key in keys)])


def _plain(value: Any, depth: int = 0) -> Any:
    """Replaces Django's objects, such as those in a form's cleaned_data, by their names."""
    if isinstance(value, models.Model):
        return name_of(value)
    if isinstance(value, File):
        return value.name or None
    if depth > _json.MAX_DEPTH:  # the encoder refuses it
        return value
    if isinstance(value, (Mapping, tuple)):
        value = _json.simpler(value)
    if isinstance(value, Mapping):
        return {name: _plain(item, depth + 1) for name, item in value.items()}
    if isinstance(value, (list, tuple, models.QuerySet)):
        return [_plain(item, depth + 1) for item in value]
    return value


def _database_of(subject: Any) -> str:
    """Asks the routers, since an instance may have been read from a replica."""
    if not isinstance(subject, models.Model):
        return ""
    return str(router.db_for_write(subject._meta.model, instance=subject))


def _only_open(autocommit: bool) -> str:
    opened = [str(alias) for alias in connections if in_django_transaction(connections[alias])]
    if len(opened) > 1:
        raise NoTransaction(f"the databases {' and '.join(opened)} each have an open transaction: "
                            "pass the one that has your change, as using=")
    if not opened and not autocommit:
        raise _no_transaction("no transaction is open", "")
    return opened[0] if opened else aliases()[0]


def _no_transaction(problem: str, arguments: str) -> NoTransaction:
    return NoTransaction(f"{problem}, so the event and its change could be saved without each other: put both inside "
                         f"transaction.atomic({arguments}), or pass autocommit=True if the event belongs to no change")
