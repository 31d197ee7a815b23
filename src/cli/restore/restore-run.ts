import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import type {
  NamespaceSnapshot,
  OnProgress,
  RestoreSource,
  RestoreStep,
  Snapshot,
} from '../../core/restore/snapshot.js';
import type { Version } from '../../core/version/version.js';
import { formatDuration } from '../../stdx/duration.js';
import { countOf } from '../../stdx/wording.js';
import type { Warning } from '../envelope.js';
import { describedEndpoint } from '../member-asker.js';
import { RestoreWriter, type BatchLimits, type RestoreEnv } from './restore-writer.js';
import { compareKeys, probe, writerOf, type Target, type Writer } from './restored-keys.js';
import {
  planTarget,
  type TargetChoice,
  type TargetCluster,
  type TargetPlan,
} from './target-namespaces.js';

export interface RestoreOrder extends TargetChoice {
  readonly source: RestoreSource;
  readonly dryRun: boolean;
  /** Leaves out unreadable keys instead of refusing the backup. */
  readonly acceptsLoss: boolean;
  readonly onProgress: OnProgress;
  readonly batchLimits?: BatchLimits | undefined;
}

/** The result for one namespace. After a restore, `keys` is `verified` plus `changed`. */
export interface RestoredNamespace extends Pick<
  NamespaceSnapshot,
  'keys' | 'sizeBytes' | 'expired' | 'unreadable'
> {
  readonly name: string;
  readonly target: string;
  readonly mode: string;
  readonly created: boolean;
  readonly verified: number;
  readonly changed: number;
}

export interface RestoreReport {
  readonly cluster: string;
  readonly resumed: boolean;
  /** The keys that this run sent. */
  readonly written: number;
  readonly namespaces: readonly RestoredNamespace[];
  readonly warnings: readonly Warning[];
}

interface Job {
  readonly snapshot: NamespaceSnapshot;
  readonly plan: TargetPlan;
}

/** The tolerated difference between the clocks of this machine, the cluster and the backup. */
const CLOCK_SLACK_MS = 60_000;

/**
 * One run of `kv restore`. It checks the target and the whole backup, writes the keys, and finds
 * each of them again with a scan. All keys get the version at which the first run began, so a
 * repeated run neither duplicates a value nor replaces a later write or delete.
 */
export class RestoreRun {
  readonly #env: RestoreEnv;
  readonly #client: KvClient;
  readonly #order: RestoreOrder;
  readonly #writer: RestoreWriter;
  readonly #writerId: Writer;
  #hasBegun = false;
  #totalKeys = 0;
  #skippedKeys = 0;
  #writtenKeys = 0;

  constructor(env: RestoreEnv, order: RestoreOrder) {
    const { id, atMs, namespaces } = order.source;
    this.#env = env;
    this.#client = env.clients[0]!;
    this.#order = order;
    this.#writer = new RestoreWriter(env, order.batchLimits);
    this.#writerId = writerOf([id, atMs, ...namespaces.map((one) => one.id)]);
  }

