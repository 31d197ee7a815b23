import { describe, expect, it } from 'vitest';
import { ReadCache } from '../../../../src/client/hot/read-cache.js';
import { KvError } from '../../../../src/core/errors.js';
import { LIMITS } from '../../../../src/core/limits.js';
import {
  withEtag,
  type ClientRequest,
  type ClientResult,
  type KeyRead,
} from '../../../../src/core/operations.js';
import { routedCaller } from '../../../../src/core/security/routed-caller.js';
import { etagOf } from '../../../../src/core/version/etag.js';
import type { Version } from '../../../../src/core/version/version.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

type Result = ClientResult | KvError;
type Read = Extract<ClientResult, { kind: 'read' }>;

const KEY = utf8Encode('k');
const PLACE = { namespace: 'default', key: KEY, level: 'quorum', trace: false };
const versionAt = (ms: number): Version => ({ ms, logical: 0, writerHi: 0, writerLo: 1 });

/** The reply for version `n`, whose value is the single byte `n`. */
function stored(n: number, more: Partial<Read> = {}): Read {
  const version = versionAt(n);
  const etag = etagOf(1, more.found === false ? undefined : { version, checksum: n });
  const facts = { expiresAtMs: undefined, coordinator: 'n1', tookMs: 1, trace: undefined };
  const value = more.found === false ? undefined : Uint8Array.of(n);
  return { kind: 'read', found: true, value, version, etag, ageMs: 0, ...facts, ...more };
}

function written(n: number): ClientResult {
  const facts = { acks: [], warnings: [], coordinator: 'n1', tookMs: 1, trace: undefined };
  return { kind: 'written', version: versionAt(n), ...facts };
}

/** A cache whose requests the test answers one by one. */
class Stage {
  readonly scheduler = new Scheduler(eachTurn);
  readonly clock = new SimProcess('c1', this.scheduler);
  readonly sent: { request: ClientRequest; done: (result: Result) => void }[] = [];
  readonly cache = new ReadCache({
    clock: this.clock,
    send: ({ request }, done) => this.sent.push({ request, done }),
  });

  start(request: ClientRequest, signal?: AbortSignal): Promise<Result> {
    return new Promise((resolve) => {
      this.cache.send({ request, timeoutMs: 5_000, start: 0, signal }, resolve);
    });
  }

  get(maxStaleMs: number | undefined, more: Partial<KeyRead> = {}): Promise<Result> {
    return this.start({ kind: 'get', ...PLACE, maxStaleMs, ...more });
  }

  /** Answers a request, by default the latest, as a node would. */
  reply(result: Result, at = -1): void {
    const sent = this.sent.at(at);
    assert(sent !== undefined, 'a request was sent');
    const { request, done } = sent;
    if (result instanceof KvError || result.kind !== 'read' || request.kind !== 'get') done(result);
    else done(result.etag ? withEtag(result, result.etag, request.etag) : result);
  }

  /** Runs a read. If it sends a request, the reply is `result`. */
  async read(maxStaleMs: number | undefined, result: Result, more?: Partial<KeyRead>) {
    const before = this.sent.length;
    const reading = this.get(maxStaleMs, more);
    const isSent = this.sent.length > before;
    if (isSent) this.reply(result);
    const end = await reading;
    return { isSent, ...(end instanceof KvError || end.kind !== 'read' ? {} : end) };
  }

  async write(result: Result): Promise<void> {
    const writing = this.start({ kind: 'delete', ...PLACE, version: undefined });
    this.reply(result);
    await writing;
  }

  async isCached(more?: Partial<KeyRead>): Promise<boolean> {
    return !(await this.read(60_000, new KvError('KV_UNAVAILABLE', 'down'), more)).isSent;
  }
}

async function warm(result = stored(5)): Promise<Stage> {
  const stage = new Stage();
  await stage.read(100, result);
  return stage;
}

