"""A Django app that records events in the transaction of their change. docs/apps/django.md is the guide.

    @transaction.atomic
    def rename(request, document): ...
        record("document.rename", {"title": document.title}, actor=request.user, subject=document)
"""

from ._config import client, outbox
from ._record import name_of, record

__all__ = ["client", "name_of", "outbox", "record"]
