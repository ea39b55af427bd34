"""Reads the settings that the client shares with the exonode command: addresses, tokens and certificates."""

from __future__ import annotations

import codecs
import contextlib
import json
import logging
import os
import re
import socket
import ssl
import stat
from collections.abc import Sequence
from typing import Callable, Generic, NamedTuple, TypeVar, Union
from urllib.parse import urlsplit

from ._doubt import Undelivered
from ._errors import SettingsError, Unavailable
from ._forks import Lock

File = Union[str, "os.PathLike[str]"]
T = TypeVar("T")

log = logging.getLogger("exonode")


def variable(name: str) -> str:
    return os.environ.get("EXONODE_" + name, "")


class Address(NamedTuple):
    scheme: str  # http, https or unix
    host: str  # or the socket's path
    port: int

    def __str__(self) -> str:
        if self.scheme == "unix":
            return "unix:" + self.host
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def addresses(given: str | Sequence[str] | None, tls: bool) -> list[Address]:
    if given is None:
        given = os.environ.get("EXONODE_ADDR", "127.0.0.1:7482")
    texts = given.replace(",", " ").split() if isinstance(given, str) else given
    if not texts:
        raise SettingsError("addr or EXONODE_ADDR is empty: give a node's API address, such as 127.0.0.1:7482")
    return list(dict.fromkeys(_address(text.strip(), tls) for text in texts))


def _address(text: str, tls: bool) -> Address:
    if text.startswith("unix:") and hasattr(socket, "AF_UNIX"):
        return Address("unix", text.removeprefix("unix:").removeprefix("//"), 0)
    if "@" in text:  # don't quote a password
        raise SettingsError("an address has a user name: give the credential as token or token_file")
    with contextlib.suppress(ValueError):
        url = urlsplit(text if "://" in text else ("https://" if tls else "http://") + text)
        port = {"http": 80, "https": 443}.get(url.scheme) if url.port is None and "://" in text else url.port
        plain = not (url.path.strip("/") or url.query or url.fragment or " " in text)
        if url.scheme in ("http", "https") and url.hostname and url.hostname.encode("idna") and port and plain:
            return Address(url.scheme, url.hostname, port)
    raise SettingsError(f"{text!r} is no address: want host:port (127.0.0.1:7482), or a URL without a path "
                        "(https://node1.example:7482)")


def timeout(given: float | None) -> float:
    """Returns seconds. The variable has Go's form, such as 1m30s."""
    if given is None:
        text = variable("TIMEOUT").strip() or "30s"
        units = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}
        part = r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ms|s|m|h)"
        if not re.fullmatch(f"({part})+", text):
            raise SettingsError(f"EXONODE_TIMEOUT is {text!r}: want a duration such as 30s or 2m")
        given = sum(float(number) * units[unit] for number, unit in re.findall(part, text))
    if not given > 0:
        raise SettingsError(f"the timeout is {given}: want more than 0 seconds")
    return given


def saved_text(data: bytes) -> str:
    """Returns the text of a file, also if PowerShell or Notepad has saved it."""
    utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return data.decode("utf-16" if utf16 else "utf-8-sig").replace("\r\n", "\n")


def _read(path: File, what: str) -> str:
    try:
        with open(path, "rb") as file:
            data = file.read((1 << 20) + 1)
        if len(data) > 1 << 20:
            raise SettingsError(f"the {what} {path} is too large: the limit is 1 MiB")
        return saved_text(data)
    except OSError as error:
        name = "is a token, not a path" if os.fspath(path).startswith("exo_") else f"{path}: {error.strerror}"
        raise SettingsError(f"the {what} {name}") from None
    except UnicodeDecodeError:
        raise SettingsError(f"the {what} {path} is not text") from None


class _Followed(Generic[T]):
    """Returns a value from files, and loads it again if they were replaced. A broken replacement is ignored."""

    def __init__(self, paths: Sequence[File], load: Callable[[], T]) -> None:
        self._paths, self._load, self._lock = paths, load, Lock()
        self._seen = self._stamps()
        self._value = load()

    def _stamps(self) -> object:
        try:
            # A pipe can be read only once.
            return [(s.st_ino, s.st_mtime_ns, s.st_size) for s in map(os.stat, self._paths) if stat.S_ISREG(s.st_mode)]
        except OSError:
            return []

    def __call__(self, refused: bool = False) -> T:
        """refused: load the files even if they look unchanged, since the last attempt to read them may have failed."""
        stamps = self._stamps()
        if stamps and (refused or stamps != self._seen):
            with self._lock:
                try:
                    self._value = self._load()
                except SettingsError as error:
                    log.warning("keeping the previous credential: %s", error)
                self._seen = stamps
        return self._value


