import { describe, expect, it } from 'vitest';
import { KvClient } from '../../../../src/client/client.js';
import { connect } from '../../../../src/client/grpc/connect.js';
import { GrpcClientTransport } from '../../../../src/client/grpc/grpc-client-transport.js';
import { mergeCounters } from '../../../../src/client/merges.js';
import type { TransactionScope } from '../../../../src/client/transaction.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { acknowledged, responseAsStore, ScriptedNodes } from '../scripted-nodes.js';

type Fields = Readonly<Record<string, unknown>>;
type Call = (nodes: ScriptedNodes, given: never) => unknown;

/** Bypasses type checks, like a plain JavaScript caller. */
const untyped = (value: unknown): never => value as never;

const VERSION = { ms: 1, logical: 0, writerHi: 0, writerLo: 1 };
const ADDRESS = { host: '127.0.0.1', port: 1 };
/** It ends `connect` once its options are accepted, before anything is dialled. */
const loadTls = (): never => {
  throw new RangeError('accepted');
};

/** For each field of any argument: a value that works, and some that cannot. */
const FIELDS: Readonly<Record<string, readonly [good: unknown, ...bad: unknown[]]>> = {
  timeoutMs: [100, NaN, '5s'],
  level: ['quorum', 2],
  namespace: ['a', '', 1],
  trace: [false, 'yes'],
  signal: [new AbortController().signal, new AbortController()],
  maxStaleMs: [0, -1],
  ttlMs: [5, '5'],
  expiresAtMs: ['never', new Date()],
  id: ['a', 1],
  context: [Uint8Array.of(1), 1],
  ifAbsent: [true, 'true'],
  ifVersion: [VERSION, 1, 'a', undefined, null],
  ifValue: ['v', 1, undefined, null],
  key: ['k', 1, undefined],
  value: ['v', 1, undefined],
  version: [VERSION, 1, undefined],
  amount: [1, 1.5, '1', undefined],
  comparison: ['>=', '=>', undefined],
  operand: [1, '1', undefined],
  conditions: [[], {}, [undefined], [{ kind: 'exists', key: 'k' }]],
  writes: [[{ kind: 'delete', key: 'k' }], {}, [{ key: 'k', value: 'v' }]],
  prefix: ['a', 1],
  tag: ['a', 1],
  from: ['{a}', 1],
  to: ['{a}', 1],
  newerThanMs: [1, -1],
  olderThanMs: [1, -1],
  keysOnly: [true, 1],
  limit: [1, -1, 1.5],
  pageSize: [1, 0],
  cursor: [undefined, 1],
  snapshot: [true, 1],
  history: [true, 1],
  follow: [true, 1],
  onRetry: [() => undefined, true],
  worker: [{ index: 1, count: 2 }, 1, { index: 0, count: 2 }, { index: 3, count: 2 }],
  index: [1, 1.5, undefined],
  count: [2, '2', undefined],
  writer: ['a', 1, undefined],
  host: ['a', '', 1, undefined],
  port: [1, 0, 65_536, 1.5, '7400', undefined],
  dc: ['dc1', '', 1],
  rack: ['a', 1],
  onWarning: [() => undefined, true],
  failFast: [true, 1],
  hedge: [true, 1],
  direct: [true, 'off'],
  user: [undefined, 1],
  password: [undefined, 1],
  tls: [undefined, true],
};

const READ = 'level namespace trace timeoutMs signal';
const CONDITIONAL = `${READ} id context ifAbsent ifVersion ifValue`;
const CLIENT = 'timeoutMs level namespace dc rack onWarning failFast hedge direct';

const inBody =
  (body: (t: TransactionScope, given: never) => unknown): Call =>
  ({ client }, given) =>
    client.transaction('k', (t) => body(t, given));
