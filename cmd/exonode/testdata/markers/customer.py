"""Prints and saves all that the Python client gives an application which serves the customer acme."""

import inspect
import itertools
import os
import sys

import exonode

person, last_kind = sys.argv[1:]
files = (f"{n}.jsonl" for n in itertools.count())


def up_to_last(entries):
    return [vars(e) for e in itertools.takewhile(lambda e: e.kind != last_kind, entries)]


def erase(log, **filters):
    """An erasure also takes the person's name, so each one needs a new event. With others, it reaches as far as it can."""
    token_file = os.path.join(os.path.dirname(os.environ["EXONODE_TOKEN_FILE"]), "submitter.token")
    exonode.Client(source="shop", workspace="acme", token_file=token_file).submit("shop.note", {}, subject=person)
    return log.erase("ticket", person=person, others="include", **filters)


calls = {
    "list": lambda log, **filters: up_to_last(log.list(**filters)),
    "watch": lambda log, **filters: up_to_last(log.watch(start=0, **filters)),
    "extract": lambda log, **filters: log.extract(next(files), steps=True, **filters),
    "preview_erasure": lambda log, **filters: log.preview_erasure(person=person, **filters),
    "erase": erase,
}
selecting = {name for name, method in inspect.getmembers(exonode.Client, inspect.isfunction)
             if not name.startswith("_") and "filters" in inspect.signature(method).parameters}
assert selecting == set(calls), selecting

unconfigured = exonode.Client()
os.environ["EXONODE_WORKSPACE"] = "acme"
from_environment = exonode.Client()
del os.environ["EXONODE_WORKSPACE"]

for call in calls.values():
    for log in exonode.Client(workspace="acme"), from_environment, unconfigured.for_workspace("acme"):
        print(call(log))
    for unset in "", None:
        try:
            print(call(unconfigured, workspace=unset))
        except (TypeError, ValueError) as error:
            print(error)
