import { describe, expect, it } from 'vitest';
import { QueueFull } from '../../../src/client/transport.js';
import { expected, KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { routedCaller } from '../../../src/core/security/routed-caller.js';
import type { Version } from '../../../src/core/version/version.js';
import type { DescribeView } from '../../../src/core/views/describe-views.js';
import { ROUTER_LIMITS } from '../../../src/router/router-limits.js';
import { Router, type RouterOptions } from '../../../src/router/router.js';
import { BadFrame } from '../../../src/rpc/wire/bad-frame.js';
import { decodeTransaction, encodeTransaction } from '../../../src/rpc/wire/mode-message.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  acknowledged,
  ScriptedNodes,
  supersededBy,
  type Script,
} from '../client/scripted-nodes.js';

const NODES = ['n1', 'n2', 'n3'];
const OWN: Version = { ms: 5, logical: 1, writerHi: 7, writerLo: 7 };
const NEWER: Version = { ms: 9, logical: 0, writerHi: 1, writerLo: 1 };
const COMMON = { namespace: 'default', key: utf8Encode('k'), level: '', trace: false };

const put = (version?: Version): ClientRequest => ({
  ...COMMON,
  kind: 'put',
  value: utf8Encode('v'),
  ttlMs: undefined,
  version,
});
const lost = (): KvError => new KvError('KV_WRITE_TIMEOUT', 'lost', { outcome: 'unknown' });

function viewOf(nodeId: string, clusterId: string): DescribeView {
  const nodes = NODES.map((name, i) => ({
    ...({ nodeId: name, name, membership: 'normal', liveness: 'up' } as const),
    ...{ host: name, rack: 'rack1', dc: 'dc1', addressHost: name },
    ...{ clientPort: 1, peerPort: 2, httpPort: 3, tokens: [(i + 1) * 4096], plannedTokens: [] },
  }));
  const facts = { release: '0.3.0', epoch: 1, opened: true, replicationFactor: 3 };
  const namespaces = [{ name: 'default', copies: { dc1: 3 } }];
  return {
    clusterId,
    cluster: 'kv',
    nodeId,
    name: nodeId,
    valueBytesMax: 9,
    nodes,
    namespaces,
    ...facts,
  };
}

class Stage {
  readonly nodes: ScriptedNodes;
  readonly router: Router;
  readonly log = new LogRecorder();
  /** The cluster of each node that runs. */
  clusters: Readonly<Record<string, string>> = { n1: 'a', n2: 'a', n3: 'a' };

  constructor(script: Script = acknowledged, options: Partial<RouterOptions> = {}) {
    this.nodes = new ScriptedNodes(script, {
      describe: (node) => {
        const clusterId = this.clusters[node];
        return clusterId === undefined ? undefined : viewOf(node, clusterId);
      },
    });
    this.router = new Router({
      endpoints: NODES.map((host) => ({ host, port: 1 })),
      transport: this.nodes.transport,
      clock: this.nodes.process,
      random: new SeededRandom(1),
      log: this.log.logger('router'),
      metrics: new MetricsRecorder(),
      ...options,
    });
    this.router.start();
  }

  async execute(request: ClientRequest): Promise<ClientResult | KvError> {
    await this.wait(100);
    return await this.nodes.end(
      new Promise<ClientResult | KvError>((done) => this.router.execute(request, 2_000, done)),
    );
  }

  wait(ms: number): Promise<void> {
    return this.nodes.scheduler.advance(ms);
  }

  errors(): readonly string[] {
    return this.log.lines.filter(({ level }) => level === 'error').map(({ message }) => message);
  }
}

