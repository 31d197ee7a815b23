import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { mergeErrors } from '../../../../src/client/cluster/merge-errors.js';
import { KvManyError } from '../../../../src/client/operations/many-keys.js';
import { KvError, type ReplicaReport } from '../../../../src/core/errors.js';

const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

const replicas = times(30, (i) => ({ node: `n${i}` }) as ReplicaReport);
const one = new KvError('KV_UNAVAILABLE', 'too few replicas', { replicas });
const failures = times(500, (i) => ({ key: `k${i}`, error: one }));
const many = new KvManyError([{ key: 'k', error: one }, ...failures], times(900, String));
const bytes = new Uint8Array(1024);
const condition = { index: 0, key: bytes, found: true, value: bytes, version: undefined };

it.each([
  ['many keys', many],
  ['many replicas', one],
  ['many nodes', mergeErrors(times(300, (i) => new KvError('KV_UNREACHABLE', `n${i}: refused`)))],
  ['a condition', new KvError('KV_CONDITION_FAILED', 'it differs', { condition })],
])('an uncaught error about %s prints briefly', (_what, error) => {
  // Node.js prints an uncaught error with these options.
  const printed = inspect(error, { customInspect: false, depth: 5 });
  expect(printed).toContain(error.message);
  expect(printed).toContain(`code: '${error.code}'`);
  expect(printed.split('\n').filter((line) => !/^\s+at /.test(line)).length).toBeLessThan(12);
});

it('a message that several nodes gave appears once', () => {
  const errors = ['the node is draining', 'n2 is starting', 'the node is draining'].map(
    (message) => new KvError('KV_NOT_READY', message),
  );
  expect(mergeErrors(errors).message).toBe('the node is draining (2 times); n2 is starting');
});

it('the details that are not printed can be read, and the short ones copied and serialised', () => {
  expect(many.cause).toBe(one);
  expect(Object.fromEntries(Object.entries(many))).toMatchObject({ replicas });
  expect([many.failures.length, many.results.length]).toEqual([501, 900]);
  expect(Object.keys(many).filter((name) => /failures|results|cause/.test(name))).toEqual([]);
  const few = new KvManyError([{ key: 'k', error: one }], [undefined, { kind: 'written' }]);
  expect(JSON.parse(JSON.stringify(few))).toMatchObject({
    failures: [{ key: 'k' }],
    results: [null, { kind: 'written' }],
  });
});
