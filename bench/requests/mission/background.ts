import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AdminCalls } from '../../../src/core/admin-calls.js';
import type { BackupCall } from '../../../src/core/backup/backup-views.js';
import type { HintsAction } from '../../../src/core/views/hint-views.js';
import { assert } from '../../../src/stdx/assert.js';
import { DataSet } from '../../support/data-set.js';
import { changeWhenAccepted, hasNoPlan, request } from '../../support/plans.js';
import { SCRATCH } from './processes.js';
import type { Result } from './results.js';
import { askAll, LEAD_IN_MS, leadIn, roundsOf, until, warmUp, type Stage } from './rounds.js';

const POLL_MS = 1_000;
const SETTLE_MS = 10_000;
const SYNC_TIMEOUT_MS = 60_000;
/** The most data that a node misses at once. It is below the limit for one node's hints. */
const MISSED_BYTES_MAX = 768 * 1024 * 1024;
const OVERWRITES_PER_STEP = 200;
/** At least what a record and its key add to a value. */
const RECORD_BYTES = 48;

/** Work that runs beside kv's rounds. It stops for the floor's, or kv would decide which count. */
interface Background {
  start?(): Promise<void> | void;
  /** Keeps the work going, and returns a counter of its bytes. */
  poll(): Promise<number>;
  stop?(): Promise<void> | void;
}

/** Measures rounds that each begin once the work is under way. */
export async function during(stage: Stage, work: Background): Promise<Result> {
  /** The bytes of work in each second of each round. */
  const worked: number[][] = [];
  const rounds = await roundsOf(stage, stage.options.rounds, async (measure) => {
    await work.start?.();
    const first = await work.poll();
    let bytes = first;
    leadIn(stage);
    await sleep(LEAD_IN_MS);
    await until('the background work', async () => (bytes = await work.poll()) > first);
    const measuring = measure(stage.options.roundMs);
    const workBytes: number[] = [];
    for (let isOver = false; !isOver;) {
      isOver = (await Promise.race([measuring, sleep(POLL_MS)])) !== undefined;
      const before = bytes;
      bytes = await work.poll();
      workBytes.push(bytes - before);
    }
    await work.stop?.();
    worked.push(workBytes);
    return await measuring;
  });
  const megabytes = (all: number[]): number => all.reduce((sum, bytes) => sum + bytes, 0) / 1e6;
  const seconds = worked.flat();
  const facts = {
    workMB: megabytes(seconds),
    workMBPerSecond: (1_000 * megabytes(seconds)) / (rounds.length * stage.options.roundMs),
    leastMBInARound: Math.min(...worked.map(megabytes)),
    busySecondsPercent: (100 * seconds.filter((bytes) => bytes > 0).length) / seconds.length,
  };
  return { rounds, facts, flaw: facts.leastMBInARound > 0 ? undefined : 'a round had no work' };
}

/** Lets the disk finish the writes and deletions of stopped work, which would delay the floor. */
async function settle(): Promise<void> {
  execFileSync('sync', ['--file-system', SCRATCH], { timeout: SYNC_TIMEOUT_MS });
  // A virtual machine can still stall for some seconds after a large deletion, with an idle disk.
  await sleep(SETTLE_MS);
}

/**
 * Restarts n3 after it has missed new keys, which starts a repair. Nothing else delivers them: the
 * load never reads them, and their hints are held back. This repair cannot be cancelled, so the
 * nodes are paused for the floor's rounds.
 */
export async function repair(stage: Stage): Promise<Result> {
  const { admin, cluster, options } = stage;
  const { plan } = await admin.repair(cluster.endpoints[0]!, { action: 'plan', scope: {} });
  assert(plan !== undefined, 'a node returns the plan');
  const bytesIn = (ms: number): number => (plan.bytesPerSecond * ms) / 1_000;
  const roundBytes = bytesIn(options.roundMs + 2 * LEAD_IN_MS);
  const wantedBytes = bytesIn(options.warmUpMs) + roundBytes * options.rounds;
  const keys = Math.ceil(Math.min(MISSED_BYTES_MAX, wantedBytes) / options.valueBytes);
  const hints = (action: HintsAction) =>
    Promise.all(cluster.endpoints.slice(0, 2).map((node) => admin.hints(node, action, 'n3')));
  const loadOf = async (at: number): Promise<number> =>
    (await admin.askNode(cluster.endpoints[at]!, (node, ms) => node.storage(ms))).shards[0]!
      .loadBytes;
  let outages = 0;
  const pausing = { ...stage, pausesNodes: true };
  return await during(pausing, {
    async start() {
      if ((await loadOf(0)) - (await loadOf(2)) >= roundBytes) return;
      await until('earlier hints', async () => (await hints('resume')).every((n) => n.hints === 0));
      await hints('pause');
      await cluster.kill('n3', 'SIGTERM');
      await new DataSet(`missed${++outages}`, keys, options.valueBytes).load(admin, 0, 'quorum');
      await cluster.restart('n3');
      await warmUp(stage);
    },
    poll: () => loadOf(2),
  });
}

/** Scans all values, again and again. */
export function scan(stage: Stage): Promise<Result> {
  let bytes = 0;
  let stopping = new AbortController();
  let cursor: string | undefined;
  let running = Promise.resolve();
  const run = async (signal: AbortSignal): Promise<void> => {
    for (;;)
      for await (const page of stage.admin.scan({ cursor }).pages()) {
        bytes += page.entries.length * stage.options.valueBytes;
        cursor = page.cursor;
        if (signal.aborted) return;
      }
  };
  return during(stage, {
    start() {
      stopping = new AbortController();
      running = run(stopping.signal);
    },
    poll: () => Promise.resolve(bytes),
    async stop() {
      stopping.abort();
      await running;
    },
  });
}

