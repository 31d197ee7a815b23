import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { stdSerializers } from 'pino';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import * as library from '../../../src/client/package-entry.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const { compareVersions, connect, formatVersion, parseVersion } = library;
const [BANK, CARTS] = [{ namespace: 'bank' }, { namespace: 'carts' }];
const stage = new Stage();
let address: string;
let kv: library.KvClient;

/** Runs a command, and returns what its JSON says about the first key. */
async function command(line: string): Promise<Record<string, string> | undefined> {
  const { stdout } = await stage.command([...line.split(' '), '--json', '-e', address]);
  return (JSON.parse(stdout) as { result: { items?: Record<string, string>[] } }).result.items?.[0];
}

const failureOf = (call: () => unknown): Promise<library.KvManyError> =>
  Promise.resolve()
    .then(call)
    .then(
      () => expect.unreachable('the call succeeded'),
      (error: unknown) => error as library.KvManyError,
    );

/** Converts a value as a template does. */
const textOf = (value: unknown): string => String(value);

beforeAll(async () => {
  address = (await startNode(stage, 'n1', ['--init'])).ready.listen;
  await command('namespace create bank --mode serial');
  await command('namespace create carts --mode siblings --changes 1h');
  kv = await connect(address);
});

afterAll(async () => {
  await kv.close();
  await stage.clear();
});

describe('a version', () => {
  it("gives the CLI's text wherever it comes from, and stays a plain object", async () => {
    const feed = kv.changes({ ...CARTS, follow: false });
    await feed.ready();
    const { version } = await kv.put('v', 'one', CARTS);
    const read = await kv.get('v', CARTS);
    const found = [version, read.version, read.values[0]?.version];
    found.push((await kv.exists('v', CARTS)).version);
    found.push((await kv.getMany(['v'], CARTS))[0]?.version);
    for await (const one of kv.scan(CARTS)) found.push(one.version, one.siblings?.[0]?.version);
    for await (const one of feed) found.push(one.version, one.siblings?.[0]?.version);
    const text = (await command('get v -n carts'))?.['version'] ?? '';
    found.push(parseVersion(text));
    expect(found.map(textOf)).toEqual(Array(10).fill(text));
    const { ms, logical, writerHi, writerLo } = version;
    for (const one of found) deepStrictEqual(one, { ms, logical, writerHi, writerLo });
    expect(JSON.stringify(version)).toBe(JSON.stringify({ ms, logical, writerHi, writerLo }));
  });

  it('gives its text after direct and cached operations', async () => {
    for (let i = 0; i < 50; i++) {
      const { version } = await kv.put('plain', 'v');
      for (const options of [{}, { maxStaleMs: 60_000 }, { maxStaleMs: 60_000 }])
        expect(textOf((await kv.get('plain', options)).version)).toBe(formatVersion(version));
      expect(textOf(version)).toBe(formatVersion(version));
    }
  });

  it('is a fencing token, also as text or after JSON', async () => {
    const { version: old } = await kv.put('lock', 'a', BANK);
    const { version } = await kv.put('lock', 'b', { ...BANK, ifVersion: textOf(old) });
    expect(textOf(old) < textOf(version)).toBe(true);
    const copy = JSON.parse(JSON.stringify(version)) as library.Version;
    expect(compareVersions(textOf(old), copy)).toBeLessThan(0);
    expect(compareVersions(version, old)).toBeGreaterThan(0);
    expect(compareVersions(copy, formatVersion(copy))).toBe(0);
    const stale = await failureOf(() => kv.delete('lock', { ...BANK, ifVersion: textOf(old) }));
    expect(textOf(stale.condition?.version)).toBe(formatVersion(version));
  });

  it.each([undefined, null, '', '[object Object]', {}, 5])('is not %j', (given) => {
    const version = '0000000000010000-0000000000000001';
    expect(() => compareVersions(version, given as never)).toThrow(TypeError);
    expect(() => formatVersion(given as never)).toThrow(TypeError);
    expect(() => parseVersion(given as never)).toThrow(TypeError);
  });
});

