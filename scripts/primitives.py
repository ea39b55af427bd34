"""Standard algorithms and formats that verify.py needs: BLAKE3, Ed25519, CBOR, strict base64 and JSON, and a map on disk.

Ed25519 is slow here and not constant-time. Only use it with public data.
"""

import base64
import functools
import hashlib
import json
import pickle
import re
import struct
import weakref
from collections.abc import Iterator, Sequence
from typing import Any, Callable, Generic, NamedTuple, NoReturn, Optional, TypeVar, Union, cast

T = TypeVar("T")
K = TypeVar("K", int, bytes)


class Bad(Exception):
    """Verification failed. entry is the sequence of the bad entry, if known."""

    def __init__(self, message: str, entry: Optional[int] = None) -> None:
        super().__init__(message)
        self.entry = entry

    def __str__(self) -> str:
        where = "" if self.entry is None else "entry %d: " % self.entry
        return where + super().__str__()


def need(condition: object, message: str, *args: object) -> None:
    if not condition:
        raise Bad(message % args if args else message)


def some(value: Optional[T], message: str, *args: object) -> T:
    """Returns the value, which must not be None."""
    need(value is not None, message, *args)
    return cast(T, value)


def utf8(data: bytes, what: str) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        raise Bad(what + " is not UTF-8")


def base64_bytes(text: str) -> bytes:
    """Decodes strict base64: padded, with zeroes in the unused bits of the last character."""
    try:
        data = base64.b64decode(text, validate=True)
    except ValueError:
        raise Bad("not base64")
    need(base64.b64encode(data).decode() == text, "not canonical base64")
    return data


# --- BLAKE3, only in its derive-key mode.
# Input is cut into chunks of 1,024 bytes, each a chain of 64-byte blocks; chunks are leaves of a binary tree.
#
# An operation on one word takes Python as long as one on a long integer with dozens of words. So we hash many
# nodes of such trees at once. Each integer below holds one 32-bit word of every node, side by side in lanes of 40 bits.
# The eight spare bits of a lane take the carry of an addition, which a mask then removes.

IV = (0x6A09E667, 0xBB67AE85, 0x3C6EF372, 0xA54FF53A, 0x510E527F, 0x9B05688C, 0x1F83D9AB, 0x5BE0CD19)
PERMUTATION = (2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8)
QUARTERS = ((0, 4, 8, 12), (1, 5, 9, 13), (2, 6, 10, 14), (3, 7, 11, 15),  # the columns of the 4 x 4 state,
            (0, 5, 10, 15), (1, 6, 11, 12), (2, 7, 8, 13), (3, 4, 9, 14))  # and its diagonals
CHUNK_START, CHUNK_END, PARENT, ROOT, DERIVE_CONTEXT, DERIVE_MATERIAL = 1, 2, 4, 8, 32, 64
MAX_LANES = 1024  # longer integers don't fit the processor's cache


class Node(NamedTuple):
    """A chunk, or a parent, whose data is the hashes of its two children."""
    data: bytes
    counter: int
    first_flags: int  # of its first block
    last_flags: int  # of its last block


def to_lanes(rows: Sequence[bytes]) -> list[int]:
    """Takes rows of equal length. Returns an integer with the first word of each row, one with the second, and so on."""
    width, table = len(rows[0]), b"".join(rows)
    words, lanes = [], bytearray(5 * len(rows))
    for at in range(0, width, 4):
        for byte in range(4):
            lanes[byte::5] = table[at + byte:: width]
        words.append(int.from_bytes(lanes, "little"))
    return words


def from_lanes(words: Sequence[int], count: int) -> list[bytes]:
    """Reverses to_lanes, for a number of rows."""
    width = 4 * len(words)
    table = bytearray(width * count)
    for i, word in enumerate(words):
        lanes = word.to_bytes(5 * count, "little")
        for byte in range(4):
            table[4 * i + byte:: width] = lanes[byte::5]
    return [bytes(table[at: at + width]) for at in range(0, len(table), width)]


