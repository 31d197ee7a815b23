import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { MemoryWorkFolder } from '../../../src/sim/memory-work-folder.js';
import type { RestoreReport } from '../../../src/cli/restore/restore-run.js';
import type { RestoreSource, RestoreStep } from '../../../src/core/backup/snapshot.js';
import { LIMITS } from '../../../src/core/limits.js';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { readBackups } from '../../../src/host/backup/read-backups.js';
import type { BackupLog, BackupLogs } from '../../../src/restore/backup-log.js';
import { RestoreFiles } from '../../../src/restore/io/restore-files.js';
import { mergeLogs } from '../../../src/restore/merge-logs.js';
import { TaskRunner } from '../../../src/restore/task-runner.js';
import { assert } from '../../../src/stdx/assert.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { addNamespace, BackupDir, loggedCluster, READ } from '../../support/restore/backup-dir.js';
import { startRestore, type RestoreRequest } from '../../support/restore/run-restore.js';

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);
const NODES = ['n1', 'n2', 'n3'];
const PIECES_EACH = 4;
const valueOf = (key: string): string => key.padEnd(key.endsWith('7') ? 900 : 0);

let made: Promise<BackupLogs> | undefined;

/** A backup of twelve nodes, in memory. Each mode has all keys, and one that was deleted. */
async function backUp(): Promise<BackupLogs> {
  const origin = await loggedCluster(12);
  const { client } = origin.client('c1');
  for (const namespace of NAMESPACE_MODES) {
    await addNamespace(origin, namespace, { mode: namespace });
    const pairs = ['gone', ...KEYS].map((key) => [key, valueOf(key)] as const);
    await origin.run(client.putMany(pairs, { namespace }));
    const { context } = await origin.run(client.get('gone', { namespace }));
    await origin.run(client.delete('gone', { namespace, context }));
  }
  const backups = new BackupDir(origin);
  const id = backups.take();
  const { summary, parts } = (await readBackups(backups.dir))[0]!;
  const logs: BackupLog[] = [];
  for (const log of parts.map((part) => new RestoreFiles().logOf(part))) {
    const segments = await log.segments();
    const files = new Map(segments.map((one) => [one.number, readFileSync(log.pathOf(one))]));
    logs.push({
      ...log,
      segments: async () => segments,
      read: async ({ number }, at, length) =>
        new Uint8Array(files.get(number)?.subarray(at, at + length) ?? []),
      checkSizes: async () => undefined,
    });
  }
  assert(summary !== undefined, 'the backup is readable');
  return { id, upToMs: summary.upToMs, metadata: summary.metadata, logs };
}

/** The workers of one restore, with their shared files. */
class Workers {
  readonly files = new Map<string, Uint8Array>();
  readonly target: ChangingCluster;
  readonly #backup: BackupLogs;
  #runs = 0;

  constructor(backup: BackupLogs, target: ChangingCluster) {
    this.#backup = backup;
    this.target = target;
  }

  static async of(options: Parameters<typeof loggedCluster>[1] = {}): Promise<Workers> {
    return new Workers(await (made ??= backUp()), await loggedCluster(3, { seed: 2, ...options }));
  }

  start(
    worker: number,
    workers: number,
    request: Partial<RestoreRequest> & { id?: string; dropped?: string } = {},
  ): Promise<RestoreReport> {
    const backup = this.#backup;
    const { namespaces } = backup.metadata;
    const share = { worker, workers, job: 0, jobs: 1 };
    const folder = new MemoryWorkFolder(this.files);
    const source: RestoreSource = {
      id: request.id ?? backup.id,
      cluster: 'origin',
      atMs: backup.upToMs,
      namespaces,
      share,
      warnings: [],
      prepare: async () => 'memory',
      hold: async () => undefined,
      complete: () => this.files.clear(),
      read: async ({ wait, ...rest }) => {
        const runner = new TaskRunner(folder, share, wait);
        const pieces = workers * PIECES_EACH;
        const merged = await mergeLogs({ backup, namespaces, pieces, folder, runner, ...rest });
        const left = merged.namespaces.filter(
          ({ namespace }) => namespace.name !== request.dropped,
        );
        return { ...merged, namespaces: left };
      },
    };
    return startRestore(this.target, { source, ...request }, `restorer${++this.#runs}`);
  }

  /** Runs a worker until its `count`th report of progress in a step. */
  async kill(worker: number, workers: number, [step, count]: [RestoreStep, number]): Promise<void> {
    let left = count;
    const onProgress = (now: RestoreStep): void => {
      if (now === step && --left <= 0) throw new Error('killed');
    };
    await expect(this.target.run(this.start(worker, workers, { onProgress }))).rejects.toThrow(
      'killed',
    );
  }

  async alerts(): Promise<readonly string[]> {
    await this.target.scheduler.advance(500);
    const { alerts } = await this.target.run(this.target.at('n2').node.admin.status());
    return alerts.filter(({ code }) => code === 'KV_RESTORE_UNFINISHED').map((one) => one.message);
  }

