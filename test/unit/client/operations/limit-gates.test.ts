import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { compareVersions } from '../../../../src/core/version/version.js';
import { utf8Decode } from '../../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes } from '../scripted-nodes.js';

const refusal = (retryAfterMs: number): KvError =>
  new KvError('KV_RATE_LIMITED', 'limited', { retryAfterMs, limitScope: 'key' });

/** Nodes that refuse the key `hot` until a time. */
function limitedUntil(untilMs: number): ScriptedNodes {
  const nodes: ScriptedNodes = new ScriptedNodes((received) => {
    const leftMs = untilMs - nodes.scheduler.nowMs();
    const isLimited = utf8Decode(received.request.key) === 'hot' && leftMs > 0;
    return isLimited ? refusal(leftMs) : acknowledged(received);
  });
  return nodes;
}

it('a refused write goes to the same node after the named time, with a new version', async () => {
  const nodes = limitedUntil(300);
  expect(await nodes.end(nodes.client.put('hot', 'v'))).toMatchObject({ kind: 'written' });
  expect(nodes.requests.map(({ node }) => node)).toEqual(['n1', 'n1']);
  const stamps = nodes.stamps();
  expect(compareVersions(stamps[1]!, stamps[0]!)).toBeGreaterThan(0);
  expect(nodes.client.stats().rateLimited).toBe(1);
});

it('held operations are not sent, and do not delay those on other keys', async () => {
  const nodes = limitedUntil(1_000);
  const held = Promise.all(Array.from({ length: 1_100 }, () => nodes.client.put('hot', 'v')));
  await nodes.end(nodes.client.put('cold', 'v'));
  expect(nodes.scheduler.nowMs()).toBeLessThan(10);
  await nodes.end(held);
  expect(nodes.client.stats().rateLimited).toBeLessThanOrEqual(64);
});

it('an operation fails at once if the wait is longer than its timeout', async () => {
  const nodes = limitedUntil(60_000);
  expect(await nodes.end(nodes.client.put('hot', 'v'))).toMatchObject({
    code: 'KV_RATE_LIMITED',
    outcome: 'not_applied',
    retryAfterMs: 60_000,
  });
  expect(nodes.scheduler.nowMs()).toBeLessThan(10);
});

it('operations that never get their turn fail as not applied, within their timeout', async () => {
  const nodes = new ScriptedNodes(() => refusal(30));
  const puts = Array.from({ length: 50 }, () =>
    nodes.client.put('hot', 'v', { timeoutMs: 1_000 }).catch((error: unknown) => error),
  );
  const failure = { code: 'KV_RATE_LIMITED', outcome: 'not_applied' };
  expect(await nodes.end(Promise.all(puts))).toMatchObject(Array(50).fill(failure));
  expect(nodes.scheduler.nowMs()).toBeLessThan(1_000);
  // Without growing pauses, one more would follow every 30 ms.
  expect(nodes.requests.length).toBeLessThan(75);
});

it.each(['KV_CANCELLED', 'KV_UNREACHABLE'])(
  'a held operation ends with %s and is not sent',
  async (code) => {
    const nodes = limitedUntil(1_000);
    const abort = new AbortController();
    const put = nodes.client
      .put('hot', 'v', { signal: abort.signal })
      .catch((error: unknown) => error);
    await nodes.scheduler.advance(10);
    if (code === 'KV_CANCELLED') abort.abort();
    else void nodes.client.close();
    await nodes.scheduler.advance(10);
    expect(await put).toMatchObject({ code, outcome: 'not_applied' });
    await nodes.scheduler.advance(2_000);
    expect(nodes.requests).toHaveLength(1);
  },
);

it('held operations move on when their node stops', async () => {
  const nodes: ScriptedNodes = new ScriptedNodes(
    (received) => {
      if (received.node === 'n2') return acknowledged(received);
      return nodes.scheduler.nowMs() < 100 ? refusal(100) : undefined;
    },
    { hedge: false },
  );
  const puts = Array.from({ length: 100 }, () => nodes.client.put('hot', 'v'));
  expect(await nodes.end(Promise.all(puts))).toHaveLength(100);
});

it('one held operation a second tests the limit, and all go on in order once it is lifted', async () => {
  const written: string[] = [];
  const nodes: ScriptedNodes = new ScriptedNodes((received) => {
    if (nodes.scheduler.nowMs() < 7_500) return refusal(60_000 - nodes.scheduler.nowMs());
    written.push(utf8Decode(received.request.key));
    return acknowledged(received);
  });
  const keys = Array.from({ length: 20 }, (_, i) => `{hot}${i}`);
  await nodes.end(
    Promise.all(keys.map((key) => nodes.client.put(key, 'v', { timeoutMs: 120_000 }))),
  );
  expect(nodes.scheduler.nowMs()).toBeLessThan(8_500);
  expect(nodes.client.stats().rateLimited).toBe(20 + 7);
  expect(written).toEqual(keys);
});