# People copy these words along with a token, from a shell script, an HTTP header or PowerShell.
_LABELS = {"export", "set", "$env", "exonode_token", "authorization", "bearer"}


def _find_token(text: str, where: str) -> str:
    """Follows FindToken in cmd/exonode/internal/onboarding/credential. Errors never quote the text."""
    with contextlib.suppress(ValueError, TypeError, KeyError):
        text = str(json.loads(text)["token"])  # the output of `exonode token issue -o json`
    text = "".join(c if c.isprintable() and c not in "\"'`“”‘’=:;," else " " for c in text)
    words = [word for word in text.split() if word.lower() not in _LABELS]
    if len(words) != 1 or not words[0].startswith("exo_") or not words[0].isascii():
        raise SettingsError(f"{where} must contain one token, which begins with exo_, and nothing else")
    return words[0]


class _NoTokenYet(Undelivered, Unavailable):
    """The token file is still missing or empty."""


class _TokenFile:
    """Follows a token file, which may appear late: `exonode login --keep-running` can't write it while the ledger is down.

    An application can start and fill its outbox meanwhile.
    """

    def __init__(self, path: File) -> None:
        self._path = path
        self._followed = self._follow()

    def _follow(self) -> _Followed[str] | None:
        path = self._path
        if _is_unwritten(path):
            return None
        return _Followed([path], lambda: _find_token(_read(path, "token file"), f"the token file {path}"))

    def __call__(self, refused: bool) -> str:
        followed = self._followed or self._follow()
        if not followed:
            raise _NoTokenYet(f"the token file {self._path} is missing or empty")
        self._followed = followed
        return followed(refused)


def _is_unwritten(path: File) -> bool:
    """Reports whether a file is empty, or is missing from a directory that exists."""
    try:
        status = os.stat(path)
    except FileNotFoundError:
        is_token = "exo_" in os.path.basename(path)  # errors must not quote it
        return not is_token and os.path.isdir(os.path.dirname(path) or ".")
    except OSError:
        return False
    return stat.S_ISREG(status.st_mode) and not status.st_size


def token(given: str | None, file: File | None) -> Callable[[bool], str]:
    """Returns a function that gives the current token, or "" for none. Pass it True after a refusal."""
    if given is not None and file is not None:
        raise SettingsError("give token or token_file, not both")
    path = file or (variable("TOKEN_FILE") if given is None else "")
    if path:
        return _TokenFile(path)
    text, where = (variable("TOKEN"), "EXONODE_TOKEN") if given is None else (given, "token")
    found = text.strip() and _find_token(text, where)
    return lambda refused: found


def tls(ca: File, cert: File, key: File) -> Callable[[], ssl.SSLContext]:
    """Returns a function that gives the current TLS configuration. Any of the paths may be empty."""
    if bool(cert) != bool(key):
        raise SettingsError("a client certificate needs its key: set both client_cert and client_key")
    return _Followed([path for path in (ca, cert, key) if path], lambda: _context(ca, cert, key))


def _context(ca: File, cert: File, key: File) -> ssl.SSLContext:
    # The rules of create_default_context differ between versions of Python, and from those of exonode.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags |= getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0x80000)  # ca may be an intermediate
    if ca:
        blocks = re.findall("(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", _read(ca, "CA file"))
        lines = "\n".join(blocks).replace("\\n", "\n").splitlines()  # as in JSON or YAML
        try:
            context.load_verify_locations(cadata="\n".join(line.strip() for line in lines))
        except (ssl.SSLError, TypeError, ValueError):
            raise SettingsError(f"the CA file {ca} has no certificate in PEM form") from None
    else:
        context.load_default_certs()
    if cert:
        def password() -> str:  # OpenSSL would prompt for it
            raise SettingsError(f"the key {key} has a password: remove that with `openssl pkey`")
        try:
            context.load_cert_chain(cert, key, password)
        except OSError as error:
            raise SettingsError(f"load the client certificate {cert} with the key {key}: {error}") from None
    return context
