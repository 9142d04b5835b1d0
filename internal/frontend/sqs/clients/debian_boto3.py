"""Uses every action that Debian 12's boto3 knows. That release speaks the Query protocol. test_query.py runs it."""

import os
import sys
from typing import Any

import boto3
from botocore.exceptions import ClientError

TEXT = ' <a>&amp; "é" ]]>\r\n\t+%20😀 '


def code_of(call: Any, **parameters: object) -> str:
    try:
        call(**parameters)
    except ClientError as error:
        return f"{type(error).__name__} {error.response['Error']['Code']}"
    return "ok"


def use_queue(sqs: Any, url: str) -> None:
    sqs.tag_queue(QueueUrl=url, Tags={"b": "", "c": "3"})
    sqs.untag_queue(QueueUrl=url, TagKeys=["c"])
    assert sqs.list_queue_tags(QueueUrl=url)["Tags"] == {"a.1": TEXT, "b": ""}
    attributes = {"text": {"DataType": "String", "StringValue": TEXT}, "b.1": {"DataType": "Binary.x", "BinaryValue": b"\0\xff"}}
    bodies = [f"{number}{TEXT}" for number in range(10)]
    batch = [{"Id": body[0], "MessageBody": body, "MessageGroupId": "g", "MessageAttributes": attributes} for body in bodies]
    sent = sqs.send_message_batch(QueueUrl=url, Entries=batch)
    assert "Failed" not in sent
    messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, AttributeNames=["All"], MessageAttributeNames=["All"])["Messages"]
    assert [message["Body"] for message in messages] == bodies
    assert messages[9]["MessageAttributes"] == attributes
    assert messages[9]["Attributes"]["SequenceNumber"] == sent["Successful"][9]["SequenceNumber"]
    handles = [{"Id": message["Body"][0], "ReceiptHandle": message["ReceiptHandle"]} for message in messages]
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handles[0]["ReceiptHandle"], VisibilityTimeout=600)
    assert sqs.change_message_visibility_batch(QueueUrl=url, Entries=[handles[1] | {"VisibilityTimeout": 600}])["Successful"] == [
        {"Id": "1"}
    ]
    sqs.delete_message(QueueUrl=url, ReceiptHandle=handles[0]["ReceiptHandle"])
    deleted = sqs.delete_message_batch(QueueUrl=url, Entries=[*handles[1:], {"Id": "bad", "ReceiptHandle": "<"}])
    assert (len(deleted["Successful"]), deleted["Failed"][0]["SenderFault"]) == (9, True)
    large = "&" * (1 << 20)
    sqs.send_message(QueueUrl=url, MessageBody=large, MessageGroupId="g")
    assert sqs.receive_message(QueueUrl=url, AttributeNames=[], WaitTimeSeconds=5)["Messages"][0]["Body"] == large


def main(name: str) -> None:
    sqs = boto3.client("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL_SQS"])
    assert sqs.meta.service_model.protocol == "query"
    fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    url = sqs.create_queue(QueueName=name + ".fifo", Attributes=fifo, tags={"a.1": TEXT})["QueueUrl"]
    dead = sqs.create_queue(QueueName=name + "-dead.fifo", Attributes=fifo)["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=dead, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": f'{{"deadLetterTargetArn":"{arn}","maxReceiveCount":5}}'})
    assert sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"] == [url]
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix=name, PaginationConfig={"PageSize": 1})
    assert [page["QueueUrls"] for page in pages] == [[dead], [url]]
    use_queue(sqs, sqs.get_queue_url(QueueName=name + ".fifo")["QueueUrl"])
    assert "UnsupportedOperation" in code_of(sqs.add_permission, QueueUrl=url, Label="l", AWSAccountIds=["1"], Actions=["*"])
    assert "InvalidParameterValue" in code_of(sqs.remove_permission, QueueUrl=url, Label="l")
    sqs.purge_queue(QueueUrl=url)
    sqs.delete_queue(QueueUrl=url)
    assert code_of(sqs.purge_queue, QueueUrl=url) == "QueueDoesNotExist AWS.SimpleQueueService.NonExistentQueue"
    print(sqs.generate_presigned_url("get_queue_url", {"QueueName": name + "-dead.fifo"}, HttpMethod="GET"))


main(sys.argv[1])