const asWrite: Call = ({ client }, given) => client.transact({ writes: [given] });
const asCondition: Call = ({ client }, given) => client.transact({ conditions: [given] });
const partsOf = ({ transport, process }: ScriptedNodes) => ({
  endpoints: [ADDRESS],
  transport,
  clock: process,
  random: new SeededRandom(1),
});

/** Every argument that is an object: the fields that it takes, and those that it needs. */
const ARGUMENTS: readonly (readonly [name: string, takes: string, call: Call, needs?: Fields])[] = [
  ['get', `${READ} maxStaleMs`, ({ client }, given) => client.get('k', given)],
  ['exists', `${READ} maxStaleMs`, ({ client }, given) => client.exists('k', given)],
  ['getMany', `${READ} maxStaleMs`, ({ client }, given) => client.getMany(['k'], given)],
  ['put', `${CONDITIONAL} ttlMs expiresAtMs`, ({ client }, given) => client.put('k', 'v', given)],
  ['delete', CONDITIONAL, ({ client }, given) => client.delete('k', given)],
  ['putMany', `${READ} ttlMs expiresAtMs`, (n, given) => n.client.putMany([['k', 'v']], given)],
  ['deleteMany', READ, ({ client }, given) => client.deleteMany(['k'], given)],
  ['update', `${READ} ttlMs expiresAtMs`, (n, given) => n.client.update('k', () => 'v', given)],
  ['a deleting update', `${READ} ttlMs expiresAtMs`, (n, o) => n.client.update('k', () => null, o)],
  ['add', `${READ} ttlMs id`, ({ client }, given) => client.add('k', 1, given)],
  [
    'transact',
    `${READ} ttlMs id`,
    ({ client }, given) => client.transact({ writes: [{ kind: 'delete', key: 'k' }] }, given),
  ],
  [
    'the input of transact',
    'conditions writes',
    ({ client }, given) => client.transact(given),
    { writes: [{ kind: 'delete', key: 'k' }] },
  ],
  ['a put write', 'key value ttlMs expiresAtMs', asWrite, { kind: 'put', key: 'k', value: 'v' }],
  ['a delete write', 'key', asWrite, { kind: 'delete', key: 'k' }],
  ['an add write', 'key amount ttlMs', asWrite, { kind: 'add', key: 'k', amount: 1 }],
  ['an absent condition', 'key', asCondition, { kind: 'absent', key: 'k' }],
  ['a present condition', 'key', asCondition, { kind: 'present', key: 'k' }],
  ['a value condition', 'key value', asCondition, { kind: 'value', key: 'k', value: 'v' }],
  [
    'a version condition',
    'key version',
    asCondition,
    { kind: 'version', key: 'k', version: VERSION },
  ],
  [
    'a number condition',
    'key comparison operand',
    asCondition,
    { kind: 'number', key: 'k', comparison: '<', operand: 1 },
  ],
  ['a version', '', ({ client }, ifVersion) => client.delete('k', { ifVersion }), VERSION],
  [
    'transaction',
    `${READ} ttlMs id`,
    (n, given) => n.client.transaction('k', (t) => t.get('k'), given),
  ],
  ['t.get', '', inBody((t, given) => t.get('k', given))],
  ['t.put', 'ttlMs expiresAtMs', inBody((t, given) => t.put('k', 'v', given))],
  ['t.add', 'ttlMs', inBody((t, given) => t.add('k', 1, given))],
  ['t.delete', '', inBody((t, given) => t.delete('k', given))],
  [
    'scan',
    'level namespace timeoutMs signal prefix tag from to newerThanMs olderThanMs keysOnly limit pageSize cursor snapshot',
    ({ client }, given) => client.scan(given),
  ],
  ['scan.count', '', ({ client }, given) => client.scan({ limit: 0 }).count(given)],
  ['scan.pages', '', ({ client }, given) => client.scan({ limit: 0 }).pages(given).next()],
  [
    'changes',
    'namespace timeoutMs signal prefix cursor snapshot history follow onRetry worker',
    ({ client }, given) => client.changes(given),
  ],
  ['a worker', 'index count', (n, worker) => n.client.changes({ worker }), { index: 1, count: 2 }],
  [
    'mergeCounters',
    'writer amount',
    (_, given) => mergeCounters([], given),
    { writer: 'a', amount: 1 },
  ],
  [
    'connect',
    `${CLIENT} tls user password`,
    (_, given) => connect({ endpoints: [ADDRESS], loadTls }, given),
  ],
  ['an address', 'host port', (_, given) => connect([given], { loadTls }), ADDRESS],
  [
    'an endpoint',
    'host port',
    (nodes, given) => new KvClient({ ...partsOf(nodes), endpoints: [given] }),
    ADDRESS,
  ],
  [
    'new GrpcClientTransport',
    'tls user password onWarning',
    (nodes, given) => new GrpcClientTransport(partsOf(nodes), given),
  ],
];

