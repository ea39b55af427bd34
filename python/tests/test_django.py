"""Follows docs/apps/django.md in a new project, and then makes the mistakes that the app must catch."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from rig import PATIENCE, Case, await_entries, free_address, recorded
from test_guide import blocks

MODELS = """
from django.db import models

class Document(models.Model):
    title = models.TextField()
"""

BILLING = """
DATABASES["billing"] = {**DATABASES["default"], "NAME": DATABASES["default"]["NAME"] + "_billing"}

class Router:
    def db_for_write(self, model, **hints):
        return "billing" if model._meta.app_label == "documents" else None
    db_for_read = db_for_write

DATABASE_ROUTERS = [Router()]
"""

PYTEST = """
import exonode, pytest
from django.db import transaction
from exonode.django import record
from exonode.django.testing import audit_trail

@pytest.mark.parametrize("commits", [pytest.param(each, marks=pytest.mark.django_db(transaction=each)) for each in (False, True)])
def test_only_a_real_transaction_counts(commits):
    with audit_trail() as trail:
        with pytest.raises(exonode.NoTransaction):
            record("doc.edit", id="refused")
        with transaction.atomic():
            record("doc.edit", id="saved")
        [entry] = trail.entries()
        assert trail.prove(entry).id == "saved"
"""

TESTS = """
import contextlib, exonode
from django.contrib.auth.models import AnonymousUser, Group, User
from django.core.files.uploadedfile import SimpleUploadedFile
from django.db import connection, transaction
from django.http import QueryDict
from django.test import TestCase, TransactionTestCase
from django.utils.functional import SimpleLazyObject
from exonode.django import client, outbox, record
from exonode.django.testing import audit_trail
from .actions import history, rename
from .models import Document

class Both:
    def test_a_missing_atomic(self):
        self.assertRaises(exonode.NoTransaction, record, "doc.edit")
        self.assertRaises(exonode.NoTransaction, record, "doc.edit", subject=Document.objects.create())
        self.assertRaises(exonode.NoTransaction, outbox().add, connection, "{}")

    def test_only_the_blocks_committed_events_arrive(self):
        record("doc.edit", id="earlier", autocommit=True)
        with audit_trail() as trail:
            with contextlib.suppress(KeyError), transaction.atomic():
                record("doc.edit", id="rolled back")
                raise KeyError
            record("doc.edit", id="wanted", workspace="c-acme", autocommit=True)
            self.assertEqual([entry.id for entry in trail.entries()], ["wanted"])

class Committing(Both, TransactionTestCase):
    pass

class RollingBack(Both, TestCase):
    def test_djangos_values(self):
        group = Group.objects.create(pk=7)
        data = {"one": group, "all": Group.objects.all(), "file": SimpleUploadedFile("a.txt", b"x"), "form": QueryDict("a=1&a=2")}
        with audit_trail() as trail, transaction.atomic():
            self.assertRaisesRegex(exonode.EncodingError, "no primary key", record, "doc.edit", subject=Document())
            record("doc.edit", data, actor=SimpleLazyObject(AnonymousUser))
            record("doc.edit", actor=SimpleLazyObject(lambda: User(pk=3)))  # as request.user is
            first, second = trail.entries()
        self.assertEqual(first.data, {"one": "auth.group/7", "all": ["auth.group/7"], "file": "a.txt", "form": {"a": ["1", "2"]}})
        self.assertEqual((first.actor, second.actor), (None, "auth.user/3"))

    def test_the_application_reads_the_tests_ledger(self):
        document = Document.objects.create()
        configured = client()
        with audit_trail(kinds=["document.*"]) as trail:
            rename(document, "ann", "Plan B")
            trail.deliver()
            self.assertEqual([entry.data for entry in history(document)], [{"title": "Plan B"}])
            trail.ledger.run("redact", "--kind", "document.rename", "--reason", "a test", "--yes")
            self.assertEqual([entry.redacted for entry in trail.entries()], [True])
        self.assertIs(client(), configured)

    def test_a_refused_event_fails_the_test(self):
        with self.assertRaises(exonode.Refused) as raised, audit_trail(kinds=["document.*"]):
            record("typo.rename", autocommit=True)
        self.assertEqual(raised.exception.code, "unknown_kind")
