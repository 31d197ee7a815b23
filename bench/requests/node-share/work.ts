import { randomUUID } from 'node:crypto';
import { openLoop } from '../../../src/cli/bench/loops.js';
import { Tally } from '../../../src/cli/bench/tally.js';
import { changeNamespace } from '../../../src/cli/namespace/change-namespace.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { defined } from '../../../test/support/defined.js';
import { clock } from '../../support/closed-loop.js';
import { DataSet } from '../../support/data-set.js';
import { during } from '../mission/background.js';
import { ratesOf } from '../mission/options.js';
import type { Result } from '../mission/results.js';
import { endLeadIn, leadIn, until, type Stage } from '../mission/rounds.js';
import { BULK, logOf, overwriteAny, settleGarbage, storageOf } from './steady-state.js';

const CHURN = { namespace: 'sessions', valueBytes: 300, ttlMs: 5_000, hintWindow: '10s' };
/** The namespaces that are filled at once, and the size of each as a share of the data. */
const DROPPED = { namespaces: 3, share: 1 / 8 };

/** Runs the job of `kv compact`, and starts it again when it ends. The work is the bytes moved. */
export async function compact(stage: Stage): Promise<Result> {
  const { admin, cluster } = stage;
  const ask = (action: 'start' | 'status' | 'stop') =>
    admin.askNode(defined(cluster.endpoints[0]), (node, ms) =>
      node.storageJob({ kind: 'compact', action, range: undefined }, ms),
    );
  const poll = async (): Promise<number> => {
    const { state, reason } = await ask('status');
    if (state === 'failed') throw new Error(`the compaction failed: ${reason}`);
    if (state !== 'running') await ask('start');
    return (await logOf(stage)).movedBytes;
  };
  const result = await during(stage, { poll });
  await ask('stop');
  return result;
}

/**
 * Drops one namespace after another. Their values alternate with others in the log, so that the
 * node must rewrite the segments. The work is the bytes of the values removed, and those moved.
 */
export async function drop(stage: Stage): Promise<Result> {
  const { admin, cluster, data, options } = stage;
  const length = Math.ceil(DROPPED.share * data.keys);
  const nameOf = (n: number): string => `dropped${n}`;
  let [filled, dropped] = [0, 0];
  let flaw: string | undefined;
  const fill = async (namespace: string): Promise<void> => {
    await cluster.kv('namespace', 'create', namespace);
    await eachAtOnce(Array.from({ length }).keys(), BULK.inFlight, async (n) => {
      await admin.put(data.key(n), data.value(n), { namespace, timeoutMs: BULK.timeoutMs });
      await overwriteAny(stage);
    });
  };
  const dropNext = async (): Promise<void> => {
    const name = nameOf(dropped++);
    await changeNamespace(admin, () => ({ action: 'drop', name }));
  };
  const result = await during(stage, {
    async start() {
      if (dropped < filled) return;
      while (filled < dropped + DROPPED.namespaces) await fill(nameOf(filled++));
      await settleGarbage(stage);
    },
    async poll() {
      const { cleanups, shards } = await storageOf(stage);
      const job = cleanups?.rows[0];
      // The first half of the job's share is the removal of the records.
      const removed = dropped - 1 + Math.min(1, 2 * (job?.share ?? 1));
      if (job === undefined && dropped < filled) await dropNext();
      else if (job === undefined) flaw = 'the drops ended before a round did; raise --data';
      return removed * length * options.valueBytes + defined(shards[0]?.log).movedBytes;
    },
  });
  await until('the end of the drop', async () => !(await storageOf(stage)).cleanups?.rows.length);
  return { ...result, flaw: flaw ?? result.flaw };
}

/**
 * Writes as many new keys with a TTL as the load has writes. The rounds begin once the first of
 * them have been purged.
 */
export async function churn(stage: Stage): Promise<Result> {
  const { admin, cluster, options } = stage;
  const { namespace, valueBytes, ttlMs, hintWindow } = CHURN;
  await cluster.kv('cluster', 'settings', '--hint-window', hintWindow, '--yes');
  await cluster.kv('namespace', 'create', namespace);
  const values = new DataSet(namespace, 1, valueBytes);
  const perSecond = ratesOf(options.load).writes;
  const tally = new Tally();
  const write = (): (() => Promise<void>) => {
    const stopping = new AbortController();
    const loop = { clock, perSecond, durationMs: Infinity, signal: stopping.signal };
    const running = openLoop({ tally: () => tally, ...loop }, (n) =>
      admin.put(`sess:${randomUUID()}`, values.value(n), { ttlMs, namespace }),
    );
    return () => {
      stopping.abort();
      return running;
    };
  };
  /** The tombstones are read last, so that a sweep in between does not look like a purge. */
  const totals = async () => {
    const swept = defined((await cluster.metric('kv_store_swept_total'))[0]);
    const tombstones = defined((await storageOf(stage)).shards[0]?.tombstones);
    return { swept, purged: swept - tombstones.expired };
  };
  leadIn(stage);
  let stop = write();
  await until('the first purge', async () => (await totals()).purged > 0);
  await stop();
  await endLeadIn(stage);
  const facts = { keysPerSecond: perSecond, sweptKeys: 0, purgedKeys: 0 };
  let before = await totals();
  const result = await during(stage, {
    async start() {
      before = await totals();
      stop = write();
    },
    poll: () => Promise.resolve(tally.succeeded * valueBytes),
    async stop() {
      await stop();
      const { swept, purged } = await totals();
      facts.sweptKeys += swept - before.swept;
      facts.purgedKeys += purged - before.purged;
    },
  });
  let { flaw } = result;
  if (facts.purgedKeys <= 0) flaw = 'no key was purged in the rounds';
  if (tally.failed + tally.missed > 0) flaw = 'puts of new keys failed';
  return { ...result, facts: { ...facts, ...result.facts }, flaw };
}