/** Returns the message of the call's refusal, and how many requests it sent. */
async function attempt(call: Call, given: unknown): Promise<{ refusal?: string; sent: number }> {
  const read = responseAsStore(new Map());
  const nodes = new ScriptedNodes((sent) =>
    sent.request.kind === 'get' || sent.request.kind === 'exists'
      ? { ...read(sent), context: Uint8Array.of(1) }
      : { ...acknowledged(sent), sums: [1n] },
  );
  const run = async (): Promise<unknown> => await call(nodes, untyped(given));
  const error = await nodes.end(run().catch((thrown: unknown) => thrown));
  const sent = nodes.requests.length;
  const isRefused = error instanceof Error && error.message !== 'accepted';
  return isRefused ? { refusal: error.message, sent } : { sent };
}

const refusalOf = (name: string) => ({ refusal: expect.stringContaining(name) as string, sent: 0 });

describe.for(ARGUMENTS)('the object for %s', ([, takes, call, needs = {}]) => {
  const own = takes.split(' ');
  const known = Object.entries(FIELDS).filter(([name]) => own.includes(name));

  it('takes its own fields', async () => {
    for (const [name, [good]] of known)
      expect((await attempt(call, { ...needs, [name]: good })).refusal, name).toBeUndefined();
  });

  it('refuses any other field by name', async () => {
    const others = Object.keys({ ...FIELDS, misspelt: 1 }).filter((name) => !own.includes(name));
    for (const name of others)
      expect(await attempt(call, { ...needs, [name]: FIELDS[name]?.[0] ?? 1 }), name).toEqual(
        refusalOf(name),
      );
  });

  it('takes any optional field that is undefined', async () => {
    // An undefined condition would turn into an unconditional write.
    const names = Object.keys({ ...FIELDS, misspelt: 1 }).filter(
      (name) => !(name in needs) && name !== 'ifVersion' && name !== 'ifValue',
    );
    const unset = Object.fromEntries(names.map((name) => [name, undefined]));
    expect(await attempt(call, { ...needs, ...unset })).toEqual(await attempt(call, needs));
  });

  it('refuses an unusable value by name', async () => {
    for (const [name, [, ...bad]] of known)
      for (const value of bad)
        expect(await attempt(call, { ...needs, [name]: value }), name).toEqual(refusalOf(name));
  });

  it('is refused if its fields could be missed', async () => {
    const inherited: unknown = Object.assign(Object.create({ misspelt: 1 }), needs);
    const wrong = [new Map([['a', 1]]), new AbortController().signal, Promise.resolve({}), [], 60];
    for (const given of [inherited, ...wrong])
      expect(await attempt(call, given)).toEqual(refusalOf(''));
  });
});