def compress(state: Sequence[int], words: Sequence[int], ones: int) -> list[int]:
    """Returns eight words, computed from the sixteen of the state and the sixteen of a block. ones has a 1 in each lane."""
    low = {bits: (ones << bits) - ones for bits in (7, 8, 12, 16, 20, 24, 25, 32)}  # masks for the lowest bits of each lane
    v = list(state)
    for _ in range(7):
        for i, (a, b, c, d) in enumerate(QUARTERS):
            for word, first, second in (words[2 * i], 16, 12), (words[2 * i + 1], 8, 7):
                v[a] = (v[a] + v[b] + word) & low[32]
                x = v[d] ^ v[a]
                v[d] = (x >> first) & low[32 - first] | (x & low[first]) << (32 - first)  # rotates x to the right
                v[c] = (v[c] + v[d]) & low[32]
                x = v[b] ^ v[c]
                v[b] = (x >> second) & low[32 - second] | (x & low[second]) << (32 - second)
        words = [words[p] for p in PERMUTATION]
    return [v[i] ^ v[i + 8] for i in range(8)]


def hash_side_by_side(key: Sequence[int], mode: int, nodes: Sequence[Node], blocks: int) -> list[bytes]:
    """Hashes nodes that have the same number of blocks."""
    [ones] = to_lanes([b"\1\0\0\0"] * len(nodes))
    words = to_lanes([node.data.ljust(64 * blocks, b"\0") for node in nodes])
    counter_low, counter_high, first_flags, last_flags, last_length = to_lanes(
        [struct.pack("<Q3I", node.counter, node.first_flags, node.last_flags, len(node.data) - 64 * (blocks - 1)) for node in nodes])
    chaining = [word * ones for word in key]
    constants = [word * ones for word in IV[:4]]
    for block in range(blocks):
        length, flags = 64 * ones, mode * ones
        if block == 0:
            flags |= first_flags
        if block == blocks - 1:
            flags |= last_flags
            length = last_length
        state = [*chaining, *constants, counter_low, counter_high, length, flags]
        chaining = compress(state, words[16 * block: 16 * block + 16], ones)
    return from_lanes(chaining, len(nodes))


