"""Tells schemathesis what an OpenAPI file can't say. It works with any node:

    SCHEMATHESIS_HOOKS=test/openapi/hooks.py schemathesis run http://127.0.0.1:7482/openapi.json --exclude-path-regex 'watch|append'
"""

import json
import re
import time
from typing import Any

import schemathesis
from schemathesis.transport.requests import RequestsTransport

send_once = RequestsTransport.send

# A request that fits the file can still be refused for these reasons: a route, and a part of the answer.
REFUSALS = [
    # Parameters that depend on each other
    (".*", "at_least applies only to session reads"),
    ("(GET|POST) /v1/(entries|histogram|extract|erasure.*)", "before it starts"),
    ("POST /v1/erasure.*", "set either selection or sequences|reason is required|rest_of takes no"),
    ("POST /v1/(events|logs)", "workspace: "),  # the request's default, if an event uses it
    ("POST /v1/events", "both data and data_base64 are set"),
    ("POST /v1/events", "without ce- headers and without a mapping"),
    ("POST /v1/node-key", "and omit node_id"),
    ("POST /v1/policy/.*", "leave out the parameter canonical"),
    # Texts with a grammar of their own
    ("(GET|POST) /v1/(entries|histogram|extract)", '"field":"(where|page_token|kind|person)"|between the years 1678 and 2262'),
    ("(GET|POST) /v1/extract", '(at_least|consistency) is empty|"field":"keep"'),  # other routes share those two, and take empty ones
    ("(GET|POST) /v1/extract", "(with the filter [a-z_]+|of sequences|without a workspace|workspace system|begun, so it) can't be proven complete"),
    ("POST /v1/erasure.*", "query parameter .* is (unknown|empty)|neither a text nor a number"),  # the names in a selection
    ("POST /v1/erasure.*", "cannot unmarshal number"),  # such as 5.0
    ("POST /v1/events", "schema_version: want a whole number"),  # likewise
    ("GET /v1/(calls|sessions)", "the page token is malformed"),
    ("POST /v1/events", '"field":"(effect|causes)"'),
    ("POST /v1/events", '"field":"(kind|actor|time|data|data_base64|content_type|data_schema|traceparent|extensions[^"]*)"'),  # plain events
    ("GET /v1/histogram", '"field":"time_zone"'),
    ("POST /v1/policy/check", '"field":"at"'),
    ("POST /v1/policy/try", '"field":"policy"'),
    ("POST /v1/policy/retain", '"field":"(what|for|policy)"'),
    ("POST /v1/deletion-preview", 'name exactly one change|cannot unmarshal number|"field":"(policy|loss|request)"'),
    ("POST /v1/lab/actions", "invalid action"),
    ("POST /witness/add-checkpoint", "not an add-checkpoint request"),
    # The cluster's state: its kinds, hooks, witnesses, secret and faults
    ("POST /v1/(events|logs|hooks/.*|permits.*)", '"code":"(unknown_kind|payload_invalid)"'),
    ("POST /v1/permits", "has no gate in workspace"),
    ("POST /v1/(events|logs)", "X-Exonode-Mapping: "),
    ("(GET|POST) /v1/extract", 'goes beyond its end|"field":"previous_size"'),
    ("(GET|POST) /v1/extract", "no quorum of outside witnesses is configured"),
    ("POST /v1/erasure.*", "this entry cannot be redacted"),
    ("POST /v1/secret", "pass the newest cluster file"),
    ("GET /v1/lab/scenario", "the lab has had no fault yet"),
    ("POST /v1/lab/actions", "heal the existing one first"),
    # Only Okta's request has this header.
    ("GET /v1/hooks/.*", "a hook takes deliveries with POST"),
]


def filter_failure(_context: Any, failure: Any, case: Any, response: Any) -> bool:
    """Returns whether a failure is a disagreement between the file and the node."""
    route, kind = case.operation.label, type(failure).__name__
    if kind == "RejectedPositiveData":
        return not any(re.fullmatch(routes, route) and re.search(reason, response.text) for routes, reason in REFUSALS)
    if kind == "AcceptedNegativeData" and route == "POST /v1/events":
        return response.status_code not in (207, 413)  # these refuse some events of a batch, or all
    return True


def before_call(_context: Any, case: Any, _kwargs: Any) -> None:
    """Shortens the waits for an entry that will never exist, for approvers, and for a CPU profile."""
    if case.query.get("consistency") == "session" and re.fullmatch("[0-9]+", at_least := str(case.query.get("at_least"))):
        if int(at_least) < 1 << 64:
            case.query["at_least"] = int(at_least) % 2
    if case.operation.label == "POST /v1/permits" and isinstance(case.body, dict):
        wait = case.body.get("wait_seconds")
        if isinstance(wait, int) and not isinstance(wait, bool) and 0 < wait < 1 << 63:
            case.body["wait_seconds"] = 0
    if case.operation.label == "POST /v1/debug" and isinstance(case.body, dict):
        seconds = case.body.get("cpu_seconds")
        if isinstance(seconds, (int, float)) and not isinstance(seconds, bool) and 0 < seconds <= 20:
            case.body["cpu_seconds"] = seconds / 1000


def send(transport: Any, case: Any, **settings: Any) -> Any:
    """Sends a request. If the node has refused too many, waits as it asks, and returns its next answer for the checks.

    The setting rate-limit = "auto" isn't enough: it waits, but still expects the first answer to be a 401. Besides,
    neither it nor a hook sees the requests that checks send.
    """
    response = send_once(transport, case, **settings)
    for _ in range(2):  # a busy node may reset its count late
        if response.status_code != 429 or b"too many refused requests" not in response.content:
            break
        case.operation.validate_response(response, case=case)
        time.sleep(int(response.headers["retry-after"][0]))
        response = send_once(transport, case, **settings)
    return response


def last_line(_context: Any, response: Any) -> Any:
    """Decodes lines of JSON, and returns the one with the result."""
    return [json.loads(line) for line in response.text.split("\n") if line][-1]


RequestsTransport.send = send
schemathesis.hook(filter_failure)
schemathesis.hook(before_call)
schemathesis.deserializer("application/x-ndjson")(last_line)