/** Lets a fourth node join. */
export function join(stage: Stage): Promise<Result> {
  return duringPlans(stage, 'join');
}

/** Decommissions a fourth node, once the others have deleted the records that it took over. */
export function decommission(stage: Stage): Promise<Result> {
  return duringPlans(stage, 'decommission');
}

/** Pauses a plan between rounds. When it has finished, the opposite plan prepares the next one. */
async function duringPlans(stage: Stage, kind: 'join' | 'decommission'): Promise<Result> {
  const { admin, cluster } = stage;
  const planOf = async () => (await admin.askAny((node, ms) => node.topology(ms))).plan;
  const members = async () =>
    (await admin.status()).nodes.filter(({ state }) => state !== 'removed');
  const steer = async (action: 'pause' | 'resume'): Promise<boolean> => {
    const plan = await planOf();
    if (plan?.paused === (action === 'resume')) await request(admin, { action, plan: plan.id });
    return plan !== undefined;
  };
  const finish = async (): Promise<void> => {
    await steer('resume');
    await until('the plan', () => hasNoPlan(admin));
  };
  const begin = async (next: typeof kind): Promise<void> => {
    const fourth = (await members()).find(({ name }) => name.startsWith('x'))?.name;
    if ((fourth === undefined) !== (next === 'join')) {
      await begin(next === 'join' ? 'decommission' : 'join');
      await finish();
      await begin(next);
      return;
    }
    await until('the cleanup', isCleanedUp);
    if (fourth === undefined) await cluster.add(`x${randomInt(1e6)}`);
    else await changeWhenAccepted(admin, { action: 'leave', node: fourth });
    await changeWhenAccepted(admin, { action: 'commit' });
  };
  const totalBytes = async (): Promise<number> =>
    (await members()).reduce((sum, { report }) => sum + (report?.loadBytes ?? 0), 0);
  const loadedBytes = 3 * stage.data.keys * (stage.options.valueBytes + RECORD_BYTES);
  const isCleanedUp = async (): Promise<boolean> =>
    (await totalBytes()) < 1.02 * loadedBytes &&
    (await askAll(stage, (node, ms) => node.storage(ms))).every(
      ({ cleanups }) => (cleanups?.rows.length ?? 0) === 0,
    );
  await finish();
  let [bytes, lastTotal] = [0, 0];
  const moving = { ...stage, movesData: true };
  return await during(moving, {
    async start() {
      if (!(await steer('resume'))) await begin(kind);
      lastTotal = await totalBytes();
    },
    async poll() {
      const total = await totalBytes();
      [bytes, lastTotal] = [bytes + Math.max(0, total - lastTotal), total];
      return bytes;
    },
    async stop() {
      await steer('pause');
      await settle();
    },
  });
}

/** Takes one full backup after another, each with copies in a new directory. */
export function backup(stage: Stage): Promise<Result> {
  const { admin, cluster, options } = stage;
  const root = resolve(SCRATCH, 'backups');
  const ask = (backupCall: BackupCall) => async (node: AdminCalls, ms: number) =>
    await node.backup(backupCall, ms);
  const call = async (backupCall: BackupCall) => {
    const { job } = await admin.askNode(cluster.endpoints[0]!, ask(backupCall));
    assert(job !== undefined, 'the driver returns its backup');
    return job;
  };
  let [backups, doneBytes] = [0, 0];
  const start = async (): Promise<void> => {
    mkdirSync(root, { recursive: true });
    const [dir, to] = [resolve(root, `links${++backups}`), resolve(root, `copies${backups}`)];
    const bytesPerSecond = options.backupBytesPerSecond;
    await call({ action: 'create', order: { dir, to, namespaces: [], bytesPerSecond } });
  };
  const moving = { ...stage, movesData: true };
  return during(moving, {
    start,
    async poll() {
      const { state, parts, error } = await call({ action: 'status' });
      if (error !== undefined) throw new Error(`the backup failed: ${error.message}`);
      const bytes = parts.reduce((sum, part) => sum + part.copiedBytes, doneBytes);
      if (state === 'running') return bytes;
      await start();
      return (doneBytes = bytes);
    },
    async stop() {
      await call({ action: 'cancel' });
      await until('the end of the backup', async () => {
        const all = await askAll(stage, ask({ action: 'status' }));
        return all.every((one) => one.running === undefined && one.job?.state !== 'running');
      });
      rmSync(root, { recursive: true });
      await settle();
    },
  });
}

/** Overwrites random keys until the collectors move records. The load's writes keep them going. */
export function collection(stage: Stage): Promise<Result> {
  const { admin, data } = stage;
  const poll = async (): Promise<number> =>
    (await askAll(stage, (node, ms) => node.storage(ms)))
      .flatMap(({ shards }) => shards)
      .reduce((sum, { log }) => sum + (log?.movedBytes ?? 0), 0);
  return during(stage, {
    poll,
    async start() {
      const before = await poll();
      await until('log collection', async () => {
        const chosen = Array.from({ length: OVERWRITES_PER_STEP }, () => randomInt(data.keys));
        await admin.putMany(chosen.map((n) => [data.key(n), data.value(n)]));
        return (await poll()) > before;
      });
    },
  });
}