def hash_nodes(key: Sequence[int], mode: int, nodes: Sequence[Node]) -> Iterator[bytes]:
    """Returns the hashes of any nodes, in their order."""
    by_blocks: dict[int, list[int]] = {}
    for i, node in enumerate(nodes):
        by_blocks.setdefault((len(node.data) + 63) // 64 or 1, []).append(i)
    hashes: dict[int, bytes] = {}
    for blocks, indexes in by_blocks.items():
        for at in range(0, len(indexes), MAX_LANES):
            group = indexes[at: at + MAX_LANES]
            hashes.update(zip(group, hash_side_by_side(key, mode, [nodes[i] for i in group], blocks)))
    return (hashes[i] for i in range(len(nodes)))


def blake3(key: Sequence[int], mode: int, inputs: Sequence[bytes]) -> list[bytes]:
    """Returns the hash of each input. It climbs all their trees together, level by level."""
    chunks = [[Node(data[at: at + 1024], at // 1024, CHUNK_START, CHUNK_END | (ROOT if len(data) <= 1024 else 0))
               for at in range(0, len(data) or 1, 1024)] for data in inputs]
    hashes = hash_nodes(key, mode, [node for nodes in chunks for node in nodes])
    levels = [[next(hashes) for _ in nodes] for nodes in chunks]  # for each input, the hashes of the current level
    while unfinished := [level for level in levels if len(level) > 1]:
        parents = [Node(left + right, 0, PARENT, ROOT if len(level) == 2 else 0)
                   for level in unfinished for left, right in zip(level[::2], level[1::2])]
        hashes = hash_nodes(key, mode, parents)
        for level in unfinished:
            pairs = len(level) // 2
            level[:2 * pairs] = [next(hashes) for _ in range(pairs)]  # a hash without a partner moves up as it is
    return [root for [root] in levels]


@functools.lru_cache(maxsize=None)
def context_key(context: str) -> tuple[int, ...]:
    [key] = blake3(IV, DERIVE_CONTEXT, [context.encode()])
    return struct.unpack("<8I", key)


def derive_keys(context: str, inputs: Sequence[bytes]) -> list[bytes]:
    return blake3(context_key(context), DERIVE_MATERIAL, inputs)


def derive_key(context: str, data: bytes) -> bytes:
    return derive_keys(context, [data])[0]


# --- Ed25519 (RFC 8032), only verification. A point is (x, y, z, t) with x/z and y/z on the curve, and t = xy/z.

P = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
Point = tuple[int, int, int, int]
D = -121665 * pow(121666, -1, P) % P


def add(p: Point, q: Point) -> Point:
    a, b = (p[1] - p[0]) * (q[1] - q[0]), (p[1] + p[0]) * (q[1] + q[0])
    c, d = 2 * D * p[3] * q[3], 2 * p[2] * q[2]
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % P, g * h % P, f * g % P, e * h % P


@functools.lru_cache(maxsize=64)  # the same few keys sign again and again
def doublings(point: Point) -> list[Point]:
    """Returns the point times 1, 2, 4 and so on, enough for any factor below ORDER."""
    points = [point]
    while len(points) < ORDER.bit_length():
        points.append(add(points[-1], points[-1]))
    return points


def multiply(n: int, point: Point) -> Point:
    result = (0, 1, 1, 0)
    for bit, doubled in enumerate(doublings(point)):
        if n >> bit & 1:
            result = add(result, doubled)
    return result


@functools.lru_cache(maxsize=64)
def decompress(data: bytes) -> Optional[Point]:
    """Decodes a point from 32 bytes: y, and in the last bit whether x is odd."""
    y = int.from_bytes(data, "little")
    odd, y = y >> 255, y & (1 << 255) - 1
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    if y >= P or x * x % P != square or x == 0 and odd:
        return None
    if x & 1 != odd:
        x = P - x
    return x, y, 1, x * y % P


def compressed(point: Point) -> bytes:
    inverse = pow(point[2], -1, P)
    x, y = point[0] * inverse % P, point[1] * inverse % P
    return (y | (x & 1) << 255).to_bytes(32, "little")


BASE = some(decompress((4 * pow(5, -1, P) % P).to_bytes(32, "little")), "the base point")


def need_secret(public: bytes) -> None:
    """Rejects keys of small order, whose signatures anybody can forge: eight times the point is the neutral element."""
    y = (int.from_bytes(public, "little") & (1 << 255) - 1) % P
    point = decompress(y.to_bytes(32, "little"))
    for _ in range(3):
        point = point and add(point, point)
    need(point is None or compressed(point) != compressed((0, 1, 1, 0)),
         "key %s has a small order, so anybody can forge its signatures", public.hex())


def ed25519_verify(public: bytes, message: bytes, signature: bytes) -> bool:
    """Reports whether sB - kA is R, the first half of the signature."""
    a, s = decompress(public), int.from_bytes(signature[32:], "little")
    if len(signature) != 64 or a is None or s >= ORDER:
        return False
    k = int.from_bytes(hashlib.sha512(signature[:32] + public + message).digest(), "little") % ORDER
    minus_a = (P - a[0], a[1], 1, P - a[3])
    return compressed(add(multiply(s, BASE), multiply(k, minus_a))) == signature[:32]


# --- CBOR as restricted by section 1 of docs/FORMAT.md: each value has one encoding, and any other is rejected.
# Values become int, bytes, str, list, dict and bool. Here and in is_map, a call of need would cost more than its check.

def cbor(data: bytes) -> Any:
    [value], end = cbor_items(data, 0, 1, 8)
    need(end == len(data), "CBOR: there are %d bytes after the value", len(data) - end)
    return value


def cbor_items(data: bytes, at: int, count: int, depth: int, in_map: bool = False) -> tuple[list[Any], int]:
    """Returns a number of values from a position on, and the position after them. In a map, keys and values take turns."""
    items: list[Any] = []
    size, last_key = len(data), b""
    value: Any
    is_key = in_map
    for _ in range(count):
        if at >= size:
            raise Bad("CBOR: the data is truncated")
        if depth == 0:
            raise Bad("CBOR: the nesting is too deep")
        start = at
        major, n = data[at] >> 5, data[at] & 31
        at += 1
        if n >= 24 and major != 7:
            if n > 27:
                raise Bad("CBOR: indefinite lengths are not allowed")
            width, least = ((1, 24), (2, 1 << 8), (4, 1 << 16), (8, 1 << 32))[n - 24]
            if at + width > size:
                raise Bad("CBOR: the data is truncated")
            n = int.from_bytes(data[at: at + width], "big")
            at += width
            if n < least:
                raise Bad("CBOR: a number is not in its shortest form")
        if major == 0:
            value = n
        elif major == 1:
            value = -1 - n
        elif major <= 3:
            if at + n > size:
                raise Bad("CBOR: the data is truncated")
            value = data[at: at + n] if major == 2 else utf8(data[at: at + n], "CBOR: text")
            at += n
        elif major == 4:
            value, at = cbor_items(data, at, n, depth - 1)
        elif major == 5:
            members, at = cbor_items(data, at, 2 * n, depth - 1, True)
            value = dict(zip(members[::2], members[1::2]))
        else:
            need(major == 7, "CBOR: tags are not allowed")
            need(n in (20, 21), "CBOR: simple values other than false and true are not allowed")
            value = n == 21
        if is_key:
            if major not in (0, 1, 3):
                raise Bad("CBOR: a key is neither a number nor text")
            key = data[start:at]
            if key <= last_key:
                raise Bad("CBOR: keys are out of order or repeated")
            last_key = key
        is_key = in_map and not is_key
        items.append(value)
    return items, at


def encoded(value: Any) -> bytes:
    """Returns the encoding of a value."""
    def head(major: int, n: int) -> bytes:
        if n < 24:
            return bytes([major << 5 | n])
        power = next(power for power in range(4) if n < 1 << (8 << power))
        return bytes([major << 5 | 24 + power]) + n.to_bytes(1 << power, "big")
    if type(value) is bool:
        return bytes([0xF4 + value])
    if type(value) is int:
        return head(0, value) if value >= 0 else head(1, -1 - value)
    if type(value) is bytes:
        return head(2, len(value)) + value
    if type(value) is str:
        text = value.encode("utf-8", "replace")  # JSON can contain half a surrogate pair, which is not valid text
        return head(3, len(text)) + text
    if type(value) is list:
        return head(4, len(value)) + b"".join(map(encoded, value))
    return head(5, len(value)) + b"".join(sorted(encoded(k) + encoded(v) for k, v in value.items()))


# --- Tables of allowed fields: for each key its name, whether it is required, and a function that reports whether
# a value is allowed.

Allowed = Callable[[Any], bool]
Table = dict[int, tuple[str, bool, Allowed]]


def is_map(what: str, value: Any, table: Table) -> bool:
    if type(value) is not dict:
        raise Bad("%s: not a map" % what)
    for key in value:
        if key not in table:
            raise Bad("%s: key %r is unknown" % (what, key))
    for key, (name, always, allowed) in table.items():
        if key not in value:
            if always:
                raise Bad("%s: %s is missing" % (what, name))
        elif not always and not value[key]:
            raise Bad("%s: %s is present but empty" % (what, name))
        elif not allowed(value[key]):
            raise Bad("%s: %s has an invalid value" % (what, name))
    return True


def uint(low: int = 0, high: int = 2**64 - 1) -> Allowed:
    return lambda v: type(v) is int and low <= v <= high


def blob(low: int = 0, high: int = 2**64) -> Allowed:
    return lambda v: type(v) is bytes and low <= len(v) <= high


def text(low: int, high: int, pattern: str = "[^\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]*") -> Allowed:  # printable
    matches = re.compile(pattern).fullmatch
    return lambda v: type(v) is str and low <= len(v.encode()) <= high and matches(v) is not None


def several(allowed: Allowed, ascending: Optional[Callable[[Any], Any]] = lambda v: v, low: int = 1,
            high: int = 64) -> Allowed:
    """Allows lists in strictly ascending order of ascending(value), or in any order if ascending is None."""
    def check(v: Any) -> bool:
        if type(v) is not list or not low <= len(v) <= high or not all(map(allowed, v)):
            return False
        keys = [ascending(x) for x in v] if ascending else []
        return all(a < b for a, b in zip(keys, keys[1:]))
    return check


# --- JSON objects.

class AsWritten(json.JSONDecoder):
    """Decodes names, but keeps numbers and strings in their original spelling, with quotes and escapes."""

    def __init__(self) -> None:
        super().__init__(parse_int=str, parse_float=str, parse_constant=no_constant)
        self.parse_string = self.string
        self.scan_once = json.scanner.py_make_scanner(self)  # type: ignore[attr-defined]

    @staticmethod
    def string(text: str, start: int, strict: bool) -> tuple[str, int]:
        end = json.decoder.scanstring(text, start, strict)[1]  # type: ignore[attr-defined]
        return text[start - 1: end], end


def no_constant(name: str) -> NoReturn:
    raise ValueError(name + " is not JSON")  # Python accepts NaN and Infinity by default


def json_object(text: Union[str, bytes],
                decoder: json.JSONDecoder = json.JSONDecoder(parse_int=str, parse_constant=no_constant),
                ) -> dict[str, Any]:
    """Decodes a JSON object. If a name is repeated, the last one counts. Invalid UTF-8 becomes U+FFFD."""
    try:
        value = decoder.decode(text if isinstance(text, str) else text.decode("utf-8", "replace"))
    except (ValueError, RecursionError) as err:
        raise Bad("not JSON: %s" % err)
    need(type(value) is dict, "not a JSON object")
    return cast("dict[str, Any]", value)


# --- A map on disk.

def no_space(err: Exception) -> OSError:
    return OSError("a temporary file can't be used (%s): set TMPDIR to a directory with free space" % err)


class Stored(Generic[K, T]):
    """A map for what we must remember of each entry. Its keys are bytes, or numbers below 2^63, and no value is None.

    SQLite keeps 2 MB in memory, and the rest in a temporary file that it deletes. Only this process writes that file."""

    def __init__(self) -> None:
        try:
            import sqlite3  # some builds of Python lack it, and receipts don't need it
        except ImportError:
            raise OSError("this build of Python lacks the standard module sqlite3: install it, or use another build")
        self.database = sqlite3.connect("")
        weakref.finalize(self, self.database.close)
        self.unwritten: dict[K, T] = {}  # writing many items at once is cheaper
        self.query("PRAGMA journal_mode = OFF")
        self.query("CREATE TABLE map (key PRIMARY KEY, value) WITHOUT ROWID")

    def query(self, statement: str, *values: object) -> list[Any]:
        try:
            return self.database.execute(statement, values).fetchall()
        except self.database.Error as err:
            raise no_space(err)

    def flush(self) -> None:
        rows = [(key, pickle.dumps(value)) for key, value in self.unwritten.items()]
        self.unwritten.clear()
        try:
            self.database.executemany("REPLACE INTO map VALUES (?, ?)", rows)
        except self.database.Error as err:
            raise no_space(err)

    def __setitem__(self, key: K, value: T) -> None:
        self.unwritten[key] = value
        if len(self.unwritten) == 512:
            self.flush()

    def get(self, key: K) -> Optional[T]:
        if key in self.unwritten:
            return self.unwritten[key]
        rows = self.query("SELECT value FROM map WHERE key = ?", key)
        return pickle.loads(rows[0][0]) if rows else None

    def __getitem__(self, key: K) -> T:
        value = self.get(key)
        if value is None:
            raise KeyError(key)
        return value

    def __contains__(self, key: K) -> bool:
        return self.get(key) is not None

    def __len__(self) -> int:
        self.flush()
        return int(self.query("SELECT count(*) FROM map")[0][0])

    def pop(self, key: K) -> Optional[T]:
        value = self.get(key)
        if key in self.unwritten:
            del self.unwritten[key]
        self.query("DELETE FROM map WHERE key = ?", key)
        return value

    def items(self, start: int = 0) -> Iterator[tuple[K, T]]:
        """Yields the items from a key on, in ascending order. SQLite sorts all bytes after all numbers."""
        self.flush()
        after = start - 1
        while rows := self.query("SELECT key, value FROM map WHERE key > ? ORDER BY key LIMIT 256", after):
            yield from ((key, pickle.loads(value)) for key, value in rows)
            after = rows[-1][0]