describe("a router and a client's version", () => {
  it('passes it on unchanged, and leaves restamping to the client', async () => {
    const stage = new Stage(() => supersededBy(NEWER));
    expect(await stage.execute(put(OWN))).toMatchObject({
      code: 'KV_SUPERSEDED',
      outcome: 'not_applied',
      supersededBy: NEWER,
    });
    expect(stage.nodes.stamps()).toEqual([OWN]);
  });

  it('reports an unknown outcome if an attempt before the superseded one got no reply', async () => {
    const stage = new Stage((_, number) => (number === 0 ? lost() : supersededBy(NEWER)));
    expect(await stage.execute(put(OWN))).toMatchObject({
      code: 'KV_WRITE_TIMEOUT',
      outcome: 'unknown',
    });
  });

  it('does the same if only the hedge got a reply', async () => {
    const stage = new Stage((_, number) => (number === 0 ? undefined : supersededBy(NEWER)));
    expect(await stage.execute(put(OWN))).toMatchObject({
      code: 'KV_WRITE_TIMEOUT',
      outcome: 'unknown',
    });
    expect(stage.nodes.stamps()).toEqual([OWN, OWN]);
  });

  it("keeps a transaction's id and retry flag, and shows that the client repeated it", async () => {
    const stage = new Stage((received) => ({ ...acknowledged(received), repeated: true }));
    const writes = [{ kind: 'delete', key: COMMON.key }] as const;
    const parts = { version: OWN, id: undefined, isRetry: true, conditions: [], writes };
    const request = { ...COMMON, kind: 'transact', ...parts } as const;
    expect(await stage.execute(request)).toMatchObject({ repeated: true });
    expect(stage.nodes.requests.map((one) => one.request)).toEqual([request]);
  });

  it('stamps and restamps a write without one, and keeps its caller', async () => {
    const stage = new Stage((sent, i) => (i === 0 ? supersededBy(NEWER) : acknowledged(sent)));
    const caller = routedCaller({ kind: 'none', tls: true }, '10.0.0.1:5');
    expect(await stage.execute({ ...put(), caller })).toMatchObject({ kind: 'written' });
    expect(stage.nodes.requests.map(({ request }) => request.caller)).toEqual([caller, caller]);
  });
});

describe("a router's retries", () => {
  it('are at most one that may cost work', async () => {
    const stage = new Stage(lost);
    expect(await stage.execute(put(OWN))).toMatchObject({ outcome: 'unknown' });
    expect(stage.nodes.requests).toHaveLength(2);
  });

  it('go on past nodes that are not ready', async () => {
    const refusal = new KvError('KV_NOT_READY', 'draining');
    const stage = new Stage((sent, i) => (i < 3 ? refusal : acknowledged(sent)));
    expect(await stage.execute(put(OWN))).toMatchObject({ kind: 'written' });
  });

  it("go past a node whose queue the router's other clients have filled", async () => {
    const stage = new Stage((sent, i) => (i === 0 ? new QueueFull() : acknowledged(sent)));
    expect(await stage.execute(put(OWN))).toMatchObject({ kind: 'written' });
    expect(new Set(stage.nodes.requests.map(({ node }) => node)).size).toBe(2);
  });

  it('leave overload to the caller', async () => {
    const stage = new Stage(() => new KvError('KV_OVERLOADED', 'full'));
    expect(await stage.execute(put(OWN))).toMatchObject({ code: 'KV_OVERLOADED' });
    expect(stage.nodes.requests).toHaveLength(1);
  });

  it('never send a request that no frame can hold', async () => {
    const stage = new Stage();
    const request = { ...put(OWN), value: new Uint8Array(2 * LIMITS.valueBytesHard) };
    expect(await stage.execute(request)).toMatchObject({ code: 'KV_VALUE_TOO_LARGE' });
    expect(stage.nodes.requests).toEqual([]);
  });

  it('never send a transaction with more parts than a session can decode', async () => {
    const stage = new Stage();
    const write = { kind: 'delete', key: COMMON.key } as const;
    const writes = Array.from({ length: 40_000 }, () => write);
    const parts = { version: undefined, id: undefined, conditions: [], writes };
    const request = { ...COMMON, kind: 'transact', ...parts } as const;
    expect(() => decodeTransaction(encodeTransaction(request))).toThrow(BadFrame);
    expect(await stage.execute(request)).toMatchObject({ code: 'KV_USAGE' });
    expect(stage.nodes.requests).toEqual([]);
  });
});