it.each<readonly [name: string, call: Call]>([
  ['entries[0]', ({ client }) => client.putMany([untyped(['k', 'v', { ttlMs: 5 }])])],
  ['entries[0]', ({ client }) => client.putMany([untyped({ key: 'k', value: 'v' })])],
  ['httpPort', (nodes) => new KvClient(untyped({ ...partsOf(nodes), httpPort: 80 }))],
  ['strict', (nodes) => new KvClient(untyped({ ...partsOf(nodes), strict: true }))],
  ['timeoutMs', (nodes) => new KvClient({ ...partsOf(nodes), timeoutMs: NaN })],
  ['timeoutMs', ({ client }) => client.ready(untyped({ timeoutMs: 5 }))],
  ['cursor', ({ client }) => client.changes().ready(untyped({ cursor: 'a' }))],
  [
    'limit',
    ({ client }) =>
      client
        .changes()
        .pages(untyped({ limit: 1 }))
        .next(),
  ],
  ['passphrase', () => connect('127.0.0.1:1', { tls: untyped({ ca: '', passphrase: 'a' }) })],
  ['endpoints', () => connect('127.0.0.1:1', { endpoints: '127.0.0.1:2', loadTls })],
  [
    'namespace',
    () => connect({ endpoints: [ADDRESS], namespace: 'a' }, { namespace: 'b', loadTls }),
  ],
  ['URL', () => connect(untyped(new URL('kv://127.0.0.1:1')), { endpoints: [ADDRESS], loadTls })],
  ['null', () => connect(untyped(null), { endpoints: [ADDRESS], loadTls })],
])('a call that would ignore %s is refused', async (name, call) => {
  expect(await attempt(call, undefined)).toEqual(refusalOf(name));
});

describe.for([0, -1])('with a timeout of %d', (timeoutMs) => {
  const [READS, WRITES] = ['KV_READ_TIMEOUT', 'KV_WRITE_TIMEOUT'];
  it.each<readonly [string, code: string, (kv: KvClient, options: object) => Promise<unknown>]>([
    ['get', READS, (kv, options) => kv.get('k', options)],
    ['getMany', READS, (kv, options) => kv.getMany(['k'], options)],
    ['scan', READS, (kv, options) => kv.scan(options).count()],
    ['put', WRITES, (kv, options) => kv.put('k', 'v', options)],
    ['add', WRITES, (kv, options) => kv.add('k', 1, options)],
    ['transaction', WRITES, (kv, options) => kv.transaction((t) => t.delete('k'), options)],
    ['changes', READS, (kv) => kv.changes({ timeoutMs }).ready()],
  ])('%s times out, and sends nothing', async (_, code, call) => {
    const nodes = new ScriptedNodes(acknowledged);
    const hasty = new KvClient({ ...partsOf(nodes), timeoutMs });
    const error = { code, outcome: 'not_applied' };
    expect(await nodes.end(call(nodes.client, { timeoutMs }))).toMatchObject(error);
    expect(await nodes.end(call(hasty, {}))).toMatchObject(error);
    expect([nodes.requests, nodes.described]).toEqual([[], []]);
  });

  it('connect times out', async () => {
    await expect(connect([ADDRESS], { timeoutMs })).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
    });
  });
});

it('sends the context that an update has read, even if its options have an undefined one', async () => {
  const [respond, context] = [responseAsStore(new Map()), Uint8Array.of(1)];
  const nodes = new ScriptedNodes((sent) => ({ ...respond(sent), context }));
  await nodes.end(nodes.client.update('k', () => 'v', untyped({ context: undefined })));
  expect(nodes.requests.at(-1)?.request).toMatchObject({ kind: 'put', context });
});

it('takes an instance of a class, unless a getter holds an option', async () => {
  class Plain {
    readonly level = 'all';
  }
  class Computed {
    get limit(): number {
      return 1;
    }
  }
  const scan: Call = ({ client }, given) => client.scan(given);
  expect(await attempt(scan, new Plain())).toEqual({ sent: 0 });
  expect(await attempt(scan, new Computed())).toEqual(refusalOf('limit'));
});
