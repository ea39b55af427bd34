"""Names the rows of PostgresOutbox's tables. A key is NUMBER:DIGEST.

The number alone could mean another event: after a failover, a replica that lagged issues numbers again.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import NamedTuple

_DIGEST = "hashtextextended(event, 0)"

KEY = f"id::text || ':' || {_DIGEST}::text AS key"

_ITEM = """split_part(item, ':', 1)::bigint AS listed_id, split_part(item, ':', 2)::bigint AS listed_digest,
    nullif(split_part(item, ':', 3), '')::bigint AS listed_sequence"""

# Turns the parameter $1 into rows. It has keys with commas between them, and each may end with a colon and a sequence.
LISTED = f"(SELECT {_ITEM} FROM unnest(string_to_array($1::text, ',')) item) listed"

# Is like LISTED, for a JSON object that gives each such item a new text, or null.
LISTED_WITH_EVENTS = f"(SELECT {_ITEM}, listed_event FROM json_each_text($1::text::json) pair (item, listed_event)) listed"

# Joins a table with either. With "=", PostgreSQL might compute the digest of every row in the table.
IS_LISTED = f"id = listed_id AND {_DIGEST} IS NOT DISTINCT FROM listed_digest"


class Place(NamedTuple):
    """Where a history has recorded a row's event."""

    key: str
    sequence: int
    stripped: str | None = None
    """The text to keep instead of the row's, if the entry is erased."""


def listed_places(places: Iterable[Place]) -> str:
    """Returns the parameter of LISTED_WITH_EVENTS."""
    return listed_events({f"{place.key}:{place.sequence}": place.stripped for place in places})


def listed_events(events: Mapping[str, str | None]) -> str:
    return json.dumps(events, ensure_ascii=False)


def number_of(key: str) -> str:
    return key.partition(":")[0]