"""

ALIASES = """
from django.db import transaction
from documents.models import Document
from exonode.django import record
import exonode

def refused(**options):
    try:
        record("doc.edit", **options)
    except exonode.NoTransaction:
        return True

document = Document.objects.create()
with transaction.atomic():
    assert refused(subject=document)
    with transaction.atomic(using="billing"):
        assert refused()
        record("doc.edit", id="rolled back", subject=document)
        transaction.set_rollback(True, using="billing")
with transaction.atomic(using="billing"):
    record("doc.edit", id="committed")
"""


class Project(Case):
    """A project as the guide expects it, with the app documents."""

    def setUp(self) -> None:
        super().setUp()
        self.db.execute("DROP TABLE audit_outbox, audit_outbox_kept")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
        self.env = {**os.environ, "PATH": path, "EXONODE_ADDR": free_address(), "PYTHONDONTWRITEBYTECODE": "1"}
        self.sh("django-admin startproject mysite . && python manage.py startapp documents")
        database = {"ENGINE": "django.db.backends.postgresql", "NAME": self.database, "USER": "postgres", "HOST": self.db.info.host}
        self.configure(f'DATABASES = {{"default": {database}}}\nINSTALLED_APPS += ["documents"]')
        self.write("documents/models.py", MODELS)
        self.sh("python manage.py makemigrations")

    def write(self, file: str, text: str) -> None:
        with (self.folder / file).open("a" if file.endswith("settings.py") else "w") as opened:
            opened.write(text + "\n")

    def configure(self, text: str) -> None:
        self.write("mysite/settings.py", text)

    def sh(self, commands: str, fails: bool = False) -> str:
        done = subprocess.run(["sh", "-ec", commands], cwd=self.folder, env=self.env, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode != 0, fails, commands + "\n" + done.stdout)
        return done.stdout

    def manage(self, arguments: str, fails: bool = False) -> str:
        return self.sh("python manage.py " + arguments, fails)

    def python(self, code: str, fails: bool = False) -> str:
        self.write("script.py", code)
        return self.manage("shell --command 'import script'", fails)

    def findings(self, arguments: str = "", fails: bool = False) -> list[str]:
        return re.findall(r"\(exonode\.(\w+)\)", self.manage("check " + arguments, fails))


class Guide(Project):
    def test_as_written(self) -> None:
        site, _ = self.start_site()  # stands for exonode dev, whose usual port may be taken
        self.env["EXONODE_ADDR"] = site.address
        output = ""
        lines: list[str] = []
        for language, file, text in blocks("django.md"):
            if file:
                self.write(file, text)
                lines += [] if file.endswith("tests.py") else filter(None, text.splitlines())
            elif language == "text":
                self.assertEqual(output, text)
            elif text != "pip install ~/exonode/python\n":  # test/python/outbox.sh has done that
                output = self.sh(text)
        self.assertIn("Ran 1 test", output)
        self.assertTrue(0 < len(lines) <= 15, lines)
        self.assertEqual(self.findings("--deploy --database default"), [])
        self.assertIn("1 passed", self.sh("pytest --ds mysite.settings documents/tests.py"))
        self.sh("sed -i /@transaction.atomic/d documents/actions.py")
        self.assertIn("NoTransaction", self.manage("test", fails=True))


class App(Project):
    def setUp(self) -> None:
        super().setUp()
        for _, file, text in blocks("django.md"):
            if file:
                self.write(file, text)

    def record(self, id: str, data: int = 0) -> None:
        self.python(f"from exonode.django import record; record('doc.edit', {data}, id={id!r}, autocommit=True)")

    def test_in_djangos_tests(self) -> None:
        self.write("documents/tests.py", TESTS)
        self.assertIn("Ran 7 tests", self.manage("test --parallel 2"))

    def test_under_pytest(self) -> None:
        self.write("test_audit.py", PYTEST)
        self.assertIn("2 passed", self.sh("pytest --ds mysite.settings test_audit.py"))

    def test_the_commands(self) -> None:
        self.env.update(EXONODE_TIMEOUT="1s", EXONODE_TOKEN_FILE=str(self.folder / "token"))  # the ledger is down
        self.manage("migrate")
        self.record("first")
        self.assertIn("events stay in the outbox", self.manage("exonode_drain --once", fails=True))
        self.assertEqual(self.manage("exonode_backlog"), "default: 1 waiting, 0 refused\n")
        self.db.execute("UPDATE audit_outbox SET added_at = now() - interval '1 hour'")
        self.assertIn("exonode_drain", self.manage("exonode_backlog", fails=True))
        self.assertEqual(self.findings("--database default"), ["W006"])
        self.assertIn("drain it first", self.manage("migrate exonode zero", fails=True))

        site, ledger = self.start_site()
        self.env.update(EXONODE_TIMEOUT=f"{PATIENCE}s", EXONODE_TOKEN_FILE="", EXONODE_ADDR=site.address)
        with subprocess.Popen([sys.executable, "manage.py", "exonode_drain"], cwd=self.folder, env=self.env, stdout=subprocess.PIPE) as drain:
            try:
                self.record("second")
                await_entries(ledger, 2)
            finally:
                drain.terminate()
        self.assertEqual(drain.returncode, 0)
        self.record("first", 1)
        self.assertIn("the event first stays", self.manage("exonode_drain --once", fails=True))
        self.assertIn("refused earlier", self.manage("exonode_drain --once", fails=True))
        self.assertIn("1 refused", self.manage("exonode_backlog", fails=True))
        self.assertEqual(self.manage("exonode_drain --retry-refused"), "default: 1 delivered\n")
        self.assertEqual(recorded(ledger), ["first", "second", "first.again-1"])

    def test_models_in_another_database(self) -> None:
        self.db.execute(f"CREATE DATABASE {self.database}_billing")
        self.configure(BILLING)
        self.sh("python manage.py migrate && python manage.py migrate --database billing")
        self.assertEqual(self.findings(), ["W002"])
        self.assertIn("nothing drains an outbox in the database 'billing'", self.python(ALIASES, fails=True))
        self.configure('EXONODE = {"DATABASES": ["default", "billing"]}')
        self.assertEqual(self.findings(), [])
        self.python(ALIASES)
        site, ledger = self.start_site()
        self.env["EXONODE_ADDR"] = site.address
        self.manage("exonode_drain --once")
        self.assertEqual([entry.id for entry in ledger.list(kind="doc.edit")], ["committed"])

    def test_checks_of_the_database(self) -> None:
        self.assertEqual(self.findings("--database default"), [])
        self.assertIn("CREATE TABLE", self.manage("sqlmigrate exonode 0001"))
        self.manage("migrate")
        self.db.execute("CREATE SCHEMA acme; CREATE TABLE acme.audit_outbox ()")
        self.assertEqual(self.findings("--database default"), ["W004"])
        self.assertIn("acme.audit_outbox", self.manage("exonode_backlog", fails=True))
        self.db.execute("DROP TABLE acme.audit_outbox, audit_outbox")
        self.assertEqual(self.findings("--database default"), ["W005"])
        self.sh("python manage.py migrate exonode zero --database default && python manage.py migrate")
        self.assertEqual(self.findings("--database default"), [])

    def test_checks_of_the_settings(self) -> None:
        del self.env["EXONODE_ADDR"]
        self.assertEqual(self.findings("--deploy"), ["W003"])
        self.configure('EXONODE = {"CLIENT": {"addr": "no port"}}')
        self.assertEqual(self.findings(), ["W001"])
        self.env["EXONODE_ADDR"] = free_address()
        self.configure('DATABASES["small"] = {"ENGINE": "django.db.backends.sqlite3"}')
        for mistake in ({"client": {}}, {"CLIENT": {"adr": ""}}, {"OUTBOX": {"keep": 1}}, {"DATABASES": ["typo"]}, {"DATABASES": ["small"]}):
            with self.subTest(mistake):
                self.configure(f"EXONODE = {mistake}")
                self.assertEqual(self.findings("--deploy --database default", fails=True), ["E001"])
