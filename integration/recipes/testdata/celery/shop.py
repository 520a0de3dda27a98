"""Splits a bill, and fails for 0 people. As a script, it sends one task."""

import sys
from pathlib import Path

from celery import Celery

# Messages and results are files in the working directory.
app = Celery("shop", broker="filesystem://", backend="file://.")
app.conf.broker_transport_options = {"data_folder_in": ".", "data_folder_out": "out"}


@app.task(name="split")
def split(people: int) -> int:
    return 60 // people


if __name__ == "__main__":
    Path("out").mkdir(exist_ok=True)
    headers = {"traceparent": sys.argv[2]} if sys.argv[2] else {}
    result = split.apply_async((int(sys.argv[1]),), headers=headers)
    # The worker takes no lock, so it must see only complete messages.
    for message in Path("out").iterdir():
        message.rename(message.name)
    result.get(timeout=180, propagate=False)
    print(result.state)
