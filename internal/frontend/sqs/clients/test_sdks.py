"""Runs the tests in Java and JavaScript, which .ci/sqs-clients has prepared."""

import os
from pathlib import Path

from nodes import run

BUILD = Path(os.environ["SQS_CLIENTS_BUILD"])


def test_java_sdk(node, key, queue):
    payload = b"\xff\0\xfe"
    node.call("POST", f"/v1/topics/{queue.name}/produce", payload, {"X-Narad-Header-Tenant": "acme"})
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{BUILD}/classes:{BUILD}/java/jars/*", "SdkTest"]
    assert run(*java, queue.name, payload.hex(), env=key.variables(node.sqs_url)) == "passed\n"


def test_javascript_sdk_with_sqs_consumer(node, key):
    variables = key.variables(node.sqs_url) | {"NODE_PATH": str(BUILD / "javascript/node_modules")}
    report = run("node", "--test-reporter=tap", Path(__file__).parent / "javascript/consumer_test.js", env=variables)
    assert "# pass 6\n# fail 0\n" in report