describe('the age of a copy', () => {
  it('must be below the bound of each read, and is reported', async () => {
    const stage = await warm();
    await stage.scheduler.advance(60);
    expect(await stage.read(100, stored(6))).toMatchObject({ isSent: false, ageMs: 60 });
    expect(await stage.read(60, stored(6))).toMatchObject({ isSent: true, ageMs: 0 });
    expect(stage.cache.stats()).toMatchObject({ cacheHits: 1, cacheMisses: 2 });
  });

  it('counts from when the request was sent', async () => {
    const stage = new Stage();
    const reading = stage.get(100);
    await stage.scheduler.advance(100);
    stage.reply(stored(5));
    await reading;
    expect((await stage.read(100, stored(5))).isSent).toBe(true);
  });

  it('includes the age that a router reported', async () => {
    const stage = await warm(stored(5, { ageMs: 70 }));
    await stage.scheduler.advance(30);
    expect((await stage.read(100, stored(5))).isSent).toBe(true);
  });

  it.each([
    { jumpMs: 100, passMs: 0 },
    { jumpMs: -3_600_000, passMs: 100 },
  ])('follows the clock that shows more: %o', async ({ jumpMs, passMs }) => {
    const stage = await warm();
    stage.clock.jumpClock(jumpMs);
    await stage.scheduler.advance(passMs);
    expect((await stage.read(100, stored(5))).isSent).toBe(true);
  });

  it('ends with the life of the value, and passes on what is left', async () => {
    const stage = await warm(stored(5, { lifeMs: 50 }));
    await stage.scheduler.advance(20);
    expect(await stage.read(100, stored(5))).toMatchObject({ isSent: false, lifeMs: 30 });
    await stage.scheduler.advance(30);
    expect((await stage.read(100, stored(5, { found: false }))).found).toBe(false);
  });
});

describe('what is cached', () => {
  it('nothing without a bound, or without an etag', async () => {
    const stage = new Stage();
    await stage.read(undefined, stored(5));
    await stage.read(100, stored(5, { etag: undefined }));
    expect(await stage.isCached()).toBe(false);
  });

  it('an absence', async () => {
    const stage = await warm(stored(5, { found: false, version: undefined }));
    expect(await stage.read(100, stored(6))).toMatchObject({ isSent: false, found: false });
  });

  it.each<Partial<KeyRead>>([
    { level: 'one' },
    { namespace: 'other' },
    { kind: 'exists' },
    { caller: routedCaller({ kind: 'none', tls: true }, '10.0.0.1') },
    { trace: true },
  ])('nothing for another read: %o', async (more) => {
    expect(await (await warm()).isCached(more)).toBe(false);
  });

  it('the most recently used copies, within one bound for all callers', async () => {
    const stage = await warm();
    const large = stored(1, { value: new Uint8Array(LIMITS.readCacheBytes / 4) });
    const by = (user: string): Partial<KeyRead> => ({
      key: utf8Encode('large'),
      caller: { ...routedCaller({ kind: 'none', tls: true }, ''), key: user },
    });
    for (const user of ['a', 'b', 'c', 'd']) {
      await stage.read(100, large, by(user));
      expect(await stage.isCached()).toBe(true);
    }
    expect([await stage.isCached(by('a')), await stage.isCached(by('b'))]).toEqual([false, true]);
    expect(stage.cache.stats().cacheBytes).toBeLessThanOrEqual(LIMITS.readCacheBytes);
    stage.cache.clear();
    expect(stage.cache.stats().cacheBytes).toBe(0);
  });

  it('bytes that no caller can change', async () => {
    const stage = new Stage();
    for (const bound of [100, 100, 0, 100]) {
      const { value } = await stage.read(bound, stored(5, { value: Buffer.of(5) }));
      expect(value?.[0]).toBe(5);
      value?.fill(0);
    }
  });

  it('nothing is served while the cache is suspended', async () => {
    const stage = await warm();
    stage.cache.isSuspended = true;
    expect(await stage.isCached()).toBe(false);
  });
});

describe('etags', () => {
  it('a bound of 0 confirms the copy each time', async () => {
    const stage = await warm();
    expect(await stage.read(0, stored(5))).toMatchObject({ isSent: true, value: Uint8Array.of(5) });
    expect(stage.cache.stats().cacheNotModified).toBe(1);
  });

  it('a caller that holds the value gets none, and the cache is filled all the same', async () => {
    const stage = new Stage();
    const held = { etag: stored(5).etag };
    for (const isSent of [true, false])
      expect(await stage.read(100, stored(5), held)).toMatchObject({
        isSent,
        notModified: true,
        value: undefined,
      });
    expect((await stage.read(100, stored(6), { etag: stored(4).etag })).value?.[0]).toBe(5);
  });
});

