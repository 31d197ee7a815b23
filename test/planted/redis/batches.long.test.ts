import { it, vi } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { spansPartitions } from '../../../src/core/operations.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { PauseWatch } from '../../../src/measures/pause-watch.js';
import { NodeLogins } from '../../../src/node/login/node-logins.js';
import type * as Batches from '../../../src/redis/data/job-batch.js';
import { JobQueues } from '../../../src/redis/data/job-queues.js';
import { writes, type Job } from '../../../src/redis/data/job.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { equalBytes } from '../../../src/stdx/bytes.js';
import { expectCaught, inMethod, named } from '../../support/sim/find-violation.js';

const planted = vi.hoisted(() => ({
  mistake: undefined as 'reorders' | undefined,
  /** The jobs of each batch that has started. */
  running: new Set<Job[]>(),
}));

vi.mock('../../../src/redis/data/job-batch.js', async (original) => {
  const { JobBatch } = await original<typeof Batches>();
  return {
    JobBatch: class extends JobBatch {
      readonly #jobs: Job[];

      constructor(given: readonly Job[], options: Batches.JobBatchOptions) {
        const jobs = planted.mistake === 'reorders' ? given.toReversed() : [...given];
        super(jobs, options);
        this.#jobs = jobs;
      }

      override async run(): Promise<Batches.JobBatchEnd> {
        planted.running.add(this.#jobs);
        return await super.run().finally(() => planted.running.delete(this.#jobs));
      }
    },
  };
});

/** Changes what the listeners ask of the engine, or what they learn from it. */
function inExecute(wrong: (right: CallerAccess['execute']) => CallerAccess['execute']) {
  return inMethod(
    NodeLogins.prototype,
    'open',
    (right) =>
      function (this: NodeLogins, caller) {
        const access = right.call(this, caller);
        access.execute = wrong(access.execute.bind(access));
        return access;
      },
  );
}

/** It gives up on a commit early enough to run the batch again. */
const rerunsAfterUnknown = inExecute((right) => (request, remainingMs, done) => {
  right(
    request,
    request.kind === 'transact' ? Math.min(remainingMs, 300) : remainingMs,
    (result) => {
      const isUnknown = result instanceof KvError && result.outcome === 'unknown';
      done(
        isUnknown && request.kind === 'transact'
          ? new KvError('KV_CONDITION_FAILED', 'planted')
          : result,
      );
    },
  );
});

const dropsConditions = inExecute((right) => (request, remainingMs, done) => {
  if (request.kind !== 'transact') {
    right(request, remainingMs, done);
    return;
  }
  const conditions = request.conditions.filter(({ kind }) => kind === 'present');
  right({ ...request, conditions }, remainingMs, done);
});

const listenerOf = new WeakMap<Job, JobQueues>();

/** A read joins a batch of reads that has already asked for its keys. */
const joinsAfterRead = inMethod(
  JobQueues.prototype,
  'submit',
  (right) =>
    function (this: JobQueues, ...[set, name, job]) {
      listenerOf.set(job, this);
      for (const jobs of planted.running) {
        const keys = jobs.flatMap((one) => one.keys);
        const isCovered = job.keys.every((key) => keys.some((read) => equalBytes(key, read)));
        const onlyReads = ![job, ...jobs].some(({ commands }) => writes(commands));
        if (listenerOf.get(jobs[0]!) === this && isCovered && onlyReads) jobs.push(job);
      }
      right.call(this, set, name, job);
    },
);

/** Every second, another node gets its replies late. */
const SLOW_REPLIES = Array.from({ length: 8 }, (_, second): ScheduledFault => {
  const nodes = ['n1', 'n2', 'n3'];
  const slow = nodes[second % nodes.length]!;
  const links = nodes.filter((node) => node !== slow).map((node) => [node, slow] as const);
  return { atMs: 1_000 * second + 500, fault: { kind: 'clog', links, forMs: 700 } };
});

const RUN = { mode: 'redis', nodes: 3, clients: 6, minutes: 0.15, faults: SLOW_REPLIES } as const;

it.each([
  ['runs again after an unknown outcome', rerunsAfterUnknown],
  ['takes a command after its read has started', joinsAfterRead],
  ['reorders the commands of a partition', named(planted, 'reorders')],
  ['commits without conditions', dropsConditions],
])('catches a batch that %s', async (_, plant) => {
  await expectCaught({ plant, rule: 'not-linearizable', seeds: 5, ...RUN });
});

/** A transaction across partitions writes its keys one after the other. */
const splitsWrites = inExecute((right) => (request, remainingMs, done) => {
  if (request.kind !== 'transact' || !spansPartitions(request) || request.writes.length < 2) {
    right(request, remainingMs, done);
    return;
  }
  const [first, rest] = [request.writes.slice(0, 1), request.writes.slice(1)];
  right({ ...request, writes: first }, remainingMs, (result) => {
    if (result instanceof KvError) done(result);
    else right({ ...request, key: rest[0]!.key, conditions: [], writes: rest }, remainingMs, done);
  });
});

const startsAtOnce = inMethod(
  JobQueues.prototype,
  'setFor',
  (right) =>
    function (this: JobQueues, ...owner) {
      return { ...right.apply(this, owner), isOrdered: false };
    },
);

it.each([
  ['splits a write across partitions', splitsWrites],
  ['starts the commands of a pipeline on all partitions at once', startsAtOnce],
])('catches a listener that %s', async (_, plant) => {
  await expectCaught({ plant, rule: 'not-linearizable', seeds: 5, ...RUN });
});

it('catches a listener that runs the commands that waited through its pause', async () => {
  const plant = inMethod(PauseWatch.prototype, 'longestSince', () => () => 0);
  const faults = [{ atMs: 1_000, fault: { kind: 'pause', machine: 'n1', forMs: 6_500 } }] as const;
  await expectCaught({ plant, rule: 'not-linearizable', seeds: 3, ...RUN, faults });
});
