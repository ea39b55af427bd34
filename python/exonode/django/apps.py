"""Registers the app's checks."""

from __future__ import annotations

from django.apps import AppConfig
from django.core import checks
from django.core.signals import setting_changed

from . import _checks, _config


class ExonodeConfig(AppConfig):
    name = "exonode.django"
    label = "exonode"
    verbose_name = "Exonode"

    def ready(self) -> None:
        setting_changed.connect(_config.reload)
        checks.register(_checks.check_settings, "exonode")
        checks.register(_checks.check_address, "exonode", deploy=True)
        checks.register(_checks.check_databases, "exonode", checks.Tags.database)
