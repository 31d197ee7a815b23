import { expect, it } from 'vitest';
import { SlowLog, type SlowLogParts } from '../../../src/measures/slow-log.js';
import { WaitLog } from '../../../src/measures/wait-log.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';

const KEY = utf8Encode('{cart}:1');
const FACTS = {
  protocol: 'stream',
  operation: 'put',
  client: 'c:1',
  namespace: 'default',
  key: KEY,
  sizeBytes: 1,
  level: 'all',
  outcome: 'ok',
  unreadMs: 0,
};

function open(parts: Partial<SlowLogParts> = {}) {
  const time = { ms: 1_000 };
  const clock = { monotonicMs: () => time.ms, wallMs: () => time.ms };
  const log = new SlowLog({ clock, targetMs: () => 10, ...parts });
  const end = (tookMs: number, facts: Partial<typeof FACTS> = {}): void => {
    if (log.wants(tookMs, time.ms))
      log.record({ ...FACTS, ...facts, startMs: time.ms - tookMs, endMs: time.ms });
  };
  return {
    time,
    log,
    end,
    times: (sinceMs?: number) => log.since(sinceMs).map(({ tookMs }) => tookMs),
  };
}

it('keeps only requests above the target, and the slowest for an hour, in bounded memory', () => {
  const { time, end, times } = open();
  for (const tookMs of [10, 900]) end(tookMs);
  expect(times()).toEqual([900]);
  for (; time.ms < 3_600_000; time.ms += 400) end(11);
  expect(times()).toContain(900);
  expect(times(60_000)).not.toContain(900);
  expect(times().length).toBeLessThan(1_700);
  time.ms += 2_000;
  expect(times()).not.toContain(900);
});

it('records few requests while a queue grows and each is the slowest so far', () => {
  let recorded = 0;
  const { end, times } = open({ changed: () => (recorded += 1) });
  for (let i = 0; i < 100_000; i++) end(100 + i / 1_000);
  expect(recorded).toBeLessThan(400);
  expect(Math.max(...times())).toBeGreaterThan(190);
});

it('copies a bounded part of what a client chose', () => {
  const { log, end } = open();
  const key = Buffer.alloc(2_000, 1);
  end(20, { key, namespace: 'n'.repeat(9_000) });
  key.fill(2);
  expect(log.since()[0]?.request).toMatchObject({
    key: new Uint8Array(128).fill(1),
    keyBytes: 2_000,
    namespace: 'n'.repeat(128),
  });
});

it('follows the critical path, and blames no replica for a stall of its own process', () => {
  const waits = new WaitLog();
  const { log, end } = open({
    pathOf: (key, span) => waits.pathOf(key, span),
    stalls: () => [
      { startMs: 950, endMs: 980 },
      { startMs: 940, endMs: 990 },
    ],
  });
  for (let i = 0; i < 5_000; i++)
    waits.note(KEY, { kind: 'read', node: 'earlier', startMs: 0, endMs: 5 });
  waits.note(utf8Encode('cart'), { kind: 'read', node: 'n2', startMs: 900, endMs: 930 });
  waits.note(KEY, { kind: 'write', node: 'quicker', startMs: 930, endMs: 939 });
  waits.note(KEY, { kind: 'write', node: 'n3', startMs: 930, endMs: 1_000 });
  waits.note(utf8Encode('other'), { kind: 'write', node: 'n4', startMs: 900, endMs: 1_000 });
  end(100);
  expect(log.since()[0]?.request.waits).toEqual([
    { kind: 'stall', node: '', ms: 50 },
    { kind: 'read', node: 'n2', ms: 30 },
    { kind: 'write', node: 'n3', ms: 20 },
  ]);
});

it('shows no key of a dropped namespace, even of a request that ends after the drop', async () => {
  let namespaces = [{ name: 'default', id: 1 }];
  const { log, end } = open({ namespaces: () => namespaces });
  const startedIn = log.namespaces;
  end(20);
  namespaces = [{ name: 'default', id: 7 }];
  log.record({ ...FACTS, startMs: 0, endMs: 30, startedIn });
  end(40);
  const shown = async () => (await log.shownTo('ann')).map(({ request }) => request.key);
  expect(await shown()).toEqual([KEY, undefined, undefined]);
  namespaces = [];
  expect(await shown()).toEqual([undefined, undefined, undefined]);
});
