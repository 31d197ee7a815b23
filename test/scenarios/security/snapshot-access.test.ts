import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { Caller } from '../../../src/core/security/caller.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { NodeLogins, type LoginObserver } from '../../../src/node/login/node-logins.js';
import { snapshotRequest } from '../../../src/redis/data/requests.js';
import type { DataServiceEnv } from '../../../src/server/grpc/data-service-env.js';
import { executeAuthorized } from '../../../src/server/grpc/execute-authorized.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { createNamespace, putUser, TestMetadata } from '../../support/security/users.js';

type Done = (result: ClientResult | KvError) => void;
type Sent = { readonly caller: Caller; readonly request: ClientRequest };
type Send = (sent: Sent, observer: LoginObserver, done: Done) => void;

const SNAPSHOT = snapshotRequest('orders', [utf8Encode('k')], false);

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'orders' });
});

const throughClientPort: Send = ({ caller, request }, observer, done) => {
  const { node, process: clock } = cluster.at('n1');
  const facade: Partial<DataServiceEnv['facade']> = {
    execute: (asked, { remainingMs }, end) => node.execute(asked, remainingMs, end),
  };
  const meter = new LatencyMeter(clock);
  const env = { facade, clock, meter, observer, gate: observer } as unknown as DataServiceEnv;
  executeAuthorized(
    env,
    { request, context: { caller, remainingMs: 2_500 }, protocol: 'unary', unreadMs: 0 },
    done,
  );
};

const throughLogin: Send = ({ caller, request }, observer, done) => {
  const { node, process: clock } = cluster.at('n1');
  const logins = new NodeLogins({
    node,
    clock,
    observer,
    random: cluster.random,
    timeoutMs: 2_500,
  });
  logins.open(caller).execute(request, 2_500, done);
};

/** Returns a user who may read one of the namespaces `orders` and `other`. */
function readerOf(namespace: string, role: 'reader' | 'writer' = 'reader'): Caller {
  const metadata = new TestMetadata(createNamespace('orders'), createNamespace('other'));
  const readable = metadata.current().namespaces.filter(({ name }) => name === namespace);
  const grants = [{ role, namespaces: readable.map(({ id }) => id) }] as const;
  metadata.apply(putUser('app', { grants }));
  const subject = { cluster: 'test', kind: 'user', name: 'app', issuedMs: 1 } as const;
  return new Caller({ kind: 'certificate', subject }, '10.0.0.9:1', metadata.current);
}

describe.each([
  ['the client port', throughClientPort],
  ["a Redis client's login", throughLogin],
])('a snapshot through %s', (_name, send) => {
  it.each([
    ['orders', 'read', 'app ran snapshot'],
    ['other', 'KV_FORBIDDEN', 'app may not read'],
  ])('by a reader of %s ends with %s, and is audited', async (namespace, end, line) => {
    const audited: string[] = [];
    const observer: LoginObserver = {
      refused: ({ user = '' }, { need }) => void audited.push(`${user} may not ${need.action}`),
      operation: ({ user = '' }, { kind }) => void audited.push(`${user} ran ${kind}`),
      watchesData: () => true,
      scanned: () => undefined,
      created: () => undefined,
    };
    const result = await cluster.run(
      new Promise<ClientResult | KvError>((done) =>
        send({ caller: readerOf(namespace), request: SNAPSHOT }, observer, done),
      ),
    );
    expect([result instanceof KvError ? result.code : result.kind, audited]).toEqual([end, [line]]);
  });

  it.each([
    ['reader', 1_000, 'KV_FORBIDDEN', 'may not write'],
    ['reader', 0, 'read', 'ran without a turn'],
    ['writer', 1_000, 'read', 'ran with its turn'],
    ['writer', 0, 'read', 'ran with its turn'],
  ] as const)('by a %s with a turn of %i ms ends with %s: %s', async (...row) => {
    const [role, holdMs, end, line] = row;
    const audited: string[] = [];
    const observer: LoginObserver = {
      refused: (_, { need }) => void audited.push(`may not ${need.action}`),
      operation: (_, ran) =>
        void audited.push(`ran ${'turn' in ran && ran.turn ? 'with its' : 'without a'} turn`),
      watchesData: () => true,
      scanned: () => undefined,
      created: () => undefined,
    };
    // The oldest age would abort every transaction that holds one of the keys.
    const turn = { age: { ms: 1, logical: 0, writerHi: 0, writerLo: 0 }, holdMs };
    const sent = {
      caller: readerOf('orders', role),
      request: { ...SNAPSHOT, turn } as ClientRequest,
    };
    const result = await cluster.run(
      new Promise<ClientResult | KvError>((done) => send(sent, observer, done)),
    );
    expect([result instanceof KvError ? result.code : result.kind, audited]).toEqual([end, [line]]);
  });
});

it.each([
  { namespace: 'orders', isAudited: false, hasGuess: true },
  { namespace: 'orders', isAudited: true, hasGuess: false },
  { namespace: 'other', isAudited: false, hasGuess: false },
])('a guess is only for a reader whose reads are not audited: %o', async (row) => {
  const { node, process: clock } = cluster.at('n1');
  const ignore = (): void => undefined;
  const observer: LoginObserver = {
    ...{ refused: ignore, operation: ignore, scanned: ignore, created: ignore },
    watchesData: () => row.isAudited,
  };
  const { random } = cluster;
  const logins = new NodeLogins({ node, clock, observer, random, timeoutMs: 2_500 });
  const access = logins.open(readerOf(row.namespace));
  const guess = await cluster.run(
    Promise.resolve(access.guess?.('orders', utf8Encode('unreserved'))),
  );
  expect(guess !== undefined).toBe(row.hasGuess);
});