  /** Describes what a run that ended early has left in the cluster; undefined for nothing. */
  get unfinished(): string | undefined {
    if (!this.#hasBegun) return undefined;
    const done = `${this.#skippedKeys + this.#writtenKeys} of ${countOf(this.#totalKeys, 'key')}`;
    return `the restore stopped after ${done}; to resume, run it again with --backup ${this.#order.source.id}`;
  }

  /** @throws KvError */
  async run(): Promise<RestoreReport> {
    try {
      return await this.#run();
    } catch (cause) {
      const { unfinished } = this;
      if (
        !(cause instanceof KvError) ||
        unfinished === undefined ||
        cause.code === 'KV_RESTORE_REFUSED'
      )
        throw cause;
      const { code, message, replicas, hints } = cause;
      throw new KvError(code, `${message}; ${unfinished}`, {
        outcome: 'unknown',
        replicas,
        hints,
        cause,
      });
    }
  }

  async #run(): Promise<RestoreReport> {
    const { source, dryRun, onProgress } = this.#order;
    // Reading can take hours, so check the target before and after.
    const { atMs = this.#env.clock.wallMs() } = (await this.#inspect()).cluster.described;
    const merged = await source.read(atMs, onProgress);
    const damage = damageOf(merged, this.#order);
    const { cluster, earlier } = await this.#inspect();
    const jobs = merged.namespaces.map((snapshot) => ({
      snapshot,
      plan: planTarget(snapshot.namespace, cluster, this.#order),
    }));
    this.#totalKeys = jobs.reduce((sum, { snapshot }) => sum + snapshot.keys, 0);
    const namespaces = dryRun ? jobs.map(rowOf) : await this.#restore(jobs, cluster, earlier);
    const coded = (code: string) => (message: string) => ({ code, message });
    return {
      cluster: cluster.described.cluster,
      resumed: earlier !== undefined,
      written: this.#writtenKeys,
      namespaces,
      warnings: [
        ...source.warnings.map(coded('KV_RESTORE_PARTIAL')),
        ...damage.map(coded('KV_BACKUP_DAMAGED')),
        ...jobs.flatMap(({ plan }) => plan.warnings).map(coded('KV_RESTORE_SETTINGS')),
      ],
    };
  }

  /** Finds the version of an earlier run. @throws KvError if the targets hold other data */
  async #inspect(): Promise<{ cluster: TargetCluster; earlier: Version | undefined }> {
    const client = this.#client;
    const { source, as } = this.#order;
    const cluster = {
      described: await client.describe(),
      namespaces: (await client.namespaces()).namespaces,
    };
    const occupied: string[] = [];
    const missing = new Set<string>();
    for (const one of source.namespaces) {
      const isAmbiguous = source.namespaces.some(
        (other) => other !== one && other.name === one.name,
      );
      if (!isAmbiguous) planTarget(one, cluster, this.#order);
      const namespace = cluster.namespaces.find(({ name }) => name === (as ?? one.name));
      const found =
        namespace && (await probe({ client, namespace, signal: this.#env.signal }, this.#writerId));
      if (typeof found === 'object') return { cluster, earlier: found };
      if (found === 'occupied') occupied.push(one.name);
      if (found === undefined) missing.add(one.name);
    }
    const [name] = occupied;
    if (name !== undefined)
      throw new KvError(
        'KV_RESTORE_REFUSED',
        `namespace ${as ?? name} already holds keys, and a restore never overwrites data: use an empty cluster, or another name with -n ${name} --as NAME`,
      );
    if (cluster.namespaces.length + missing.size > LIMITS.namespaces)
      throw new KvError(
        'KV_USAGE',
        `the restore would exceed the limit of ${LIMITS.namespaces} namespaces: choose fewer with -n`,
      );
    return { cluster, earlier: undefined };
  }

  async #restore(
    jobs: readonly Job[],
    cluster: TargetCluster,
    earlier: Version | undefined,
  ): Promise<readonly RestoredNamespace[]> {
    const mark = { backup: this.#order.source.id, namespaces: jobs.map(({ plan }) => plan.name) };
    const stamp = await this.#writer.mark({
      step: earlier === undefined ? 'begin' : 'resume',
      ...mark,
    });
    this.#checkClocks(stamp.ms);
    const version = earlier ?? { ...stamp, ...this.#writerId };
    this.#hasBegun = true;
    const targets: Target[] = [];
    for (const { plan } of jobs) targets.push(await this.#prepare(plan, cluster));

    const skips: number[] = [];
    const onFound = this.#counter('resuming', this.#totalKeys);
    for (const [at, { snapshot }] of earlier === undefined ? [] : jobs.entries()) {
      const { reached } = await compareKeys(targets[at]!, { snapshot, version, onKey: onFound });
      // The last keys of the earlier run may lack replicas or siblings.
      skips.push(Math.max(0, reached - this.#writer.windowKeys));
      this.#skippedKeys += skips[at]!;
    }

    const { clusterId } = cluster.described;
    const onKeys = (count: number): void => {
      this.#writtenKeys += count;
      this.#order.onProgress('writing', this.#writtenKeys, this.#totalKeys - this.#skippedKeys);
    };
    for (const [at, { snapshot }] of jobs.entries()) {
      const [namespaceId, skip] = [targets[at]!.namespace.id, skips[at] ?? 0];
      await this.#writer.write({
        clusterId,
        namespaceId,
        version,
        keys: snapshot.read(),
        skip,
        onKeys,
      });
    }

    const rows: RestoredNamespace[] = [];
    const onKey = this.#counter('verifying', this.#totalKeys);
    for (const [at, job] of jobs.entries()) {
      const { verified, changed, missing } = await compareKeys(targets[at]!, {
        snapshot: job.snapshot,
        version,
        onKey,
      });
      if (missing !== undefined)
        throw new KvError(
          'KV_STORE_FAILED',
          `key ${quoteBytes(missing)} was written to ${job.plan.name}, but the cluster no longer has it`,
          { hints: ['kv status'] },
        );
      rows.push({ ...rowOf(job), verified, changed });
    }
    await this.#writer.mark({ step: 'finish', ...mark });
    return rows;
  }

  /** Versions must not go back in time. With an older node, this machine's clock decides expiry. */
  #checkClocks(clusterMs: number): void {
    const clocks = [
      ['this machine', this.#env.clock.wallMs()],
      ['the backup', this.#order.source.atMs],
    ] as const;
    for (const [name, ms] of clocks)
      if (ms - clusterMs > CLOCK_SLACK_MS)
        throw new KvError(
          'KV_CLOCK_SKEW',
          `the cluster's clock is ${formatDuration(ms - clusterMs)} behind ${name}: correct the clocks; nothing was written`,
        );
  }

  async #prepare(
    { name, change }: TargetPlan,
    { described, namespaces }: TargetCluster,
  ): Promise<Target> {
    const client = this.#client;
    const changed =
      change &&
      (await client.askNode(describedEndpoint(described), (node, ms) =>
        node.changeNamespace(change, ms),
      ));
    return {
      client,
      namespace: changed?.namespace ?? namespaceNamed(namespaces, name),
      signal: this.#env.signal,
    };
  }

  #counter(step: RestoreStep, total: number): () => void {
    let done = 0;
    return () => this.#order.onProgress(step, ++done, total);
  }
}

function rowOf({ snapshot, plan }: Job): RestoredNamespace {
  const {
    namespace: { name, mode },
    keys,
    sizeBytes,
    expired,
    unreadable,
  } = snapshot;
  const created = plan.existing === undefined;
  return {
    name,
    target: plan.name,
    mode,
    created,
    keys,
    sizeBytes,
    expired,
    unreadable,
    verified: 0,
    changed: 0,
  };
}

/** Returns warnings about corrupt values. @throws KvError if keys are lost and that is not accepted */
function damageOf(
  { namespaces, corrupt }: Snapshot,
  { acceptsLoss }: RestoreOrder,
): readonly string[] {
  const warnings = corrupt.map(
    ({ node, values }) =>
      `skipped ${countOf(values, 'corrupt value')} in the data of ${node}; check the backup's disk`,
  );
  for (const { namespace, unreadable, unreadableKeys } of namespaces) {
    if (unreadable === 0) continue;
    const problem = `too few copies are intact for ${countOf(unreadable, 'key')} of ${namespace.name}`;
    const keys = unreadableKeys.map(quoteBytes);
    if (!acceptsLoss)
      throw new KvError(
        'KV_BACKUP_DAMAGED',
        `${problem}, such as ${keys[0]!}: choose another backup, or restore the other keys with --accept-loss`,
      );
    warnings.push(
      `${problem}; left out: ${keys.join(' ')}${unreadable > keys.length ? ' and more' : ''}`,
    );
  }
  return warnings;
}
