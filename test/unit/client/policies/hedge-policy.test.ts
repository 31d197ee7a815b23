import { describe, expect, it, vi } from 'vitest';
import type { KvClient } from '../../../../src/client/client.js';
import { ReplyTime } from '../../../../src/client/operations/usual-reply-times.js';
import { KvError } from '../../../../src/core/errors.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { isWrite, type ClientResult } from '../../../../src/core/operations.js';
import {
  acknowledged,
  responseAsStore,
  ScriptedNodes,
  supersededBy,
  versionOf,
  viewOf,
  type ReceivedRequest,
  type ScriptedOptions,
} from '../scripted-nodes.js';

const NEWER = { ms: 2_000_000_000_000, logical: 0, writerHi: 1, writerLo: 1 };
const SERIAL = { namespace: 'serial' };
const SIBLINGS = { namespace: 'siblings' };
const CONTEXT = Uint8Array.of(1);
const REFUSED = new KvError('KV_CONDITION_FAILED', '"k" already exists');
const FORBIDDEN = new KvError('KV_FORBIDDEN', 'missing role: writer');

/** How a node treats one request. Without a result, it succeeds. */
interface Reply {
  readonly afterMs: number;
  readonly result?: KvError;
}

const NEVER: Reply = { afterMs: Infinity };
const PROMPT: Reply = { afterMs: 1 };

type Call = (client: KvClient) => Promise<unknown>;
const put: Call = (client) => client.put('k', 'v');
const serialPut: Call = (client) => client.put('k', 'v', SERIAL);
const putIfAbsent: Call = (client) => client.put('k', 'v', { ifAbsent: true, ...SERIAL });

/** A client whose nodes succeed after 1 ms, unless `reply` says otherwise. */
class HedgingClient {
  readonly nodes: ScriptedNodes;
  reply: (request: ReceivedRequest) => Reply = () => PROMPT;

  /** A node's data centre is the first letter of its name. */
  constructor(options: ScriptedOptions = {}, names = ['a1', 'a2', 'a3']) {
    const read = responseAsStore(new Map());
    let reply = PROMPT;
    this.nodes = new ScriptedNodes(
      (request): ClientResult | KvError => {
        reply = this.reply(request);
        return reply.result ?? (isWrite(request.request) ? acknowledged(request) : read(request));
      },
      {
        endpoints: [{ host: names[0]!, port: 1 }],
        routing: 'token',
        describe: (nodeId) => viewOf(nodeId, names),
        responseMs: () => reply.afterMs,
        ...options,
      },
    );
  }

  /** Lets the client learn the ring and the reply time of a call. */
  async warm(call: Call): Promise<this> {
    for (let i = 0; i < 40; i++) await this.nodes.end(call(this.nodes.client));
    return this;
  }

  /** Runs a call whose attempts get the given replies, in order. */
  async run(call: Call, ...replies: Reply[]) {
    const { nodes } = this;
    const [from, startMs] = [nodes.requests.length, nodes.scheduler.nowMs()];
    if (replies.length > 0) this.reply = () => replies.shift() ?? PROMPT;
    const result = await nodes.end(call(nodes.client));
    return { result, asked: nodes.requests.slice(from), tookMs: nodes.scheduler.nowMs() - startMs };
  }

  /** Returns the nodes that a few calls use. */
  async used(): Promise<readonly string[]> {
    const names = new Set<string>();
    for (let i = 0; i < 6; i++) for (const { node } of (await this.run(put)).asked) names.add(node);
    return [...names].toSorted();
  }
}

const slow =
  (name: string, reply: Reply) =>
  ({ node }: ReceivedRequest): Reply =>
    node === name ? reply : PROMPT;

