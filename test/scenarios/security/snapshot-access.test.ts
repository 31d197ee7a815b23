import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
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
type Send = (caller: Caller, observer: LoginObserver, done: Done) => void;

const SNAPSHOT = snapshotRequest('orders', [utf8Encode('k')], false);

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'orders' });
});

const throughClientPort: Send = (caller, observer, done) => {
  const { node, process: clock } = cluster.at('n1');
  const facade: Partial<DataServiceEnv['facade']> = {
    execute: (request, { remainingMs }, end) => node.execute(request, remainingMs, end),
  };
  const meter = new LatencyMeter(clock);
  const env = { facade, clock, meter, observer, gate: observer } as unknown as DataServiceEnv;
  executeAuthorized(
    env,
    { request: SNAPSHOT, context: { caller, remainingMs: 2_500 }, protocol: 'unary', unreadMs: 0 },
    done,
  );
};

const throughLogin: Send = (caller, observer, done) => {
  const { node, process: clock } = cluster.at('n1');
  const logins = new NodeLogins({
    node,
    clock,
    observer,
    random: cluster.random,
    timeoutMs: 2_500,
  });
  logins.open(caller).execute(SNAPSHOT, 2_500, done);
};

/** Returns a user who may read one of the namespaces `orders` and `other`. */
function readerOf(namespace: string): Caller {
  const metadata = new TestMetadata(createNamespace('orders'), createNamespace('other'));
  const readable = metadata.current().namespaces.filter(({ name }) => name === namespace);
  const grants = [{ role: 'reader', namespaces: readable.map(({ id }) => id) }] as const;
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
      new Promise<ClientResult | KvError>((done) => send(readerOf(namespace), observer, done)),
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
  const guess = await cluster.run(Promise.resolve(access.guess?.('orders', SNAPSHOT.key)));
  expect(guess !== undefined).toBe(row.hasGuess);
});
