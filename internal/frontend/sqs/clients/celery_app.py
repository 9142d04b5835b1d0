"""The application of test_celery.py. Its tasks write files in the worker's directory."""

import json
import os
import time
from pathlib import Path
from typing import Any

from celery import Celery

app = Celery("celery_app", broker="sqs://")
# A message whose receive or deletion was lost with a node returns after the visibility timeout.
app.conf.broker_transport_options = {"visibility_timeout": 10}
app.conf.task_default_queue = os.environ["QUEUE"]
app.conf.task_acks_late = True
app.conf.worker_prefetch_multiplier = 0  # the worker polls even while it is busy


def work(task: Any, name: str) -> None:
    """Fails once. Its retry runs until the file `killed` exists, and then writes its result."""
    if task.request.retries == 0:
        raise task.retry(countdown=1)
    Path("running").touch()
    while not Path("killed").exists():
        time.sleep(0.05)
    part = Path(f"{os.getpid()}.part")
    part.write_text(json.dumps({"retries": task.request.retries, "time": time.time()}))
    part.rename(f"{name}.done")


def append(name: str) -> None:
    """Adds its name to the file `order`. The tenth waits until the file `killed` exists."""
    while name == "9" and not Path("killed").exists():
        Path("running").touch()
        time.sleep(0.05)
    with Path("order").open("a") as order:
        order.write(name + "\n")


app.task(work, name="work", bind=True)
app.task(append, name="append")
