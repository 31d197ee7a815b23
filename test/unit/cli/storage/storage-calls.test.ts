import { describe, expect, it } from 'vitest';
import { Interrupted } from '../../../../src/cli/errors/exit-codes.js';
import { progressOf } from '../../../../src/cli/storage/render-storage-jobs.js';
import { followJob } from '../../../../src/cli/storage/storage-calls.js';
import { verdictExit, verdictLines } from '../../../../src/cli/storage/storage-verdict.js';
import { parseTokenRange } from '../../../../src/cli/storage/token-range.js';
import type { StorageJobView, VerdictView } from '../../../../src/core/views/storage-views.js';
import { NO_JOB } from '../../../../src/store/upkeep/storage-job.js';

const running: StorageJobView = {
  ...{ ...NO_JOB, node: 'n1', kind: 'verify', state: 'running' },
  ...{ parts: 4, doneParts: 1, tookMs: 4_000 },
};
const done: StorageJobView = { ...running, state: 'done', doneParts: 4 };

describe('a watched storage job', () => {
  it('is started once and polled until it ends', async () => {
    const responses = [running, running, done];
    const requests: string[] = [];
    const seen: StorageJobView[] = [];
    const end = await followJob(
      {
        range: undefined,
        call: async (action) => (requests.push(action), responses.shift() ?? done),
      },
      new AbortController().signal,
      async (job) => void seen.push(job),
    );
    expect(end).toEqual(done);
    expect(requests).toEqual(['start', 'status', 'status']);
    expect(seen).toHaveLength(2);
  });

  it('sends no more requests after an interrupt', async () => {
    const abort = new AbortController();
    const requests: string[] = [];
    const following = followJob(
      {
        range: undefined,
        call: async (action) => {
          requests.push(action);
          abort.abort();
          return running;
        },
      },
      abort.signal,
      async () => undefined,
    );
    await expect(following).rejects.toBeInstanceOf(Interrupted);
    expect(requests).toEqual(['start']);
  });

  it('is not confused with a job on another range', async () => {
    const range = { start: 0, end: 4096 };
    const follow = async (job: StorageJobView) =>
      await followJob(
        { range, call: async () => job },
        new AbortController().signal,
        async () => undefined,
      );
    await expect(follow(done)).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    expect(await follow({ ...done, range: { ...range } })).toMatchObject({ state: 'done' });
  });

  it('shows its progress on one line', () => {
    expect(progressOf({ ...running, parts: 0, doneParts: 0 })).toBe(
      'verify-n1 starting  all records',
    );
    expect(progressOf(running)).toBe(
      'verify-n1 running [##........] 25%  1 of 4 parts  eta 12s  all records',
    );
  });
});

describe('the exit code of a verification', () => {
  const clean: VerdictView = { pages: 9, differing: 0, slots: [], unreadable: 0, unknown: 0 };
  const of = (verdict: Partial<VerdictView>): StorageJobView => ({
    ...done,
    verdict: { ...clean, ...verdict },
  });

  const all = (...responses: readonly StorageJobView[]) => ({ responses, missing: [] });

  it('is 75 if the comparison was incomplete', () => {
    const error = { code: 'KV_UNREACHABLE', message: 'it is down' };
    expect(verdictExit({ responses: [of({})], missing: [{ node: 'n2', error }] })).toBe(75);
    expect(verdictExit(all(of({}), { ...of({}), state: 'stopped' }))).toBe(75);
    expect(verdictExit(all(of({ unknown: 3 })))).toBe(75);
    expect(verdictExit(all({ ...NO_JOB, node: 'n1', kind: 'verify' }))).toBe(75);
  });

  it('is 0 if everything is intact', () => {
    expect(verdictExit(all(of({})))).toBeUndefined();
    expect(verdictLines(of({}))).toEqual(['n1 intact: 9 pages compared in 4.0s']);
  });

  it.each([
    [
      { differing: 7, slots: [1, 0x6b210, 3, 4, 5, 6] },
      /DIFFERS.*7 slots.*0x00001000 0x6b210000.*\.\./,
    ],
    [{ unreadable: 2 }, /cannot read records in 2 slots/],
  ])('is 5, with advice, for %o', (verdict, message) => {
    expect(verdictExit(all(of({}), of(verdict)))).toBe(5);
    const [first, second] = verdictLines(of(verdict));
    expect(first).toMatch(message);
    expect(second).toMatch(/verify the node again/);
  });

  it('is 74 if the job failed', () => {
    expect(verdictExit(all({ ...done, state: 'failed', reason: 'gone' }))).toBe(74);
    expect(verdictLines({ ...done, state: 'failed', reason: 'gone' })).toEqual(['n1 failed: gone']);
  });
});

it.each([
  ['0x6b210000..0x6b44a000', { start: 0x6b210000, end: 0x6b44a000 }],
  ['0x80000000..0x100000000', { start: 0x80000000, end: 0 }],
  ['4096..8192', { start: 4096, end: 8192 }],
  ['0x1..0x1', undefined],
  ['0x6b210000', undefined],
  ['0x1..0x123456789', undefined],
  ['a..g', undefined],
])('%s parses as the token range %o', (text, span) => {
  expect(parseTokenRange(text)).toEqual(span);
});