describe('eviction', () => {
  const unknown = new KvError('KV_WRITE_TIMEOUT', 'late', { outcome: 'unknown' });
  const changes: Record<string, (stage: Stage) => unknown> = {
    'a write': (stage) => stage.write(written(6)),
    'a write with an unknown outcome': (stage) => stage.write(unknown),
    'a newer version at another level': (stage) =>
      stage.read(undefined, stored(6), { level: 'one' }),
    'an expiry': (stage) => stage.read(undefined, stored(5, { found: false })),
    'a newer version in a scan': (stage) =>
      stage.cache.observeScanned('default', KEY, versionAt(6)),
    'a new epoch': (stage) => stage.cache.clear(),
  };

  it.each(Object.entries(changes))('%s drops the copy', async (_, change) => {
    const stage = await warm();
    await change(stage);
    expect(await stage.isCached()).toBe(false);
  });

  it.each(Object.entries(changes))('a read that overlaps %s is not cached', async (_, change) => {
    const stage = new Stage();
    const reading = stage.get(100);
    await change(stage);
    stage.reply(stored(5), 0);
    await reading;
    expect(await stage.isCached()).toBe(false);
  });

  it('a later read that finds no record drops the copy', async () => {
    const stage = await warm();
    await stage.read(undefined, stored(0, { found: false, version: undefined }));
    expect(await stage.isCached()).toBe(false);
  });

  it('an overtaken read, the same version and a refused write leave the copy', async () => {
    const stage = new Stage();
    const overtaken = stage.get(undefined);
    await stage.read(100, stored(5));
    stage.reply(stored(4), 0);
    await overtaken;
    await stage.read(undefined, stored(5));
    await stage.write(new KvError('KV_FORBIDDEN', 'missing role: writer'));
    expect(await stage.isCached()).toBe(true);
  });

  it('a refused read drops its copy', async () => {
    const stage = await warm();
    await stage.read(0, new KvError('KV_FORBIDDEN', 'missing role: reader'));
    expect(await stage.isCached()).toBe(false);
  });
});

describe('the bound that a router gets', () => {
  const boundOf = (stage: Stage): unknown =>
    Reflect.get(stage.sent.at(-1)?.request ?? {}, 'maxStaleMs');

  it('is the whole bound for a client that has had no reply', async () => {
    expect(boundOf(await warm())).toBe(100);
  });

  it('is the time since the last reply for the key', async () => {
    const stage = await warm();
    await stage.write(written(6));
    await stage.scheduler.advance(30);
    await stage.read(100, stored(6), { key: utf8Encode('other') });
    expect(boundOf(stage)).toBe(100);
    await stage.read(100, stored(6));
    expect(boundOf(stage)).toBe(30);
  });

  it('covers replies from before the first cached read', async () => {
    const stage = new Stage();
    await stage.write(written(6));
    await stage.read(100, stored(6));
    expect(boundOf(stage)).toBe(0);
  });
});

it('the first bound is not negative on a clock that moves between two readings', () => {
  let nowMs = 0;
  const clock = { monotonicMs: () => ++nowMs, wallMs: () => 0, after: () => ({ cancel: () => 0 }) };
  const sent: ClientRequest[] = [];
  const cache = new ReadCache({ clock, send: ({ request }) => sent.push(request) });
  cache.observeScanned('default', KEY, versionAt(1));
  const request = { kind: 'get', ...PLACE, maxStaleMs: 100 } as const;
  cache.send({ request, timeoutMs: 5_000, start: 0, signal: undefined }, () => undefined);
  expect(sent).toMatchObject([{ maxStaleMs: 0 }]);
});

describe('reads during a refresh', () => {
  it('wait for it instead of sending their own', async () => {
    const stage = new Stage();
    const reads = [stage.get(100), stage.get(100), stage.get(100)];
    expect(stage.sent).toHaveLength(1);
    stage.reply(stored(5));
    expect(await Promise.all(reads)).toMatchObject(Array(3).fill({ value: Uint8Array.of(5) }));
    expect(stage.sent).toHaveLength(1);
  });

  it('send their own if their bound is 0, or if it is late or fails', async () => {
    const stage = new Stage();
    for (const maxStaleMs of [0, 0, 500]) void stage.get(maxStaleMs);
    expect(stage.sent).toHaveLength(2);
    await stage.scheduler.advance(51);
    expect(stage.sent).toHaveLength(3);
    void stage.get(500);
    stage.reply(new KvError('KV_CANCELLED', 'cancelled'));
    await stage.scheduler.advance(1);
    expect(stage.sent).toHaveLength(4);
  });

  it('do not wait in a namespace whose replies have no etag, until one has', async () => {
    const stage = await warm(stored(5, { etag: undefined }));
    for (let i = 0; i < 2; i++) void stage.get(100);
    expect(stage.sent).toHaveLength(3);
    stage.reply(stored(5));
    await stage.scheduler.advance(100);
    for (let i = 0; i < 2; i++) void stage.get(100);
    expect(stage.sent).toHaveLength(4);
  });

  it('do not wait while the cache is suspended', () => {
    const stage = new Stage();
    stage.cache.isSuspended = true;
    for (let i = 0; i < 2; i++) void stage.get(100);
    expect(stage.sent).toHaveLength(2);
  });

  it('stop waiting when they are cancelled', async () => {
    const stage = new Stage();
    const abort = new AbortController();
    void stage.get(100);
    void stage.start({ kind: 'get', ...PLACE, maxStaleMs: 100 }, abort.signal);
    abort.abort();
    await stage.scheduler.advance(1);
    expect(stage.sent).toHaveLength(2);
  });
});