  async expectRestored(deleted?: string): Promise<void> {
    const { client } = this.target.client(`reader${++this.#runs}`);
    for (const namespace of NAMESPACE_MODES) {
      const reads = await this.target.run(client.getMany(['gone', ...KEYS], { namespace }));
      expect(reads.map(({ values }) => values.map((one) => one.text()).join())).toEqual([
        '',
        ...KEYS.map((key) => (key === deleted && namespace === 'lww' ? '' : valueOf(key))),
      ]);
    }
    expect(await this.alerts()).toEqual([]);
  }
}

/** Returns the order in which a streamed backup is written, and the nodes whose logs that reads. */
async function streamKeys(
  otherRack: readonly string[],
): Promise<{ tokens: readonly number[]; nodes: readonly string[] }> {
  const whole = await (made ??= backUp());
  const members = whole.metadata.members.map((one) =>
    otherRack.includes(one.name) ? { ...one, rack: 'other' } : one,
  );
  const nodes = new Set<string>();
  const logs = whole.logs.map((log): BackupLog => ({
    ...log,
    read: (...range) => {
      nodes.add(log.name);
      return log.read(...range);
    },
  }));
  const backup = { ...whole, logs, metadata: { ...whole.metadata, members }, isStreamed: true };
  const folder = new MemoryWorkFolder(new Map());
  const runner = new TaskRunner(folder, { worker: 1, workers: 1, job: 0, jobs: 1 }, READ.wait);
  const namespaces = backup.metadata.namespaces.filter(({ name }) => name === 'lww');
  const merged = await mergeLogs({ backup, namespaces, pieces: 1, folder, runner, ...READ });
  nodes.clear();
  const tokens: number[] = [];
  await merged.eachPiece('write', async (piece) => {
    for await (const { token } of merged.streamed?.read(piece) ?? []) tokens.push(token);
    return 0;
  });
  return { tokens, nodes: [...nodes] };
}

function sumOf(reports: readonly RestoreReport[], count: 'keys' | 'verified'): number {
  return reports.flatMap((one) => one.namespaces).reduce((sum, row) => sum + row[count], 0);
}

