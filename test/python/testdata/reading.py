"""Tests how verify.py reads its input: in batches, from pipes, and with its state on disk. Run it in test/python."""

from __future__ import annotations

import io
import random
import subprocess
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, "../../scripts")
import primitives
import verify

GOLDEN = Path("../../chain/testdata")


def piped(data: bytes) -> tuple[int, str]:
    """Returns the exit status and the first line of verify.py, which reads the data from a pipe."""
    done = subprocess.run([sys.executable, "-B", verify.__file__, "/dev/stdin"], input=data, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout.decode().partition("\n")[0]


def outcome(lines: list[bytes]) -> str:
    try:
        return "%d entries" % verify.verify_chain(verify.read_export(io.BytesIO(b"".join(lines)))).size
    except verify.Bad as bad:
        return str(bad)


class Reading(unittest.TestCase):
    def test_neighbours_do_not_affect_a_hash(self) -> None:
        """TestBLAKE3 checks single inputs against the official vectors."""
        r = random.Random(1)
        sizes = [0, 1, 63, 64, 65, 1023, 1024, 1025, 2048, 3073, 7000] * 3
        r.shuffle(sizes)
        inputs = [r.choice([r.randbytes(size), b"\xff" * size]) for size in sizes]
        alone = [primitives.derive_key("context", data) for data in inputs]
        for lanes in 5, primitives.MAX_LANES:
            with mock.patch.object(primitives, "MAX_LANES", lanes):
                self.assertEqual(primitives.derive_keys("context", inputs), alone)

    def test_batches_do_not_affect_the_outcome(self) -> None:
        lines = (GOLDEN / "export.jsonl").read_bytes().splitlines(keepends=True)
        forged = [*lines[:3], lines[4].replace(b'{"sequence":3,', b'{"sequence":2,'), *lines[4:]]
        for size in 1, 3, verify.BATCH_ENTRIES:
            with self.subTest(size), mock.patch.object(verify, "BATCH_ENTRIES", size):
                self.assertEqual(outcome(lines), "8 entries")
                self.assertEqual(outcome(forged), "entry 2: its link does not match the hash of the previous entry")
                self.assertEqual(outcome(forged[:-2]), "entry 7: a line is missing or not in the canonical form")
                self.assertEqual(outcome([*forged, b"\n"]), "the last line has no newline, or data follows it")

    def test_reads_only_one_batch_ahead(self) -> None:
        for size, ahead in (1, verify.BATCH_ENTRIES), (verify.BATCH_BYTES // 4, 4):
            entries = ((n, b"", b"", size) for n in range(10 * verify.BATCH_ENTRIES))
            next(verify.with_hashes(entries))
            self.assertEqual(next(entries)[0], ahead)

    def test_pipe(self) -> None:
        for name in "export.bin", "export.jsonl":
            status, said = piped((GOLDEN / name).read_bytes())
            self.assertEqual(status, 0, said)
            self.assertIn("8 entries, 1 of them redacted", said)

    def test_stored_acts_like_a_dict(self) -> None:
        r = random.Random(1)
        stored: primitives.Stored[int, int] = primitives.Stored()
        model: dict[int, int] = {}
        for value in range(5000):
            key = r.choice([r.randrange(2000), 2**63 - 1 - r.randrange(9)])
            self.assertEqual(stored.get(key), model.get(key))
            if r.random() < 0.2:
                self.assertEqual(stored.pop(key), model.pop(key, None))
            else:
                stored[key] = model[key] = value
            self.assertLess(len(stored.unwritten), 512)
        self.assertEqual(list(stored.items(700)), sorted(item for item in model.items() if item[0] >= 700))
        self.assertEqual(len(stored), len(model))


if __name__ == "__main__":
    unittest.main()
