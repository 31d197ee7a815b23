import { beforeEach, expect, it } from 'vitest';
import type { CleanupWork } from '../../../../src/node/cleanup/cleanup-progress.js';
import { CleanupJobs } from '../../../../src/node/views/cleanup-jobs.js';

const MIB = 1024 * 1024;
const BEGUN: CleanupWork = {
  ...{ group: 7, name: 'logs', phase: 'removing', removedRecords: 0, leftRecords: 1_000 },
  ...{ freedBytes: 0, leftBytes: 40 * MIB, stayingBytes: 0, pinnedBytes: 0, garbageBytes: 0 },
};

let state: { seconds: number; work: CleanupWork[]; ended: CleanupWork[]; lacksRoom: boolean };
let events: string[];
let jobs: CleanupJobs;

beforeEach(() => {
  state = { seconds: 0, work: [BEGUN], ended: [], lacksRoom: false };
  events = [];
  jobs = new CleanupJobs({
    name: 'n1',
    clock: { monotonicMs: () => 1000 * state.seconds },
    events: { emit: ({ message }) => void events.push(message) },
    tasks: { repeat: () => undefined },
    progress: { work: () => state.work, takeEnded: () => state.ended.splice(0) },
    lacksRoom: () => state.lacksRoom,
  });
  jobs.view();
});

function rowAt(seconds: number, work: Partial<CleanupWork>) {
  state = { ...state, seconds, work: [{ ...BEGUN, ...work }] };
  return jobs.view().rows[0];
}

it('gives the time left of each step from its own rate, and says that another follows', () => {
  expect(rowAt(10, { removedRecords: 250, leftRecords: 750 })).toMatchObject({
    step: 'removing',
    leftMs: 30_000,
    about: '40 MiB to free from dropped logs, in the next step',
  });
  const removed = { removedRecords: 1_000, leftRecords: 0 };
  expect(rowAt(40, removed)).toMatchObject({ share: 0.5, leftMs: undefined });
  expect(rowAt(50, { ...removed, phase: 'collecting' })?.leftMs).toBeUndefined();
  const half = { phase: 'collecting', freedBytes: 20 * MIB, leftBytes: 20 * MIB } as const;
  expect(rowAt(70, { ...removed, ...half })).toMatchObject({
    share: 0.75,
    leftMs: 20_000,
    bytesPerSecond: MIB,
    about: '20 MiB to free from dropped logs',
  });
});

it('ends with one event, and remembers what stays as garbage until the next job', () => {
  const ended = { ...BEGUN, freedBytes: 2 * MIB, leftBytes: 0, stayingBytes: 38 * MIB };
  state = { ...state, work: [], ended: [ended] };
  jobs.view();
  const stays = /freed 2\.0 MiB; 38 MiB stays as garbage .* kv compact$/;
  expect(jobs.view().ended).toMatchObject([{ job: 'drop-n1', state: 'done' }]);
  expect(jobs.view().ended[0]?.about).toMatch(stays);
  expect(events).toEqual([expect.stringMatching(stays)]);
  rowAt(1, {});
  expect(jobs.view().ended).toEqual([]);
});

it('names the obstacle if the reserve is used up', () => {
  state.lacksRoom = true;
  expect(rowAt(1, {})?.problem).toContain('delete backups or other files');
});