describe('an operation on a stalled node', () => {
  it.each<[string, Call]>([
    ['a get', (kv) => kv.get('k')],
    ['a put', put],
    ['a put of 64 KiB', (kv) => kv.put('k', new Uint8Array(64 * 1024))],
    ['a put at any', (kv) => kv.put('k', 'v', { level: 'any' })],
    ['a delete', (kv) => kv.delete('k')],
    ['a serial put', (kv) => kv.put('k', 'v', SERIAL)],
    ['a get of siblings', (kv) => kv.get('k', SIBLINGS)],
    ['a delete of siblings', (kv) => kv.delete('k', { context: CONTEXT, ...SIBLINGS })],
  ])('goes unchanged to a second node, whose success ends it: %s', async (_, call) => {
    const stage = await new HedgingClient().warm(call);
    const { result, asked, tookMs } = await stage.run(call, NEVER);
    expect(result).not.toBeInstanceOf(KvError);
    expect(asked.map(({ request }) => request)).toEqual([asked[0]!.request, asked[0]!.request]);
    expect(asked[1]!.node).not.toBe(asked[0]!.node);
    expect(tookMs).toBeLessThan(2 * LIMITS.stallMinMs);
    expect(stage.nodes.client.stats()).toMatchObject({ hedges: 1, hedgesWon: 1 });
  });

  it.each<[string, Call, ScriptedOptions?]>([
    ['a put of a sibling', (kv) => kv.put('k', 'v', SIBLINGS)],
    ['a put with a context', (kv) => kv.put('k', 'v', { context: CONTEXT })],
    ['a put in a namespace of unknown mode', (kv) => kv.put('k', 'v', { namespace: 'new' })],
    ['a value above 64 KiB', (kv) => kv.put('k', new Uint8Array(64 * 1024 + 1))],
    ['a client with hedging off', put, { hedge: false }],
  ])('is not hedged, but new operations avoid the node: %s', async (_, call, options) => {
    const stage = await new HedgingClient(options).warm(call);
    const { nodes } = stage;
    stage.reply = () => ({ afterMs: 100 });
    const waiting = call(nodes.client);
    await nodes.scheduler.advance(2 * LIMITS.stallMinMs);
    const stalled = nodes.requests.at(-1)?.node;
    stage.reply = () => PROMPT;
    expect(await stage.used()).toEqual(['a1', 'a2', 'a3'].filter((name) => name !== stalled));
    expect(await nodes.end(waiting)).toMatchObject({ coordinator: stalled });
    expect(nodes.client.stats().hedges).toBe(0);
  });

  it('is hedged only once during a short stall', async () => {
    const stage = await new HedgingClient().warm(put);
    const { asked, result } = await stage.run(put, { afterMs: LIMITS.stallFailoverMs }, NEVER);
    expect(asked).toHaveLength(2);
    expect(result).toMatchObject({ coordinator: asked[0]!.node });
    expect(stage.nodes.client.stats()).toMatchObject({ hedges: 1, hedgesWon: 0 });
  });

  const TIMED_OUT = new KvError('KV_WRITE_TIMEOUT', 'timed out', { outcome: 'unknown' });

  it.each<[string, Reply[]]>([
    ['is silent too', [NEVER, NEVER]],
    ['is silent after the first attempt has failed', [{ afterMs: 20, result: TIMED_OUT }, NEVER]],
    ['times out', [NEVER, { afterMs: 100, result: TIMED_OUT }]],
  ])('soon makes a third attempt if its hedge %s', async (_, replies) => {
    for (const call of [put, serialPut, putIfAbsent]) {
      const stage = await new HedgingClient().warm(call);
      const { asked, result, tookMs } = await stage.run(call, ...replies);
      expect(result).toMatchObject({ version: versionOf(asked[0]!.request) });
      expect(asked).toHaveLength(3);
      expect(tookMs).toBeLessThan(2 * LIMITS.stallFailoverMs);
    }
  });

  it('awaits at most four attempts at once, on different nodes', async () => {
    const stage = await new HedgingClient({}, ['a1', 'a2', 'a3', 'a4', 'a5', 'a6']).warm(put);
    const { asked } = await stage.run(put, { afterMs: 1_900 }, NEVER, NEVER, NEVER);
    expect(asked).toHaveLength(4);
    expect(new Set(asked.map(({ node }) => node)).size).toBe(4);
  });

  it.each(['KV_UNAVAILABLE', 'KV_NOT_READY', 'KV_UNREACHABLE', 'KV_EPOCH_CHANGED'] as const)(
    'retries a hedge that failed with %s on the other nodes, without waiting',
    async (code) => {
      const stage = await new HedgingClient().warm(put);
      const refused = { afterMs: 1, result: new KvError(code, 'refused') };
      const { asked, result, tookMs } = await stage.run(put, NEVER, refused, refused, refused);
      expect(result).toMatchObject({ version: versionOf(asked[0]!.request) });
      expect(asked.filter(({ node }) => node === asked[0]!.node)).toHaveLength(1);
      expect(tookMs).toBeLessThan(200);
    },
  );

  it('does not retry a hedge that met an overload', async () => {
    const stage = await new HedgingClient().warm(put);
    const refused = { afterMs: 1, result: new KvError('KV_OVERLOADED', 'busy') };
    expect((await stage.run(put, { afterMs: 500 }, refused)).asked).toHaveLength(2);
  });

  it('shows the hedge in its trace', async () => {
    const stage = await new HedgingClient().warm(put);
    const { result, asked } = await stage.run((kv) => kv.put('k', 'v', { trace: true }), NEVER);
    const note = `to ${asked[1]!.node}:1, because ${asked[0]!.node}:1 was silent for 6.0ms`;
    expect(result).toHaveProperty(
      'trace.steps.0',
      expect.objectContaining({ what: 'hedge', note }),
    );
  });

  it('stays in its data centre until the stall is long', async () => {
    const stage = await new HedgingClient({}, ['a1', 'b1']).warm(put);
    stage.reply = slow('a1', { afterMs: 100 });
    const both = await stage.run((kv) =>
      Promise.all([put(kv), stage.nodes.scheduler.advance(0).then(() => put(kv))]),
    );
    expect(both.asked.map(({ node }) => node)).toEqual(['a1', 'a1']);
    stage.reply = slow('a1', NEVER);
    const { result, tookMs } = await stage.run(put);
    expect(result).toMatchObject({ coordinator: 'b1' });
    expect(tookMs).toBeGreaterThan(LIMITS.stallFailoverMs);
    expect(tookMs).toBeLessThan(2 * LIMITS.stallFailoverMs);
  });

  it('never leaves its data centre at a local level', async () => {
    const local: Call = (kv) => kv.put('k', 'v', { level: 'local-quorum' });
    const stage = await new HedgingClient({}, ['a1', 'b1']).warm(local);
    expect((await stage.run(local, { afterMs: 1_500 })).asked).toHaveLength(1);
  });

  it('is hedged as soon as another stalled node replies again', async () => {
    const stage = await new HedgingClient({}, ['a1', 'a2']).warm(put);
    const two: Call = (kv) => Promise.all([put(kv), put(kv)]);
    const { tookMs, asked } = await stage.run(two, NEVER, { afterMs: 40 });
    expect(asked).toHaveLength(3);
    expect(tookMs).toBeLessThan(50);
  });
});