it("a context works as its own text and as the CLI's", async () => {
  await kv.put('c', 'first', CARTS);
  await kv.put('c', 'second', { ...CARTS, context: textOf((await kv.get('c', CARTS)).context) });
  const context = (await command('get c -n carts'))?.['context'];
  await kv.put('c', 'third', { ...CARTS, context });
  expect((await kv.get('c', CARTS)).text()).toBe('third');
  for (const damaged of ['', 'undefined', '1,2,300', 'abc'])
    await expect(kv.put('c', 'v', { ...CARTS, context: damaged })).rejects.toMatchObject({
      code: 'KV_CONTEXT_INVALID',
    });
});

describe('a logged error', () => {
  const SECRET = '73519';
  /** The secret as text, and as the bytes of an array in JSON and in `inspect`. */
  const SHOWN = /73519|55\W+(?:1\W+)?51\W+(?:2\W+)?53\W/;
  const KEYS = Array.from({ length: 200 }, (_, i) => `many${i}`);
  const LONG = 'x'.repeat(100_000);
  const below = { kind: 'number', key: 'number', comparison: '<', operand: 0 } as const;

  beforeAll(async () => {
    await kv.putMany(KEYS.map((key) => [key, SECRET.repeat(2000)]));
    await kv.put('text', `s${SECRET}`, BANK);
    await kv.put('number', SECRET, BANK);
  });

  it.each<[string, () => unknown]>([
    ['one bad key among many', () => kv.getMany([...KEYS, ''])],
    ['one bad key of two', () => kv.getMany(['many0', ''])],
    ['many bad keys', () => kv.deleteMany(Array<string>(5000).fill(''))],
    ['a long key', () => kv.putMany([[new Uint8Array(100_000), SECRET]])],
    ['a long namespace', () => kv.getMany(KEYS, { namespace: LONG })],
    ['a long level', () => kv.get('k', { level: LONG })],
    ['ifAbsent', () => kv.put('text', 'v', { ...BANK, ifAbsent: true })],
    ['ifValue', () => kv.put('text', 'v', { ...BANK, ifValue: `${SECRET}"` })],
    ['the longest key', () => kv.put('k'.repeat(2048), 'v', { ...BANK, ifValue: SECRET })],
    ['a comparison', () => kv.transact({ conditions: [below] }, BANK)],
    ['no counter', () => kv.add('text', 1, { ...BANK, trace: true })],
    ['an overflow', () => kv.add('number', 2n ** 63n - 1n, BANK)],
    [
      'no counter in a transaction',
      () => kv.transaction('text', (t) => (t.add('text', 1), t.get('text')), BANK),
    ],
    ['no JSON', async () => (await kv.get('text', BANK)).json()],
    ['no number to merge', async () => library.mergeMax((await kv.get('text', BANK)).values)],
    ['a number as a value', () => kv.put('k', Number(SECRET) as never)],
    ['a password in an address', () => connect(`kv://app:${SECRET}@127.0.0.1:1`)],
    ['a password with a comma', () => connect(`app:${SECRET}x,y@127.0.0.1:1`)],
    ['a password without TLS', () => connect(address, { user: 'app', password: SECRET })],
    ['a key that is no PEM', () => connect(address, { tls: { ca: SECRET, key: SECRET } })],
    ['a key instead of tls', () => connect(address, { loadTls: () => SECRET as never })],
  ])('is short and has no secret: %s', async (_, call) => {
    const error = await failureOf(call);
    // winston copies the enumerable fields, as a spread does.
    const fields = Object.assign({}, error);
    const lines = [error, fields, stdSerializers.err(error), stdSerializers.errWithCause(error)];
    for (const line of lines.flatMap((one) => [JSON.stringify(one), inspect(one, { depth: 9 })])) {
      expect(line.length).toBeLessThan(8000);
      expect(line).not.toMatch(SHOWN);
    }
  });

  it('still has its results and its condition, and lists a few failures', async () => {
    const many = await failureOf(() => kv.getMany([...KEYS, '']));
    expect(many.results).toHaveLength(201);
    expect(JSON.parse(JSON.stringify(many))).toMatchObject({ failures: [{ key: '' }] });
    const { condition } = await failureOf(() => kv.put('number', 'v', { ...BANK, ifAbsent: true }));
    expect({ ...condition }).toMatchObject({ value: new TextEncoder().encode(SECRET) });
  });
});
