import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HotSketch, type CountedOperation } from '../../../src/core/hot/hot-sketch.js';
import type { KeyHeat } from '../../../src/core/hot/key-heat.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';

function get(name: string, startMs: number, namespace = 'feed'): CountedOperation {
  const key = utf8Encode(name);
  const request = { kind: 'get', namespace, key, level: '', trace: false } as const;
  return { request, token: tokenOf(key), startMs, isForwarded: false };
}

function repeat(
  sketch: HotSketch,
  operation: CountedOperation,
  times: number,
): KeyHeat | undefined {
  for (let i = 1; i < times; i++) sketch.count(operation);
  return sketch.count(operation);
}

describe('the sketch of hot keys', () => {
  it('counts a transaction once for each partition that it writes', () => {
    let seen: string[] = [];
    const sketch = new HotSketch(({ keys, tags, operations }) => {
      const named = [...keys, ...tags].map(
        ({ bytes, counts }) => `${utf8Decode(bytes)} ${Math.round(counts.writes / 100)}`,
      );
      seen = [...named, `${operations} operations`];
    });
    for (let i = 0; i < 500; i++) {
      const payer = get(`payer-${i}`, 0);
      const writes = [`payer-${i}`, '{shop}:balance', `{shop}:entry-${i}`].map(
        (name) => ({ kind: 'delete', key: utf8Encode(name) }) as const,
      );
      const transaction = { conditions: [], writes, id: undefined, version: undefined };
      const about = { namespace: 'feed', key: payer.request.key, level: '', trace: false };
      sketch.count({ ...payer, request: { kind: 'transact', ...about, ...transaction } });
    }
    sketch.advance(1_000);
    expect(seen).toEqual(['{shop}:balance 5', 'shop 5', '500 operations']);
  });

  it('never overcounts and stays within its error bound, even when hashes collide', async () => {
    const shape = fc.record({
      seed: fc.nat(),
      keys: fc.constantFrom(5, 300, 5000),
      tokens: fc.constantFrom(64, 2 ** 32),
    });
    await fc.assert(
      fc.property(shape, ({ seed, keys, tokens }) => {
        const random = new SeededRandom(seed);
        const draw = (bound: number): number => random.nextU32() % bound;
        const exact = new Map<string, number>();
        const sketch = new HotSketch((window) => {
          const counted = new Map<string, number>();
          for (const kind of ['keys', 'tags'] as const)
            for (const { namespace, bytes, counts } of window[kind])
              counted.set(`${kind} ${namespace} ${utf8Decode(bytes)}`, counts.reads);
          expect(window.operations).toBe(exact.size === 0 ? 0 : 4000);
          expect([...counted].filter(([id, reads]) => reads > (exact.get(id) ?? 0))).toEqual([]);
          const missed = [...exact].filter(([id, reads]) => {
            const bound = (window.operations / 257 + 16) * (id.includes('{') ? 2 : 1);
            return reads - (counted.get(id) ?? 0) > bound;
          });
          expect(missed).toEqual([]);
          exact.clear();
        });
        for (let second = 0; second < 3; second++) {
          for (let i = 0; i < 4000; i++) {
            const rank = draw(3) === 0 ? second + draw(4) : draw(keys);
            const tag = rank % 2 === 0 ? undefined : `t${rank % 601}`;
            const name = tag === undefined ? `k${rank}` : `{${tag}}k${rank}`;
            const namespace = draw(4) === 0 ? 'a' : 'b';
            const operation = get(name, second * 1000 + i / 4, namespace);
            sketch.count({ ...operation, token: operation.token % tokens });
            const ids = [`keys ${namespace} ${name}`];
            if (tag !== undefined) ids.push(`tags ${namespace} ${tag}`);
            for (const id of ids) exact.set(id, (exact.get(id) ?? 0) + 1);
          }
          sketch.advance((second + 1) * 1000);
        }
      }),
      { numRuns: 12 },
    );
  });

  it('calls a key hot within its first window, and cold a window after its traffic ends', () => {
    const sketch = new HotSketch();
    expect(sketch.count(get('a', 0))).toBeUndefined();
    expect(repeat(sketch, get('a', 1), 198)?.isHot).toBe(false);
    const heat = repeat(sketch, get('a', 2), 8);
    expect(heat).toMatchObject({ isHot: true, readsPerSecond: 200 });
    expect(sketch.count(get('a', 1000))).toBe(heat);
    expect(heat).toMatchObject({ isHot: true, readsPerSecond: 200 });
    expect(sketch.count(get('a', 2000))).toBeUndefined();
    repeat(sketch, get('a', 2001), 300);
    expect(sketch.count(get('a', 4000))).toBeUndefined();
  });

  it('finds a hot tag whose keys are all rare, and counts their refusals for it', () => {
    const sketch = new HotSketch();
    for (let i = 0; i < 300; i++) sketch.count(get(`{cart}${i}`, 0));
    const heat = sketch.count(get('{cart}new', 0));
    heat?.countLimited();
    expect(heat?.isHot).toBe(false);
    expect(heat?.tag?.isHot).toBe(true);
    expect(heat?.tag?.counts.limited).toBe(1);
  });

  it('counts a large value once for each 16 KiB, but as one read', () => {
    const sketch = new HotSketch();
    for (let i = 0; i < 4; i++) {
      sketch.count(get('a', 0));
      sketch.countResult(get('a', 0), 1024 * 1024);
    }
    expect(sketch.count(get('a', 0))).toMatchObject({ isHot: true, readsPerSecond: 4 });
  });
});