describe('a hedged write', () => {
  it.each([
    ['hedge', [{ afterMs: 300 }, { afterMs: 1, result: FORBIDDEN }]],
    ['first attempt', [{ afterMs: 20, result: FORBIDDEN }, { afterMs: 300 }]],
  ])('waits for the other attempt after a failed %s, and succeeds with it', async (_, replies) => {
    const stage = await new HedgingClient().warm(put);
    const { result, asked } = await stage.run(put, ...replies);
    expect(asked).toHaveLength(2);
    expect(result).toMatchObject({ version: versionOf(asked[0]!.request) });
  });

  it('is hedged again if its retry stalls too', async () => {
    const stage = await new HedgingClient().warm(put);
    const failed = { afterMs: 20, result: new KvError('KV_EPOCH_CHANGED', 'moved') };
    const { tookMs } = await stage.run(put, failed, failed, NEVER);
    expect(tookMs).toBeLessThan(100);
  });

  it('is not applied only if both attempts say so', async () => {
    const stage = await new HedgingClient().warm(put);
    const refused = { afterMs: 20, result: FORBIDDEN };
    expect((await stage.run(put, refused, refused)).result).toBe(FORBIDDEN);
    expect((await stage.run(put, NEVER, refused)).result).toMatchObject({ outcome: 'unknown' });
  });

  it('in lww is restamped at once, and ignores a success of its old version', async () => {
    const stage = await new HedgingClient().warm(put);
    const superseded = { afterMs: 1, result: supersededBy(NEWER) };
    const { result } = await stage.run(put, { afterMs: 20 }, superseded, { afterMs: 50 }, NEVER);
    expect(result).toMatchObject({ version: { ms: NEWER.ms } });
  });

  it('has an unknown outcome if its restamp is refused beside a stalled attempt', async () => {
    const stage = await new HedgingClient().warm(put);
    const superseded = { afterMs: 1, result: supersededBy(NEWER) };
    const { result } = await stage.run(put, NEVER, superseded, { afterMs: 1, result: FORBIDDEN });
    expect(result).toMatchObject({ outcome: 'unknown' });
  });

  it('in serial mode is restamped once both attempts are superseded', async () => {
    const stage = await new HedgingClient().warm(serialPut);
    const result = supersededBy(NEWER);
    const ended = await stage.run(serialPut, { afterMs: 300, result }, { afterMs: 1, result });
    expect(ended.tookMs).toBe(301);
    expect(ended.result).toMatchObject({ version: { ms: NEWER.ms } });
  });

  it('in serial mode keeps its version if one attempt never replies', async () => {
    const stage = await new HedgingClient().warm(serialPut);
    const { result, asked } = await stage.run(serialPut, NEVER, {
      afterMs: 1,
      result: supersededBy(NEWER),
    });
    expect(asked).toHaveLength(2);
    expect(result).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
  });

  it('has an unknown outcome if it is cancelled while one attempt runs', async () => {
    const stage = await new HedgingClient().warm(put);
    const abort = new AbortController();
    stage.nodes.process.after(100, () => abort.abort());
    const call: Call = (kv) => kv.put('k', 'v', { signal: abort.signal });
    const { result } = await stage.run(call, NEVER, { afterMs: 1, result: FORBIDDEN });
    expect(result).toMatchObject({ code: 'KV_CANCELLED', outcome: 'unknown' });
  });
});

