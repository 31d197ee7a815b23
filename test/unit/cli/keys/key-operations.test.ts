import { describe, expect, it } from 'vitest';
import type { KeyOutcome } from '../../../../src/cli/keys/each-key.js';
import { givenFlags } from '../../../../src/cli/keys/given-flags.js';
import { settledError } from '../../../../src/cli/keys/key-operations.js';
import { KvError } from '../../../../src/core/errors.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const refused = new KvError('KV_UNAVAILABLE', 'all needs 3 of 3 replicas, 2 are alive', {
  replicas: [{ node: 'n3', state: 'down' }],
  hints: ['-c quorum'],
});
const late = new KvError('KV_WRITE_TIMEOUT', 'no response', { outcome: 'unknown' });

const done = (key: string): KeyOutcome<string> => ({
  ...{ kind: 'done', key: utf8Encode(key), result: '' },
});
const failed = (key: string, error: unknown): KeyOutcome<string> => ({
  ...{ kind: 'failed', key: utf8Encode(key), error },
});
const deletion = { kind: 'delete', level: 'all', given: [], operands: [] } as const;

describe('the error for several keys', () => {
  it("leads with the key whose outcome is unknown and lists each key's outcome", () => {
    const settled = [failed('a', refused), failed('b', late), done('c')];

    expect(settledError(settled, deletion)).toMatchObject({
      code: 'KV_WRITE_TIMEOUT',
      outcome: 'unknown',
      message:
        'b may have been deleted: no response\ndeleted: c\nmay have been deleted: b\nnot deleted: a',
    });
  });

  it('reports not_applied only if no key was changed', () => {
    expect(settledError([failed('a', refused), done('c')], deletion)).toMatchObject({
      code: 'KV_UNAVAILABLE',
      outcome: 'unknown',
    });
    expect(settledError([failed('a', refused), failed('b', refused)], deletion)).toMatchObject({
      outcome: 'not_applied',
    });
  });

  it('lists the keys that were read without counting them as applied', () => {
    const settled = [done('a'), failed('b', refused)];

    expect(settledError(settled, { ...deletion, kind: 'get' })).toMatchObject({
      outcome: 'not_applied',
      message: expect.stringMatching(/\nread: a\nnot read: b$/) as string,
    });
  });

  it('stays short for any number of keys', () => {
    const many = Array.from({ length: 1_000 }, (_, i) => done(`k${i}`));

    expect(settledError([...many, failed('a', refused)], deletion)).toMatchObject({
      message: expect.stringContaining('deleted: k0 k1 k2 k3 k4 k5 k6 k7 and 992 more\n') as string,
    });
  });
});

describe('the suggested command', () => {
  const given = givenFlags([
    { type: 'arg', input: 'cart:9' },
    { type: 'flag', flag: 'namespace', input: 'orders' },
    { type: 'flag', flag: 'consistency', input: 'all' },
    { type: 'flag', flag: 'endpoint', input: 'db1:7400' },
    { type: 'flag', flag: 'ttl', input: '1h' },
  ]);

  it.each([
    ['cart:9', `kv put cart:9 '{"n":1}' -n orders -e db1:7400 --ttl 1h -c quorum`],
    ['-foo', `kv put -n orders -e db1:7400 --ttl 1h -c quorum -- -foo '{"n":1}'`],
  ])('keeps the value and flags for key %s', (key, command) => {
    const put = { kind: 'put', level: 'all', given, operands: ['{"n":1}'] } as const;
    const error = settledError([failed(key, refused)], put);

    expect(error).toMatchObject({ hints: [command] });
  });

  it('is omitted for a value that cannot be typed, and for a delete', () => {
    const put = { ...deletion, kind: 'put', operands: undefined } as const;

    expect(settledError([failed('k', refused)], put)).toMatchObject({ hints: [] });
    expect(settledError([failed('k', refused)], deletion)).toMatchObject({ hints: [] });
  });

  it.each([
    ['photo.jpg', '--file photo.jpg'],
    ['my photo.jpg', "--file 'my photo.jpg'"],
  ])('takes the value from the same file, %s', (input, flag) => {
    const fromFile = givenFlags([{ type: 'flag', flag: 'file', input }]);
    const operation = { ...deletion, kind: 'put', given: fromFile } as const;

    expect(settledError([failed('photo:7', refused)], operation)).toMatchObject({
      hints: [`kv put photo:7 ${flag} -c quorum`],
    });
  });
});
