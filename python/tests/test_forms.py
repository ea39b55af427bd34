"""The values that web frameworks hand to an application."""

from __future__ import annotations

import json
import unittest
from typing import Any

import django
import django.conf
import multidict
import starlette.datastructures
import werkzeug.datastructures
from django.http import QueryDict
from django.utils import text, translation

import exonode

PAIRS = [("role", "viewer"), ("name", "Ann"), ("role", "owner"), ("role", "viewer")]


def prepared(data: object, **fields: Any) -> Any:
    return json.loads(exonode.Client().prepare("member.edit", data, **fields))


class Values(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        django.conf.settings.configure()
        django.setup()

    def test_a_repeated_field_keeps_all_values_in_order(self) -> None:
        forms = [
            QueryDict("&".join(f"{name}={value}" for name, value in PAIRS)),
            werkzeug.datastructures.ImmutableMultiDict(PAIRS),
            werkzeug.datastructures.CombinedMultiDict([werkzeug.datastructures.MultiDict([pair]) for pair in PAIRS]),
            starlette.datastructures.FormData(PAIRS),
            starlette.datastructures.Headers(raw=[(name.encode(), value.encode()) for name, value in PAIRS]),
            multidict.MultiDictProxy(multidict.MultiDict(PAIRS)),
        ]
        want = {"name": "Ann", "role": ["viewer", "owner", "viewer"]}
        for form in forms:
            with self.subTest(type(form).__name__):
                self.assertEqual((prepared(form)["data"], prepared({"form": form})["data"]), (want, {"form": want}))

    def test_a_lazy_text_is_recorded_in_the_active_language(self) -> None:
        yes = translation.gettext_lazy("Yes")
        with translation.override("de"):
            event = prepared({yes: [yes, text.format_lazy("{}!", yes)]}, subject=yes, actor=yes)
        self.assertEqual((event["data"], event["subject"], event["authid"]), ({"Ja": ["Ja", "Ja!"]}, "Ja", "Ja"))