describe('a hedged transaction', () => {
  it('asks for its refusal to be stored, which rules out the first attempt', async () => {
    const stage = await new HedgingClient().warm(putIfAbsent);
    const ended = await stage.run(putIfAbsent, NEVER, { afterMs: 1, result: REFUSED });
    expect(ended.asked[1]!.request).toEqual({ ...ended.asked[0]!.request, isRetry: true });
    expect(ended.result).toBe(REFUSED);
    expect(ended.tookMs).toBeLessThan(2 * LIMITS.stallMinMs);
  });

  it.each([20, 1_000])(
    'does not trust a refusal of the first attempt after %i ms if the hedge may apply',
    async (afterMs) => {
      const stage = await new HedgingClient().warm(putIfAbsent);
      const lost = new KvError('KV_WRITE_TIMEOUT', 'timed out', { outcome: 'unknown' });
      const replies = [
        { afterMs, result: REFUSED },
        { afterMs: 100, result: lost },
      ];
      const { result, asked } = await stage.run(putIfAbsent, ...replies);
      expect(asked[2]?.request).toMatchObject({ isRetry: true });
      expect(result).toMatchObject({ kind: 'written' });
    },
  );
});

describe('a node is not stalled', () => {
  it('if its reply is usual for the namespace, level and kind', async () => {
    const stage = await new HedgingClient().warm(put);
    stage.reply = () => ({ afterMs: 40 });
    await stage.warm((kv) => kv.put('k', 'v', { level: 'all' }));
    await stage.warm((kv) => kv.put('k', 'v', SERIAL));
    await stage.warm((kv) => kv.delete('k'));
    await stage.run((kv) => kv.delete('k'), { afterMs: 150 });
    expect(stage.nodes.client.stats().hedges).toBe(0);
    expect((await stage.run(put, { afterMs: 40 })).asked).toHaveLength(2);
  });

  it('while it works through a queue', async () => {
    const stage = await new HedgingClient().warm(put);
    let queued = 0;
    stage.reply = () => ({ afterMs: ++queued });
    await stage.run((kv) => kv.putMany(Array.from({ length: 60 }, () => ['k', 'v'] as const)));
    expect(stage.nodes.client.stats().hedges).toBe(0);
  });

  it('while part of a reply arrives', async () => {
    const stage: HedgingClient = new HedgingClient({
      lastFrameMs: () => stage.nodes.process.monotonicMs(),
    });
    await stage.warm(put);
    expect((await stage.run(put, { afterMs: 500 })).asked).toHaveLength(1);
  });

  it.each([20, 53])('if the client paused for 50 ms, and the reply took %i ms', async (afterMs) => {
    const stage = await new HedgingClient().warm(put);
    const { client, process, scheduler } = stage.nodes;
    stage.reply = () => ({ afterMs });
    const waiting = put(client);
    await scheduler.advance(0.5);
    process.pause();
    await scheduler.advance(50);
    process.resume();
    await stage.nodes.end(waiting);
    expect(client.stats().hedges).toBe(0);
  });
});

