"""The bank of the programs in docs/apps/PYTHON.md. It writes a line for each payment."""

import os
import sys


def transfer(payee: str, amount: object) -> None:
    with open("payments.txt", "a") as file:
        print(payee, amount, file=file)
    if os.environ.get("BANK_WAITS"):  # until the test has injected its fault
        print("transferred", flush=True)
        sys.stdin.readline()
