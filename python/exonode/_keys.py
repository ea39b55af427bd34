"""Names the rows of PostgresOutbox's tables. A key is NUMBER:DIGEST.

The number alone could mean another event: after a failover, a replica that lagged issues numbers again.
"""

from __future__ import annotations

from collections.abc import Mapping

_DIGEST = "hashtextextended(event, 0)"

KEY = f"id::text || ':' || {_DIGEST}::text AS key"

# Turns the parameter $1 into rows. It has keys with commas between them, and each may end with a colon and a sequence.
LISTED = """(SELECT split_part(item, ':', 1)::bigint AS listed_id, split_part(item, ':', 2)::bigint AS listed_digest,
    nullif(split_part(item, ':', 3), '')::bigint AS listed_sequence FROM unnest(string_to_array($1::text, ',')) item) listed"""

# Joins a table with LISTED. With "=", PostgreSQL might compute the digest of every row in the table.
IS_LISTED = f"id = listed_id AND {_DIGEST} IS NOT DISTINCT FROM listed_digest"


def with_sequences(sequences: Mapping[str, int]) -> str:
    """Returns the parameter of LISTED."""
    return ",".join(f"{key}:{sequence}" for key, sequence in sequences.items())


def number_of(key: str) -> str:
    return key.partition(":")[0]