describe('a full router refuses more, and has all its room again', () => {
  const overloaded = (ends: readonly unknown[]): number =>
    ends.filter((end) => end instanceof KvError && end.code === 'KV_OVERLOADED').length;

  it.each([
    ['succeed', acknowledged],
    ['fail', lost],
  ])('once its operations %s', async (_, script) => {
    const stage = new Stage(script);
    await stage.wait(100);
    const request = {
      ...put(OWN),
      value: new Uint8Array(2 ** 20 - ROUTER_LIMITS.requestBytes - COMMON.key.length),
    };
    const send = () => new Promise((done) => stage.router.execute(request, 2_000, done));
    for (let round = 0; round < 2; round++) {
      const calls = Array.from({ length: ROUTER_LIMITS.queueBytes / 2 ** 20 + 1 }, send);
      expect(overloaded(await stage.nodes.scheduler.settle(Promise.all(calls), 5_000))).toBe(1);
    }
  });

  it('once its viewing calls fail', async () => {
    const stage = new Stage();
    await stage.wait(100);
    const send = () => stage.router.view(() => Promise.reject(lost()), 2_000).catch(expected);
    for (let round = 0; round < 2; round++) {
      const calls = Array.from({ length: ROUTER_LIMITS.views + 1 }, send);
      expect(overloaded(await stage.nodes.scheduler.settle(Promise.all(calls), 5_000))).toBe(1);
    }
  });
});

describe('a router and a name that is longer than any valid one', () => {
  it.each([
    ['namespace', 'KV_NAMESPACE_UNKNOWN'],
    ['level', 'KV_LEVEL_UNKNOWN'],
  ])('refuses the %s as a node would, and does not repeat it', async (field, code) => {
    const stage = new Stage();
    const end = await stage.execute({ ...put(OWN), [field]: 'n'.repeat(2 ** 20) });
    expect(end).toMatchObject({ code, outcome: 'not_applied' });
    expect(end instanceof KvError && end.message.length).toBeLessThan(300);
    expect(stage.nodes.requests).toEqual([]);
  });

  it('passes the longest valid name on', async () => {
    const request = { ...put(OWN), namespace: 'n'.repeat(LIMITS.nodeNameLength) };
    expect(await new Stage().execute(request)).toMatchObject({ kind: 'written' });
  });
});

describe('a router is not ready, and says so in one line', () => {
  it.each([
    ['without a node', { clusters: {} }, 'scripted'],
    ['if its nodes disagree', { clusters: { n1: 'a', n2: 'a', n3: 'b' } }, 'different clusters'],
    ['at another cluster', { clusters: { n1: 'a' }, clusterId: 'b' }, 'is for cluster b'],
    [
      'in an unknown data centre',
      { clusters: { n1: 'a' }, dc: 'dc9' },
      'no node in data centre dc9',
    ],
  ])('%s', async (_, { clusters, ...options }, why) => {
    const stage = new Stage(acknowledged, options);
    stage.clusters = clusters;
    await stage.wait(20_000);
    expect(stage.router.unready()).toContain(why);
    expect(stage.errors()).toEqual([expect.stringContaining(why)]);
    expect(await stage.execute(put())).toMatchObject({ code: 'KV_NOT_READY' });
  });

  it('after 5 s without a node, and never follows its nodes to a new cluster', async () => {
    const stage = new Stage();
    await stage.wait(100);
    stage.clusters = {};
    await stage.wait(4_000);
    expect(stage.router.unready()).toBeUndefined();
    await stage.wait(2_000);
    expect(stage.router.unready()).toBeDefined();
    stage.clusters = { n1: 'b', n2: 'b', n3: 'b' };
    await stage.wait(20_000);
    expect(stage.router.unready()).toContain('belongs to cluster b');
    expect(stage.errors()).toHaveLength(2);
    stage.clusters = { n3: 'a' };
    await stage.wait(1_000);
    expect(stage.router.unready()).toBeUndefined();
  });
});

it('a router stays ready if one heartbeat fails after each pause of its process', async () => {
  const stage = new Stage();
  const { clusters } = stage;
  for (let pauses = 0; pauses < 2; pauses++) {
    await stage.wait(500);
    stage.nodes.process.pause();
    await stage.wait(2 * ROUTER_LIMITS.silenceMs);
    stage.clusters = {};
    stage.nodes.process.resume();
    await stage.wait(ROUTER_LIMITS.unreadyHeartbeatMs / 2);
    expect(stage.router.unready()).toBeUndefined();
    stage.clusters = clusters;
  }
});