it('a node that wakes up is used again once it has had time to catch up', async () => {
  const stage = await new HedgingClient().warm(put);
  const { asked } = await stage.run(put, { afterMs: 200 });
  await stage.nodes.scheduler.advance(250);
  expect(await stage.used()).not.toContain(asked[0]!.node);
  await stage.nodes.scheduler.advance(200);
  expect(await stage.used()).toContain(asked[0]!.node);
});

it('hedges stay within their budget, and leave that of retries alone', async () => {
  const stage = await new HedgingClient().warm(put);
  const { client, scheduler } = stage.nodes;
  const startMs = scheduler.nowMs();
  const operations = 1_000;
  for (let i = 0; i < operations; i++) {
    // Fast replies keep the median low.
    await stage.run(put, PROMPT);
    await stage.run(put, { afterMs: 8 }, { afterMs: 1 });
    await scheduler.advance(10);
  }
  const seconds = (scheduler.nowMs() - startMs) / 1_000;
  const earned = (2 * operations) / 10 + seconds * LIMITS.retriesPerSecond;
  expect(client.stats().hedges).toBeGreaterThan(LIMITS.clientHedgeBurst);
  expect(client.stats().hedges).toBeLessThanOrEqual(LIMITS.clientHedgeBurst + earned);
  const timeout = { afterMs: 1, result: new KvError('KV_READ_TIMEOUT', 'timed out') };
  expect((await stage.run((kv) => kv.get('k'), timeout)).tookMs).toBe(2);
});

it('operations on healthy nodes share their timers', async () => {
  const stage = await new HedgingClient().warm(put);
  const after = vi.spyOn(stage.nodes.process, 'after');
  const entries = Array.from({ length: 2_000 }, () => ['k', 'v'] as const);
  await stage.run((kv) => kv.putMany(entries));
  // The scripted nodes use one for each reply.
  expect(after.mock.calls.length - entries.length).toBeLessThan(10);
});

describe('the time after which a reply is late', () => {
  const lateMsAfter = (samples: readonly number[]): number => {
    const time = new ReplyTime();
    for (const tookMs of samples) time.add(tookMs);
    return time.lateMs;
  };
  const times = (count: number, ...cycle: number[]): number[] =>
    Array.from({ length: count }, (_, i) => cycle[i % cycle.length]!);

  it('is four times the median, whatever a third of the replies take', () => {
    expect(lateMsAfter(times(600, 10, 10, 1_900)) / 40).toBeCloseTo(1, 1);
  });

  it('soon forgets a first reply that included a dial', () => {
    expect(lateMsAfter([200, ...times(40, 1)])).toBe(LIMITS.stallMinMs);
  });

  it('follows a cluster that becomes slower', () => {
    expect(lateMsAfter([...times(500, 0), ...times(200, 20)])).toBe(80);
  });
});