describe('the workers of a restore', () => {
  it('write one share each, and the last one reports that all are done', async () => {
    const workers = await Workers.of();
    const reports = await workers.target.run(
      Promise.all([1, 2, 3, 4, 5].map((worker) => workers.start(worker, 5))),
    );
    expect([sumOf(reports, 'keys'), sumOf(reports, 'verified')]).toEqual([120, 120]);
    expect(reports.reduce((sum, { written }) => sum + written, 0)).toBe(120);
    expect(reports.map(({ missing }) => missing.length).sort((a, b) => a - b)).toEqual([
      0, 1, 2, 3, 4,
    ]);
    await workers.expectRestored();
    expect(await workers.target.run(workers.start(2, 5))).toMatchObject({ files: undefined });
  });

  it('keep their progress when one is killed in every step, and the nodes restart', async () => {
    const workers = await Workers.of();
    const { target, files } = workers;
    const waited = new Set<string>();
    const first = workers.start(1, 2, { onWaiting: (missing) => waited.add(missing.join()) });
    const kept = (stage: string): Uint8Array[] =>
      [...files]
        .filter(([name]) => new RegExp(`^${stage}.*-[4-7]$`).test(name))
        .map(([, one]) => one);
    const results: Uint8Array[] = [];
    for (const [step, stage] of [
      ['reading', 'read'],
      ['merging', 'merge'],
      ['writing', 'write'],
      ['verifying', 'check'],
    ] as const) {
      const onProgress = (now: RestoreStep): void => {
        if (now === step && kept(stage).length >= 2) throw new Error('killed');
      };
      await expect(target.run(workers.start(2, 2, { onProgress }))).rejects.toThrow('killed');
      expect(kept(stage).length).toBeLessThan(PIECES_EACH);
      results.push(...kept(stage));
      // A task that ran again would have replaced its result.
      expect(results.filter((one) => ![...files.values()].includes(one))).toEqual([]);
      await target.scheduler.advance(4_000);
    }
    expect(await target.run(first)).toMatchObject({ missing: [2] });
    expect([...waited]).toEqual(['2']);
    expect(await workers.alerts()).toEqual([
      expect.stringMatching(
        /default, lww, .* unfinished.*1 of 2 shares done, waiting for worker 2$/,
      ),
    ]);

    const alive = [...NODES];
    const onProgress = (): void => {
      for (const name of alive.splice(0)) target.kill(name);
    };
    const last = workers.start(2, 2, { onProgress });
    await target.scheduler.advance(90_000);
    for (const name of NODES) await target.start(name);
    expect(await target.run(last)).toMatchObject({ resumed: true, written: 0, missing: [] });
    await workers.expectRestored();
  });

  it('refuse another number of workers or another backup, until the restore is abandoned', async () => {
    const workers = await Workers.of();
    const { target } = workers;
    await workers.kill(1, 1, ['writing', 3]);
    await expect(target.run(workers.start(1, 3))).rejects.toThrow('uses 1 worker, not 3');
    const other = workers.start(1, 1, { id: '20260101-999999-abcd' });
    await expect(target.run(other)).rejects.toThrow(/uses backup .*, not 20260101-999999-abcd/);
    const { namespaces, epoch } = target.view('n1').metadata;
    const namespaceIds = namespaces.map(({ id }) => id);
    const { restore } = namespaces[0]!;
    assert(restore !== undefined, 'the restore is recorded');
    const abandon = { step: 'abandon', namespaceIds, worker: 1, epoch, ...restore };
    await target.run(target.at('n1').node.restore.change(abandon, 5_000));
    expect(await workers.alerts()).toEqual([]);
    workers.files.clear();
    await target.run(Promise.all([1, 2].map((worker) => workers.start(worker, 2))));
    await workers.expectRestored();
  });

  it('write again into a namespace that was dropped since their shares were done', async () => {
    const workers = await Workers.of();
    const { target } = workers;
    const first = workers.start(1, 2);
    await workers.kill(2, 2, ['verifying', 1]);
    await target.run(first);
    await target.run(
      target.at('n1').node.admin.namespaces.change({ action: 'drop', name: 'lww' }, 5_000),
    );
    expect(await target.run(workers.start(2, 2))).toMatchObject({ missing: [1] });
    expect(await target.run(workers.start(1, 2))).toMatchObject({ missing: [] });
    await workers.expectRestored();
  });

  it('write the keys of a streamed backup by segment, and check them once all have', async () => {
    const backup = { ...(await (made ??= backUp())), isStreamed: true };
    const workers = new Workers(backup, await loggedCluster(3, { seed: 2 }));
    const { target } = workers;
    const first = workers.start(1, 2);
    await workers.kill(2, 2, ['writing', 1]);
    await target.execute('n1', { kind: 'delete', key: 'k7', namespace: 'lww' });
    await target.scheduler.advance(4_000);
    expect([...workers.files.keys()].filter((name) => name.startsWith('check'))).toEqual([]);
    const reports = await target.run(Promise.all([first, workers.start(2, 2)]));
    expect(sumOf(reports, 'verified')).toBe(119);
    await workers.expectRestored('k7');
  });

  it("read large values again from only one rack's logs, and send them in scan order", async () => {
    const { tokens, nodes } = await streamKeys([]);
    expect(tokens).toHaveLength(KEYS.length);
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    // Of three replicas, one stays in the first rack.
    const moved = nodes.filter((name) => name !== 'n1').slice(0, 2);
    expect(moved).not.toEqual([]);
    expect((await streamKeys(moved)).nodes.filter((name) => moved.includes(name))).toEqual([]);
  });

  it.each([false, true])(
    'keep keys in their namespace if an earlier one is left out (streamed: %s)',
    async (isStreamed) => {
      const backup = { ...(await (made ??= backUp())), isStreamed };
      const workers = new Workers(backup, await loggedCluster(3, { seed: 2 }));
      const report = await workers.target.run(workers.start(1, 1, { dropped: NAMESPACE_MODES[0] }));
      expect(sumOf([report], 'verified')).toBe(2 * KEYS.length);
      expect(report.written).toBe(2 * KEYS.length);
    },
  );

  it('notice a damaged temporary file', async () => {
    const workers = await Workers.of();
    await workers.kill(1, 1, ['writing', 1]);
    for (const [name, damage] of [
      ['keys-3', (bytes: Uint8Array) => bytes.with(20, bytes[20]! ^ 1)],
      ['keys-3', (bytes: Uint8Array) => bytes.subarray(0, -16)],
      ['merge-1', (bytes: Uint8Array) => bytes.subarray(0, 0)],
      // Only the checksum is wrong.
      ['merge-1', (bytes: Uint8Array) => bytes.with(0, bytes[0]! ^ 1)],
    ] as const) {
      const intact = workers.files.get(name);
      assert(intact !== undefined, `${name} was written`);
      workers.files.set(name, damage(intact));
      await expect(workers.target.run(workers.start(1, 1))).rejects.toThrow(
        'temporary file is damaged',
      );
      workers.files.set(name, intact);
    }
  });
});

describe('a restore', () => {
  it('resumes long after the grace period, and keeps a delete of that age', async () => {
    const workers = await Workers.of({ graceMs: 16_000 });
    const { target } = workers;
    await workers.kill(1, 1, ['writing', 2]);
    await target.execute('n1', { kind: 'delete', key: 'k9', namespace: 'lww' });
    await target.scheduler.advance(90_000);
    await target.run(workers.start(1, 1));
    await workers.expectRestored('k9');
    // Purging goes on once it is complete.
    const held = target.keysOn('n1').length;
    await target.until(() => target.keysOn('n1').length === held - 1, 120_000);
  });

  it('is refused without retries, before it reads, by a cluster without a majority', async () => {
    const workers = await Workers.of();
    const { target } = workers;
    for (const name of ['n2', 'n3']) await target.lose(name);
    const startMs = target.machine('n1').clock.monotonicMs();
    await expect(target.run(workers.start(1, 1))).rejects.toThrow('only 1 of 3 are alive');
    expect(target.machine('n1').clock.monotonicMs() - startMs).toBeLessThan(
      2 * LIMITS.clientTotalMs,
    );
    expect(workers.files.size).toBe(0);
  });
});
