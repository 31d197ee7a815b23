import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { decodeError, ERROR_TRAILER } from '../../../../src/rpc/wire/error-message.js';
import { failure } from '../../../../src/server/grpc/failure.js';

function sent(error: KvError) {
  const { details, metadata } = failure(error);
  const trailer = metadata.get(ERROR_TRAILER)[0] as Buffer;
  const bytes = encodeURI(details).length + trailer.toString('base64').length;
  return { details, bytes, error: decodeError(trailer) };
}

it('sends an ordinary error whole', () => {
  const facts = { hints: ['kv status'], replicas: [{ node: 'n1', state: 'down' }] };
  expect(sent(new KvError('KV_UNAVAILABLE', 'n1 is down', facts))).toMatchObject({
    details: 'KV_UNAVAILABLE: n1 is down',
    error: { message: 'n1 is down', ...facts },
  });
});

it.each(['n', 'a b', '鍵 ', 'x😀', '😀 ', '\ud83d'])(
  'fits an error that repeats %j into 8 KiB, and keeps its start and its advice',
  (part) => {
    const text = part.repeat(100_000);
    const error = new KvError('KV_USAGE', `no node is called ${text} here: check the name`, {
      hints: [`kv node show ${text}`, 'kv node list'],
      replicas: Array.from({ length: 1200 }, (_, at) => ({ node: `n${at}`, state: 'down' })),
    });
    expect(error.message.length).toBeLessThanOrEqual(8192);
    const end = sent(error);
    expect(end.bytes).toBeLessThan(8000);
    expect(end.details).toMatch(/^KV_USAGE: no node is called .* check the name$/);
    expect(end.error.message).toMatch(/^no node is called .* check the name$/);
    expect(end.error.hints).toEqual(['kv node list']);
  },
);
