import type { KvClient } from '../../client/client.js';
import type { RestoreChange } from '../../core/backup/restore-calls.js';
import {
  hasWriter,
  restoreCancelled,
  unfinishedRestore,
  versionOfRestore,
} from '../../core/backup/restore-state.js';
import type {
  KeyCounts,
  NamespaceSnapshot,
  OnProgress,
  RestoreSource,
  Snapshot,
} from '../../core/backup/snapshot.js';
import { badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { formatVersion, type Version } from '../../core/version/version.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { type NamespaceChange } from '../../core/views/namespace-views.js';
import { pause } from '../../env/pause.js';
import { formatDuration } from '../../stdx/duration.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { describedEndpoint } from '../member-endpoint.js';
import type { Warning } from '../output/envelope.js';
import { RestoreReporter } from './restore-reporter.js';
import { callRestore, RestoreWriter, type BatchLimits, type RestoreEnv } from './restore-writer.js';
import { probe, writerOf, type Writer } from './restored-keys.js';
import {
  planTarget,
  type TargetChoice,
  type TargetCluster,
  type TargetPlan,
} from './target-namespaces.js';
import {
  ownBytes,
  ownKeys,
  writeShare,
  type CheckedCounts,
  type WritePlan,
} from './write-share.js';

/** The worker's other processes. They report a failure through the signal of the run. */
export interface OtherJobs {
  start(target: readonly string[], nowMs: number): void;
  write(plan: WritePlan): void;
}

export interface RestoreOptions extends TargetChoice {
  readonly source: RestoreSource;
  readonly dryRun: boolean;
  /** Leaves out unreadable keys instead of refusing the backup. */
  readonly acceptsLoss: boolean;
  readonly onProgress: OnProgress;
  /** Called now and then with the workers that this one waits for. */
  readonly onWaiting: (workers: readonly number[], folder: string) => void;
  /** Gets the warnings that cannot wait for the report. */
  readonly onWarning?: ((warning: Warning) => void) | undefined;
  readonly jobs?: OtherJobs | undefined;
  readonly batchLimits?: BatchLimits | undefined;
}

/** This worker's share of one namespace. After a restore, `keys` is `verified` plus `changed`. */
export interface RestoredNamespace extends KeyCounts, CheckedCounts {
  readonly name: string;
  readonly target: string;
  readonly mode: string;
  readonly created: boolean;
}

export interface RestoreReport {
  readonly cluster: string;
  /** Undefined if the workers had completed the restore before this run. */
  readonly files: Snapshot['files'] | undefined;
  readonly resumed: boolean;
  /** An earlier run had completed the restore, so this one restored nothing. */
  readonly alreadyComplete: boolean;
  /** The keys that this run sent. */
  readonly written: number;
  /** The workers whose shares were not done when this one ended. */
  readonly missing: readonly number[];
  readonly namespaces: readonly RestoredNamespace[];
  readonly warnings: readonly Warning[];
}

/**
 * What the cluster holds of this restore. `version` is that of an earlier run, or of another worker.
 * `record` names the namespaces that record it. An `unrecorded` restore has left only its keys.
 */
type RestoreState =
  | { readonly kind: 'new' }
  | { readonly kind: 'unrecorded'; readonly version: Version }
  | { readonly kind: 'running'; readonly version: Version; readonly record: RestoreChange }
  | {
      readonly kind: 'complete';
      readonly version: Version;
      readonly record?: RestoreChange | undefined;
    };

interface Inspection {
  readonly cluster: TargetCluster;
  readonly state: RestoreState;
  /** The restore is complete, and too old to be written again. */
  readonly isFinal?: boolean;
}

type WrittenCounts = Pick<RestoreReport, 'written' | 'missing'> & {
  checked: readonly CheckedCounts[];
};

export const START_AFRESH =
  'to start afresh, choose a new name with -n NAME --as NEW, or drop its namespaces, which loses all writes since the backup';

/** The tolerated difference between the clocks of this machine, the cluster and the backup. */
const CLOCK_SLACK_MS = 60_000;

/**
 * One run of `kv restore`, as one of its workers. It checks the target and the whole backup, writes
 * its share of the keys, and finds each of them again with a scan. All keys get the version at which
 * the first run began, so a repeated run neither duplicates a value nor replaces a later write or
 * delete.
 */
export class RestoreRun {
  readonly #env: RestoreEnv;
  readonly #options: RestoreOptions;
  readonly #writer: RestoreWriter;
  readonly #reporter: RestoreReporter;
  readonly #writerId: Writer;
  #folder: string | undefined;
  /** Set once the cluster may have changed. */
  #keys: { done: number; readonly total: number } | undefined;

  constructor(env: RestoreEnv, options: RestoreOptions) {
    const { id, atMs, namespaces, selection, share } = options.source;
    this.#reporter = new RestoreReporter(env);
    const signal = AbortSignal.any([env.signal, this.#reporter.signal]);
    const onProgress: OnProgress = (step, done, total) => {
      signal.throwIfAborted();
      this.#reporter.update(step, done, total);
      options.onProgress(step, done, total);
    };
    this.#env = { ...env, signal };
    this.#options = { ...options, onProgress };
    this.#writer = new RestoreWriter(this.#env, share, options.batchLimits);
    this.#writerId = writerOf(
      [id, atMs, ...namespaces.map((one) => one.id)].concat(selection ?? []),
    );
  }

  /** Describes what a run that ended early has left behind. */
  get leftBehind(): string {
    if (this.#folder === undefined) return 'nothing was written';
    const again = `to resume, run it again with --backup ${this.#options.source.id}`;
    if (this.#keys === undefined) return `nothing was written; ${again}, or delete ${this.#folder}`;
    const { done, total } = this.#keys;
    return `the restore stopped after ${done} of ${countOf(total, 'key')}; ${again}`;
  }

  /** @throws KvError */
  async run(): Promise<RestoreReport> {
    try {
      return await this.#run();
    } catch (thrown) {
      const { signal } = this.#env;
      const cause: unknown = signal.aborted ? signal.reason : thrown;
      if (!(cause instanceof KvError) || !this.#keys || cause.code === 'KV_RESTORE_REFUSED')
        throw cause;
      const { code, message, replicas, hints } = cause;
      throw new KvError(code, `${message}; ${this.leftBehind}`, {
        outcome: 'unknown',
        replicas,
        hints,
        cause,
      });
    } finally {
      this.#reporter.stop();
    }
  }

  async #run(): Promise<RestoreReport> {
    const { source, dryRun, as } = this.#options;
    // Reading can take hours, so check the target before and after.
    const before = await this.#inspect(this.#env.clients[0]!);
    const { cluster, clusterId, atMs = this.#env.clock.wallMs() } = before.cluster.described;
    const resumed = before.state.kind !== 'new';
    const target = [`cluster ${clusterId}`, as === undefined ? 'no --as' : `--as ${as}`];
    const folder = (this.#folder = await source.prepare(target));
    await this.#hold(before.cluster, 0);
    // The other workers have ended, so they would not read their parts again.
    if (before.state.kind === 'complete' && (source.share.workers > 1 || before.isFinal === true)) {
      source.complete();
      const nothing = { files: undefined, written: 0, missing: [], namespaces: [], warnings: [] };
      return { cluster, resumed, alreadyComplete: true, ...nothing };
    }
    if (before.state.kind === 'running' && !dryRun) this.#reporter.start(before.state.record);
    this.#options.jobs?.start(target, atMs);
    const snapshot = await this.#read(atMs, folder);
    refuseNoKeys(snapshot, source);
    const damage = damageOf(snapshot, this.#options);
    const after = await this.#writer.retrying((client) => this.#inspect(client));
    // Beginning now would revive a restore that was cancelled while this run was reading.
    if (wasCancelled(before.state, after.state, source.share.workers) && !dryRun)
      throw restoreCancelled();
    const plans = snapshot.namespaces.map((one) =>
      planTarget(one.namespace, after.cluster, this.#options),
    );
    const isComplete = hasCompleted(after.state, plans);
    const { checked, ...written } = dryRun
      ? { written: 0, missing: [], checked: [] }
      : await this.#restore(snapshot, plans, { ...after, resumed, isComplete });
    const coded = (code: string) => (message: string) => ({ code, message });
    return {
      cluster,
      files: snapshot.files,
      resumed,
      alreadyComplete: isComplete && written.written === 0,
      ...written,
      namespaces: snapshot.namespaces.map((one, at) => ({
        ...rowOf(one, plans[at]!, before.cluster),
        ...checked[at],
      })),
      warnings: [
        ...source.warnings.map(coded('KV_RESTORE_PARTIAL')),
        ...damage.map(coded('KV_BACKUP_DAMAGED')),
        ...plans.flatMap((plan) => plan.warnings).map(coded('KV_RESTORE_SETTINGS')),
      ],
    };
  }

  #hold({ described: { cluster, clusterId } }: TargetCluster, epoch: number): Promise<void> {
    const { source, as, onWarning } = this.#options;
    const onFailure = (message: string): void =>
      onWarning?.({ code: 'KV_BACKUP_NOT_HELD', message });
    return source.hold({ cluster, clusterId, as, epoch, onFailure });
  }

  #read(nowMs: number, folder: string): Promise<Snapshot> {
    const { clock, signal } = this.#env;
    const { source, onProgress, onWaiting } = this.#options;
    const wait = async (delayMs: number, workers: readonly number[]): Promise<void> => {
      if (workers.length > 0) onWaiting(workers, folder);
      await pause(clock, delayMs, signal);
      signal.throwIfAborted();
    };
    return source.read({ nowMs, onProgress, wait });
  }

  /** @throws KvError if the targets hold other data, or the cluster would refuse the restore */
  async #inspect(client: KvClient): Promise<Inspection> {
    const { source, as } = this.#options;
    const described = await client.describe();
    const { namespaces, epoch, graceMs = 0 } = await client.namespaces();
    const cluster = { described, namespaces };
    for (const one of source.namespaces)
      if (!source.namespaces.some((other) => other !== one && other.name === one.name))
        planTarget(one, cluster, this.#options);
    const names = new Set(source.namespaces.map(({ name }) => as ?? name));
    const targets = namespaces.filter(({ name }) => names.has(name));
    const check = (version: Version): Promise<unknown> =>
      this.#check(client, { epoch, ...this.#changeOf('check', targets, version) });
    await check({ ms: described.atMs ?? this.#env.clock.wallMs(), logical: 0, ...this.#writerId });
    const begun = (version: Version, isComplete: boolean): Inspection => {
      const ours = targets.filter(({ restore }) => restore?.version === formatVersion(version));
      const record = ours[0] && { epoch, ...this.#changeOf('check', ours, version) };
      if (isComplete) return { cluster, state: { kind: 'complete', version, record } };
      if (record === undefined) return { cluster, state: { kind: 'unrecorded', version } };
      return { cluster, state: { kind: 'running', version, record } };
    };
    const running = targets.flatMap((one) => unfinishedRestore(one) ?? [])[0];
    if (running !== undefined) return begun(versionOfRestore(running), false);
    let occupied: string | undefined;
    for (const namespace of targets) {
      const found = await probe({ client, namespace, signal: this.#env.signal }, this.#writerId);
      if (found === 'occupied') occupied ??= namespace.name;
      if (typeof found !== 'object') continue;
      const ours = targets.filter(({ restore }) => restore && hasWriter(restore, this.#writerId));
      const isComplete = ours.length === names.size;
      const rest = [...names].filter((name) => ours.every((one) => one.name !== name));
      if (!isComplete)
        await check(found).catch((error: unknown) => {
          throw ours.length > 0 ? refusalOfRest(error, rest) : error;
        });
      const ageMs = (described.atMs ?? Infinity) - found.ms;
      const isFinal =
        isComplete &&
        source.share.workers === 1 &&
        (await check(found).then(
          () => false,
          (error: unknown) => endsRepeat(error, ageMs < graceMs),
        ));
      return { isFinal, ...begun(found, isComplete) };
    }
    if (occupied !== undefined) throw refusalOfOccupied(occupied, this.#options);
    if (namespaces.length + names.size - targets.length > LIMITS.namespaces)
      throw badUsage(
        `the restore would exceed the limit of ${LIMITS.namespaces} namespaces: choose fewer with -n`,
      );
    return { cluster, state: { kind: 'new' } };
  }

  async #check(client: KvClient, change: RestoreChange): Promise<void> {
    try {
      await callRestore(client, (calls, ms) => calls.change(change, ms));
    } catch (error) {
      // A dry run only reads, so it does without the admin role.
      const isForbidden = error instanceof KvError && error.code === 'KV_FORBIDDEN';
      if (!isForbidden || !this.#options.dryRun) throw error;
    }
  }

  #changeOf(
    step: string,
    targets: readonly NamespaceView[],
    version: Version,
  ): Omit<RestoreChange, 'epoch'> {
    const { id: backup, share } = this.#options.source;
    const { worker, workers } = share;
    const namespaceIds = targets.map(({ id }) => id);
    return { step, namespaceIds, backup, version: formatVersion(version), workers, worker };
  }

  async #restore(
    snapshot: Snapshot,
    plans: readonly TargetPlan[],
    {
      cluster,
      state,
      resumed,
      isComplete,
    }: Inspection & Readonly<Record<'resumed' | 'isComplete', boolean>>,
  ): Promise<WrittenCounts> {
    const { source, jobs } = this.#options;
    const writer = this.#writer;
    const mark = { backup: source.id, namespaces: plans.map(({ name }) => name) };
    const step = resumed ? 'resume' : 'begin';
    const stamp = await writer.call((calls, ms) => calls.mark({ step, ...mark }, ms));
    this.#checkClocks(stamp.ms);
    const keys = (this.#keys = { done: 0, total: ownKeys(snapshot) });
    const targets: NamespaceView[] = [];
    for (const plan of plans) targets.push(await this.#prepare(plan, cluster));

    const fresh = { ...stamp, ...this.#writerId };
    const begin = {
      epoch: 0,
      ...this.#changeOf('begin', targets, state.kind === 'new' ? fresh : state.version),
    };
    const begun = await writer.call((calls, ms) => calls.change(begin, ms));
    const { epoch } = begun;
    await this.#hold(cluster, epoch);
    const version = versionOfRestore(begun);
    this.#reporter.sizeBytes = ownBytes(snapshot);
    this.#reporter.update('writing', 0, 0);
    if (targets.length > 0)
      this.#reporter.start({ epoch, ...this.#changeOf('check', targets, version) });
    const { clusterId } = cluster.described;
    const runId = formatVersion(fresh);
    const plan = { clusterId, targets, version, epoch, isResumed: resumed, isComplete, runId };
    jobs?.write(plan);
    const onProgress: OnProgress = (now, done, total) => {
      keys.done = now === 'verifying' ? total : done;
      this.#options.onProgress(now, done, total);
    };
    const written = await writeShare({
      writer,
      snapshot,
      onProgress,
      share: source.share,
      ...plan,
    });

    this.#reporter.stop();
    const finish = { epoch, ...this.#changeOf('finish', targets, version) };
    const { missing } = await writer.call((calls, ms) => calls.change(finish, ms));
    if (missing.length === 0) {
      await writer.call((calls, ms) => calls.mark({ step: 'finish', ...mark }, ms));
      source.complete();
    }
    return { missing, ...written };
  }

  /** Versions must not go back in time. */
  #checkClocks(clusterMs: number): void {
    const clocks = [
      ['this machine', this.#env.clock.wallMs()],
      ['the backup', this.#options.source.atMs],
    ] as const;
    for (const [name, ms] of clocks)
      if (ms - clusterMs > CLOCK_SLACK_MS)
        throw new KvError(
          'KV_CLOCK_SKEW',
          `the cluster's clock is ${formatDuration(ms - clusterMs)} behind ${name}: correct the clocks; nothing was written`,
        );
  }

  async #prepare({ name, change }: TargetPlan, cluster: TargetCluster): Promise<NamespaceView> {
    if (change === undefined) return namespaceNamed(cluster.namespaces, name);
    return await this.#writer.retrying(async (client) => {
      const node = describedEndpoint(await client.describe());
      const send = (sent: NamespaceChange) =>
        client.askNode(node, (one, ms) => one.changeNamespace(sent, ms));
      // Only a grace period can conflict with the cluster's settings, and the data matters more.
      const withoutGrace = (error: unknown) => {
        if (!(error instanceof KvError) || error.code !== 'KV_SETTING_REFUSED') throw error;
        const message = `${name} gets the cluster's tombstone-grace instead of its own: ${error.message}`;
        this.#options.onWarning?.({ code: 'KV_RESTORE_SETTINGS', message });
        if (change.action !== 'create')
          return send({ ...change, action: 'alter', graceMs: undefined });
        return send({ ...change, namespace: { ...change.namespace, graceMs: undefined } });
      };
      try {
        return (await send(change).catch(withoutGrace)).namespace;
      } catch (error) {
        if (!(error instanceof KvError) || error.code !== 'KV_NAMESPACE_EXISTS') throw error;
      }
      // Another worker or an earlier attempt has created it.
      const { namespaces } = await client.askNode(node, (one, ms) => one.namespaces(ms));
      const found = namespaceNamed(namespaces, name);
      if (change.action === 'create' && change.namespace.mode === found.mode) return found;
      throw new KvError('KV_RESTORE_REFUSED', `${name} has just been created in another mode`);
    });
  }
}

function refusalOfOccupied(target: string, { source, as }: RestoreOptions): KvError {
  const rename = `-n ${as === undefined ? target : source.namespaces[0]?.name} --as NAME`;
  const problem = `namespace ${target} already holds keys, and a restore never overwrites data`;
  if (source.selection === undefined || as !== undefined)
    return new KvError(
      'KV_RESTORE_REFUSED',
      `${problem}: use an empty cluster, or another name with ${rename}`,
    );
  return new KvError(
    'KV_RESTORE_REFUSED',
    `${problem}: restore these keys with ${rename}, check them, and copy them back with an export and an import`,
    { hints: ['kv help export', 'kv help import'] },
  );
}

/**
 * A prefix or tag without a key is most likely a typing mistake. The rest of the selection could then
 * hold only one side of a transfer. @throws KvError KV_USAGE
 */
function refuseNoKeys(
  { namespaces, unmatched }: Snapshot,
  { id, atMs, selection }: RestoreSource,
): void {
  if (selection === undefined) return;
  const time = new Date(atMs).toISOString();
  if (namespaces.every(({ whole }) => whole.keys + whole.unreadable === 0))
    throw badUsage(
      `backup ${id} has no unexpired key with that --prefix or --tag at ${time}: check them, -n and --at`,
    );
  if (unmatched.length > 0)
    throw badUsage(
      `backup ${id} has no key with ${namesText(unmatched, { separator: ' or ' })} at ${time}: correct that, or leave it out`,
    );
}

function recordOf(state: RestoreState): RestoreChange | undefined {
  return state.kind === 'running' || state.kind === 'complete' ? state.record : undefined;
}

/** Whether a restore that had begun, or that another worker began meanwhile, has lost its record. */
function wasCancelled(before: RestoreState, after: RestoreState, workers: number): boolean {
  const hasOtherBegun = workers > 1 && before.kind === 'new' && after.kind !== 'new';
  return (before.kind === 'running' || hasOtherBegun) && recordOf(after) === undefined;
}

/** With --at, only the snapshot's plans show which namespaces the restore has. */
function hasCompleted(state: RestoreState, plans: readonly TargetPlan[]): boolean {
  const record = recordOf(state);
  return (
    record !== undefined &&
    plans.every(
      ({ existing }) =>
        existing?.restore?.version === record.version && !unfinishedRestore(existing),
    )
  );
}

/**
 * Handles a node's refusal to write a complete restore again. Within the grace period, that is due to
 * the early purge, and the repeat succeeds without a write.
 */
function endsRepeat(cause: unknown, isWithinGrace: boolean): true {
  if (!(cause instanceof KvError) || cause.code !== 'KV_RESTORE_REFUSED') throw cause;
  if (isWithinGrace) return true;
  const message = `the restore is already complete, and repeating it could undo later deletes: ${START_AFRESH}`;
  throw new KvError(cause.code, message, { cause });
}

/** Adds the way out to a refusal to repeat a restore that some of its namespaces have lost. */
function refusalOfRest(cause: unknown, rest: readonly string[]): unknown {
  if (!(cause instanceof KvError) || cause.code !== 'KV_RESTORE_REFUSED') return cause;
  const flags = rest.map((name) => `-n ${name}`).join(' ');
  const message = `some namespaces are already restored, and repeating that could undo later deletes: restore the rest with ${flags}`;
  return new KvError(cause.code, message, { cause });
}

function rowOf(
  { namespace: { name, mode }, own }: NamespaceSnapshot,
  { name: target }: TargetPlan,
  before: TargetCluster,
): RestoredNamespace {
  const { keys, sizeBytes, expired, unreadable } = own;
  const created = before.namespaces.every((one) => one.name !== target);
  const counts = { keys, sizeBytes, expired, unreadable, verified: 0, changed: 0 };
  return { name, target, mode, created, ...counts };
}

/** Returns warnings about corrupt values. @throws KvError if keys are lost and that is not accepted */
function damageOf(
  { namespaces, corrupt }: Snapshot,
  { acceptsLoss }: RestoreOptions,
): readonly string[] {
  const warnings = corrupt.map(
    ({ node, values }) =>
      `skipped ${countOf(values, 'corrupt value')} in the data of ${node}; check the backup's disk, and verify the backup so that new backups replace the files`,
  );
  for (const { namespace, whole, unreadableKeys } of namespaces) {
    const { unreadable } = whole;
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
