import { once } from 'node:events';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { Pipeline } from '../../../../src/cli/data/pipeline.js';
import { ProgressLine } from '../../../../src/cli/data/progress-line.js';
import type { Row } from '../../../../src/cli/data/rows.js';
import { LiveText } from '../../../../src/cli/output/live-text.js';
import { KvError } from '../../../../src/core/errors.js';

const { signal } = new AbortController();

async function* rows(count: number, end?: Promise<void>): AsyncGenerator<readonly Row[]> {
  for (let line = 0; line < count; line++) yield [{ line, text: '' }];
  await end;
}

it('holds back later rows of a slow key, bounds the rest, and reports in order', async () => {
  const slow = Promise.withResolvers<void>();
  const [started, reported]: [number[], number[]] = [[], []];
  const running = new Pipeline<void>({
    atOnce: 8,
    prepare: ({ line }) => ({
      lane: line % 2,
      run: async () => {
        started.push(line);
        if (line === 0) await slow.promise;
      },
    }),
    report: async (settled) => void reported.push(...settled.map(({ row }) => row.line)),
  }).run(rows(20), signal);
  await turn();
  expect([started, reported]).toEqual([[0, 1, 3, 5, 7], []]);
  slow.resolve();
  expect(await running).toBeUndefined();
  expect(reported).toEqual([...Array(20).keys()]);
});

it('cancels waiting rows on an outage, even while the input is idle', async () => {
  const outage = new KvError('KV_UNAVAILABLE', 'too few replicas');
  const pipeline = new Pipeline({
    atOnce: 8,
    prepare: ({ line }) => ({
      lane: line,
      run: (cancel) => (line === 0 ? once(cancel, 'abort') : Promise.reject(outage)),
    }),
    report: () => Promise.resolve(),
  });
  expect(await pipeline.run(rows(2, Promise.withResolvers<void>().promise), signal)).toBe(outage);
});

it('shows the rate and time left of the current run', async () => {
  const frames: string[] = [];
  const live = new LiveText({ isTTY: true }, async (text) => void frames.push(text));
  const line = new ProgressLine(live, 'row', 80);
  await line.update(500, 0.5, 0);
  await line.update(750, 0.75, 2000);
  expect(frames).toEqual(['[###############.....] 75%  750 rows  125/s  2s left\n']);
});
