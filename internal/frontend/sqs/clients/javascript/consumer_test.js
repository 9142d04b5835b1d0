// Tests with the JavaScript SDK and sqs-consumer. The endpoint and the key come from the environment.
'use strict';
const assert = require('node:assert/strict');
const {randomUUID} = require('node:crypto');
const {test} = require('node:test');
const {setTimeout: sleep} = require('node:timers/promises');
const {SQS, QueueDoesNotExist} = require('@aws-sdk/client-sqs');
const {Consumer} = require('sqs-consumer');

const CONFIG = {
  endpoint: process.env.AWS_ENDPOINT_URL_SQS,
  region: 'us-east-1',
  credentials: {accessKeyId: process.env.AWS_ACCESS_KEY_ID, secretAccessKey: process.env.AWS_SECRET_ACCESS_KEY},
};
const sqs = new SQS(CONFIG);

/** Creates a queue with these messages, and returns its URL. Its visibility timeout does not end during a test. */
async function queueWith(...bodies) {
  const {QueueUrl} = await sqs.createQueue({QueueName: `q-${randomUUID()}`, Attributes: {VisibilityTimeout: '3600'}});
  for (const MessageBody of bodies) await sqs.sendMessage({QueueUrl, MessageBody});
  return QueueUrl;
}

/** Returns the numbers of visible and of hidden messages. */
async function counts(QueueUrl) {
  const {Attributes} = await sqs.getQueueAttributes({QueueUrl, AttributeNames: ['All']});
  return [Number(Attributes.ApproximateNumberOfMessages), Number(Attributes.ApproximateNumberOfMessagesNotVisible)];
}

/** Runs a consumer until it has processed and deleted `count` messages. An error from SQS fails the test. */
async function consume(queueUrl, count, options) {
  const consumer = Consumer.create({sqs, queueUrl, messageSystemAttributeNames: ['ApproximateReceiveCount'], ...options});
  try {
    await new Promise((resolve, reject) => {
      let processed = 0;
      consumer.on('message_processed', () => ++processed === count && resolve());
      // A heartbeat can reach the node just after the deletion of its message.
      consumer.on('error', error => error.message.includes('Message does not exist') || reject(error));
      consumer.start();
    });
  } finally {
    consumer.stop({abort: true});
  }
}

test('a message arrives with its attributes, and is deleted', async () => {
  const QueueUrl = await queueWith();
  const MessageAttributes = {
    bytes: {DataType: 'Binary', BinaryValue: Uint8Array.of(0, 255)},
    total: {DataType: 'Number', StringValue: '12.5'},
  };
  const {MessageId} = await sqs.sendMessage({QueueUrl, MessageBody: 'grüße 🙂', MessageAttributes});
  const seen = [];
  await consume(QueueUrl, 1, {
    messageAttributeNames: ['All'],
    handleMessage: async message => {
      seen.push([message.MessageId, message.Body, message.MessageAttributes]);
      return message;
    },
  });
  assert.deepEqual(seen, [[MessageId, 'grüße 🙂', MessageAttributes]]);
  assert.deepEqual(await counts(QueueUrl), [0, 0]);
});

test('a batch handler deletes only the messages that it returns', async () => {
  const QueueUrl = await queueWith();
  const Entries = [...'0123456789'].map(digit => ({Id: digit, MessageBody: digit}));
  assert.equal((await sqs.sendMessageBatch({QueueUrl, Entries})).Successful.length, 10);
  while ((await counts(QueueUrl))[0] < 10) await sleep(50);
  const sizes = [];
  await consume(QueueUrl, 7, {
    batchSize: 10,
    handleMessageBatch: async messages => {
      sizes.push(messages.length);
      return messages.filter(message => message.Body < '7');
    },
  });
  assert.deepEqual(sizes, [10]);
  assert.deepEqual(await counts(QueueUrl), [0, 3]);
});

for (const handler of ['handleMessage', 'handleMessageBatch']) {
  test(`the heartbeat of ${handler} hides a message beyond its first timeout`, async () => {
    const QueueUrl = await queueWith('slow');
    // The first timeout is one second. Each heartbeat then sets an hour, so a late one does not fail the test.
    const client = new SQS(CONFIG);
    client.middlewareStack.add((next, {commandName}) => call =>
      next(commandName === 'ReceiveMessageCommand' ? {...call, input: {...call.input, VisibilityTimeout: 1}} : call), {step: 'initialize'});
    let rival;
    await consume(QueueUrl, 1, {
      sqs: client,
      visibilityTimeout: 3600,
      heartbeatInterval: 0.5,
      [handler]: async held => {
        await sleep(1500);
        while ((await counts(QueueUrl))[1] === 0) await sleep(50);
        rival = await sqs.receiveMessage({QueueUrl, WaitTimeSeconds: 1});
        return held;
      },
    });
    assert.equal(rival.Messages, undefined);
    assert.deepEqual(await counts(QueueUrl), [0, 0]);
  });
}

test('terminateVisibilityTimeout returns a failed message', async () => {
  const QueueUrl = await queueWith('fails twice');
  const receives = [];
  await consume(QueueUrl, 1, {
    terminateVisibilityTimeout: true,
    handleMessage: async message => {
      if (receives.push(message.Attributes.ApproximateReceiveCount) < 3) throw new Error('not yet');
      return message;
    },
  });
  assert.deepEqual(receives, ['1', '2', '3']);
  assert.deepEqual(await counts(QueueUrl), [0, 0]);
});

test('a missing queue has its own exception', async () => {
  await assert.rejects(sqs.getQueueUrl({QueueName: 'q-absent'}), QueueDoesNotExist);
});
