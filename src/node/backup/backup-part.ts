import { isBucket, type BackupSpec } from '../../core/backup/backup-spec.js';
import {
  decodeManifest,
  withoutNodes,
  type AbsentNode,
  type BackupSummary,
  type Manifest,
} from '../../core/backup/manifest.js';
import { badUsage, KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { MetadataLog } from '../../core/metadata/metadata-log.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { PACE } from '../../core/pace-limits.js';
import type { BackupFiles, Retention, Transfer } from '../../env/backup-files.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import type { LogUpkeep, PendingSeal, SealedLog, SegmentHold } from '../../env/storage.js';
import { Pacer, type PacerEnv } from '../../pacing/pacer.js';
import { asError } from '../../stdx/as-error.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { Cut, CutBarrier } from '../serial/cut-barrier.js';
import type { ContextParts, MetadataService } from '../services.js';
import type { HistoryKeeper } from './history-keeper.js';
import { ownBackups } from './own-backups.js';
import {
  isLoss,
  NOTHING_YET,
  type DriverTerm,
  type PartReply,
  type PartState,
} from './part-messages.js';
import type { PartRecord, PartRecordFile } from './part-record.js';
import { copySegments, linkSegments, type Destination } from './store-segments.js';

/**
 * After an error, a part retries for `share` of the time since its seal, up to `maxMs`. A long copy
 * thus outlasts the outage of a mount, while a new one fails at once. After a restart it retries
 * for at least `afterRestartMs`, because a mount may come up later than its node.
 */
const RETRY = { share: 0.1, maxMs: 300_000, afterRestartMs: 120_000, everyMs: 5000 };

/** What a part needs to seal the log, with everything up to the backup's cut. */
export interface CutEnv extends Pick<LogUpkeep, 'seal' | 'beginSeal'> {
  /** Reads the hybrid clock. */
  readonly clockMs: () => number;
  readonly barrier: (cut: Cut) => CutBarrier;
}

export interface PartEnv extends ContextParts<'ownId' | 'log'>, PacerEnv, CutEnv {
  readonly name: string;
  readonly audit?: NodeEnv['audit'];
  readonly files: BackupFiles;
  readonly records: PartRecordFile;
  readonly history: Pick<HistoryKeeper, 'describe' | 'saved'>;
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly metadataLog: () => MetadataLog;
  readonly onLogDamage: (segment: number) => void;
}

interface PartSpec {
  readonly id: string;
  readonly spec: BackupSpec;
  readonly driverTerm: DriverTerm;
}

/**
 * This node's part of one backup. Its steps run one at a time, and none runs after a failure.
 *
 * A part never seals again once it stores. Its record, its manifest and its hold outlast a restart,
 * so it goes on with the same segments, and the backup keeps its point in time.
 */
export class BackupPart {
  readonly id: string;
  readonly spec: BackupSpec;
  readonly #env: PartEnv;
  readonly #destinations: readonly Destination[];
  readonly #stopped = new AbortController();
  #driverTerm: DriverTerm;
  #progress = { ...NOTHING_YET };
  /** The progress before the first copy, which distinguishes this backup's copies from older ones. */
  #beforeCopies: PartReply | undefined;
  #stage: PartState['stage'] = 'prepared';
  #ticks = 0;
  #steps: Promise<void> = Promise.resolve();
  #queued = 0;
  #failure: Error | undefined;
  #hold: SegmentHold | undefined;
  #pending: PendingSeal | undefined;
  #clockMs: number | undefined;
  #barrier: CutBarrier | undefined;
  #round = 0;
  #sealed:
    | (Pick<SealedLog, 'segments'> & { readonly metadata?: ClusterMetadata | undefined })
    | undefined;
  #manifest: Manifest | undefined;
  /** The nodes that the committed manifest leaves out. Undefined until the commit. */
  #absent: readonly AbsentNode[] | undefined;
  /** Resolves when the node's previous part has stopped cleaning up the same folders. */
  #previous: Promise<void> | undefined;
  #retriesAtLeastMs = 0;

  constructor(env: PartEnv, { id, spec, driverTerm }: PartSpec) {
    const { ownId: nodeId, name } = env;
    const { dir, to, bytesPerSecond, s3Endpoint, keyId } = spec;
    this.id = id;
    this.spec = spec;
    this.#env = env;
    this.#driverTerm = driverTerm;
    const pacer = new Pacer(env, { bytesPerSecond, ...PACE.backup });
    this.#destinations = (to === undefined ? [dir] : [dir, to]).map((path, at) => ({
      place: { dir: path, nodeId, name, s3Endpoint, keyId },
      transfer: this.#createTransfer(at === 0, pacer),
    }));
  }

  /** Whether the part was committed, aborted or suspended. */
  get isOver(): boolean {
    return this.#stage === 'committed' || this.#stopped.signal.aborted;
  }

  get stage(): PartState['stage'] {
    return this.#stage;
  }

  get driverTerm(): DriverTerm {
    return this.#driverTerm;
  }

  get summary(): BackupSummary | undefined {
    return this.#manifest?.summary;
  }

  /** @throws the error of an earlier step */
  reply(isDriven: boolean): PartReply {
    if (this.#failure !== undefined) throw this.#failure;
    const state = {
      stage: this.#stage,
      lead: this.#driverTerm,
      isLed: isDriven,
      isWorking: this.#queued > 0,
      ticks: this.#ticks,
      epoch: this.#sealed?.metadata?.epoch ?? 0,
      absent: this.#absent ?? [],
      clockMs: this.#clockMs,
      barrier: this.#barrier?.state(),
    };
    return { ...this.#progress, state };
  }

  /** Resolves when the steps so far have ended. */
  idle(): Promise<void> {
    return this.#steps;
  }

  /** Follows another driver. */
  async follow(driverTerm: DriverTerm): Promise<void> {
    this.#driverTerm = driverTerm;
    if (this.#stage !== 'prepared') await this.#save();
  }

  prepare(previous: BackupPart | undefined, isCut: boolean): Promise<void> {
    this.#previous = previous?.idle();
    if (isCut) this.#pending = this.#env.beginSeal();
    this.#clockMs = this.#env.clockMs();
    return this.#queueStep(async () => {
      for (const { place, transfer } of this.#destinations)
        await this.#env.files.prepare(place, transfer);
    });
  }

  /** Resolves when this node has nothing unfinished from before the cut. */
  cut(cut: Cut): Promise<void> {
    if (this.#queued > 0 || this.#stage !== 'prepared') return this.#steps;
    return this.#queueStep(() =>
      (this.#barrier ??= this.#env.barrier(cut)).pass(this.#stopped.signal),
    );
  }

  seal(placementEpoch: number, round = 1): Promise<void> {
    const { seal, clock } = this.#env;
    return this.#queueStep(async () => {
      if (round <= this.#round || this.#stage !== 'prepared') return;
      this.#round = round;
      await this.#hold?.release();
      const sealed = (this.#hold = await seal(this.#pending));
      const { segments } = sealed;
      if (this.#pending?.isWhole === false)
        this.#progress.unfit =
          'could not keep the values that changed as the backup began, because its disk is full or damaged';
      const metadata = this.#env.metadata.current()?.metadata;
      this.#sealed = { segments, metadata };
      // Under a later placement, the node may have cleared ranges that the manifest assigns to it.
      if ((metadata?.placementEpoch ?? 0) > placementEpoch)
        throw new KvError('KV_EPOCH_CHANGED', 'the ring changed as the backup began; try again');
      this.#progress.sealedAtMs = clock.wallMs();
      this.#progress.history = this.#env.history.describe(sealed);
      this.#progress.segments = segments.length;
      this.#progress.bytes = segments.reduce((sum, { bytes }) => sum + bytes, 0);
    });
  }

  /** Begins to store the part, unless it already has. */
  store(outline: string): void {
    if (this.#stage !== 'prepared') return;
    this.#stage = 'loading';
    void this.#queueStep(async () => {
      await this.#endCut();
      const manifest = this.#manifestOf(outline);
      await this.#previous;
      for (const { place, transfer } of this.#destinations)
        await this.#env.files.store(place, manifest, transfer);
      await this.#hold?.persist();
      this.#manifest = manifest;
      await this.#save();
      this.#stage = 'storing';
      await this.#storeSegments(manifest);
    });
  }

  /** Continues after a restart. */
  resume({ progress, isCounted, absent }: PartRecord, hold: SegmentHold | undefined): void {
    this.#progress = { ...progress };
    if (isCounted) this.#beforeCopies = progress;
    this.#absent = absent;
    this.#hold = hold;
    this.#retriesAtLeastMs = RETRY.afterRestartMs;
    this.#stage = absent === undefined ? 'loading' : 'committed';
    void this.#queueStep(async () => {
      if (progress.isStored) await hold?.release();
      if (absent !== undefined) return;
      const manifest = await this.#load().catch((cause: unknown) => {
        throw new KvError('KV_UNAVAILABLE', asError(cause).message, { cause });
      });
      this.#stage = 'storing';
      if (!progress.isStored) await this.#storeSegments(manifest);
    });
  }

  commit(absent: readonly AbsentNode[]): Promise<void> {
    return this.#queueStep(async () => {
      if (!this.#progress.isStored) throw badUsage('the backup is not stored');
      const known = new Set(this.#absent?.map(({ nodeId }) => nodeId));
      if (this.#absent !== undefined && absent.every(({ nodeId }) => known.has(nodeId))) return;
      const stored = await this.#load();
      const manifest = { ...stored, summary: withoutNodes(stored.summary, absent) };
      for (const { place } of this.#destinations)
        await this.#retry(() => this.#env.files.commit(place, manifest));
      this.#absent = manifest.summary.absent;
      await this.#save();
      this.#stage = 'committed';
      // A finished part stays in memory until the next backup.
      this.#manifest = undefined;
    });
  }

  prune(retention: Retention, keptFromMs: readonly number[] = []): Promise<void> {
    const { files, audit, metadata, history } = this.#env;
    return this.#queueStep(async () => {
      if (this.#absent === undefined) throw badUsage('the backup is not finished');
      // Only now is the backup on record, so that nobody can abort it any more.
      if (this.#progress.history !== undefined) await history.saved(this.#progress.history);
      const members = metadata.current()?.metadata.members ?? [];
      const departed = members.filter(({ state }) => state === 'removed');
      const found: number[] = [];
      for (const [at, { place }] of this.#destinations.entries()) {
        const scope = {
          namespaces: this.spec.namespaces,
          // All nodes see the same bucket, and would each delete every object.
          departed: isBucket(place.dir) && this.#driverTerm.driver !== place.nodeId ? [] : departed,
          keptFromMs: keptFromMs[at] ?? 0,
          metadata: metadata.current()?.metadata,
          isOwn: ownBackups(this.#env.metadataLog()),
        };
        const pruned = await files.prune(place, retention, scope);
        found.push(pruned.keptFromMs);
        for (const id of pruned.ids)
          audit?.record({
            action: 'backup.delete',
            target: `${id} in ${place.dir}`,
            outcome: 'ok',
          });
      }
      this.#progress.keptFromMs = found;
    });
  }

  /** Stops the running step because the node stops. What the part has stored and holds stays. */
  suspend(): Promise<void> {
    const stopping = new KvError('KV_NOT_READY', 'the node is stopping');
    this.#failure = stopping;
    this.#stopped.abort(stopping);
    return this.#steps;
  }

  /** Stops the running step and gives up the part. Its copies stay for the next backup. */
  abort(why: string): Promise<void> {
    if (this.#stopped.signal.aborted) return this.#steps;
    const { files, records } = this.#env;
    const hasFiles = this.#stage !== 'prepared';
    this.#failure = new KvError('KV_UNAVAILABLE', why);
    this.#stopped.abort(this.#failure);
    // Clear the record and release the hold without waiting for the running step. If that step
    // hangs on a dead mount, the held segments would fill the data disk.
    const cleared = hasFiles ? records.write(undefined) : undefined;
    const begun = Promise.all([this.#warnIfFailed(cleared), this.#release()]);
    this.#steps = this.#steps.then(async () => {
      await begun;
      await this.#release();
      if (!hasFiles) return;
      for (const { place, transfer } of this.#destinations)
        await this.#warnIfFailed(files.discard(place, this.id, transfer));
    });
    return this.#steps;
  }

  #manifestOf(outline: string): Manifest {
    const { summary } = decodeManifest(utf8Encode(outline), 'the outline of the backup');
    if (this.#sealed === undefined || summary.id !== this.id)
      throw badUsage('the log was not sealed for this backup');
    this.#checkNamespaces(summary);
    const { segments, metadata: own } = this.#sealed;
    const { members } = own?.epoch === summary.metadata.epoch ? own : summary.metadata;
    // Compression may have begun after the driver's snapshot. The part must state its format.
    const minFormat = Math.max(summary.metadata.minFormat, own?.minFormat ?? 0);
    const metadata = { ...summary.metadata, members, minFormat };
    return { summary: { ...summary, metadata }, nodeId: this.#env.ownId, segments };
  }

  async #load(): Promise<Manifest> {
    const { place } = this.#destinations[0]!;
    return (this.#manifest ??= await this.#retry(() => this.#env.files.load(place, this.id)));
  }

  async #storeSegments({ segments }: Manifest): Promise<void> {
    const { files, clock } = this.#env;
    const rest = (): Promise<void> => pause(clock, 0, this.#stopped.signal);
    const storing = { files, destinations: this.#destinations, hold: this.#hold, rest };
    await this.#retry(async () => {
      this.#progress = { ...this.#progress, linkedBytes: 0, copiedBytes: 0, reusedBytes: 0 };
      const missing = await linkSegments(segments, storing);
      const foundBytes = this.#progress.linkedBytes + this.#progress.reusedBytes;
      const { linkedBytes, reusedBytes } = (this.#beforeCopies ??= { ...this.#progress });
      const copiedBytes = foundBytes - linkedBytes - reusedBytes;
      if (copiedBytes >= 0)
        this.#progress = { ...this.#progress, linkedBytes, reusedBytes, copiedBytes };
      if (missing.size > 0) await this.#save();
      await copySegments(missing, storing, this.spec.bytesPerSecond);
    });
    this.#progress.isStored = true;
    await this.#save();
    await this.#hold?.release();
  }

  async #retry<T>(work: () => Promise<T>): Promise<T> {
    const { clock, log } = this.#env;
    const { signal } = this.#stopped;
    let outage: { readonly copiedBytes: number; readonly endMs: number } | undefined;
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (signal.aborted || isLoss(error)) throw error;
        const { copiedBytes, sealedAtMs } = this.#progress;
        const nowMs = clock.monotonicMs();
        const isNew = outage === undefined || copiedBytes > outage.copiedBytes;
        const shareMs = Math.min((clock.wallMs() - sealedAtMs) * RETRY.share, RETRY.maxMs);
        if (outage === undefined || isNew)
          outage = { copiedBytes, endMs: nowMs + Math.max(shareMs, this.#retriesAtLeastMs) };
        if (nowMs + RETRY.everyMs > outage.endMs) throw error;
        if (isNew) log.warn('could not store a backup; will retry', { id: this.id, error });
        await pause(clock, RETRY.everyMs, signal);
        signal.throwIfAborted();
      }
    }
  }

  async #save(): Promise<void> {
    const { id, spec } = this;
    this.#stopped.signal.throwIfAborted();
    const progress = this.#progress.isStored
      ? this.#progress
      : (this.#beforeCopies ?? this.#progress);
    const isCounted = this.#beforeCopies !== undefined;
    await this.#env.records.write({
      id,
      order: spec,
      lead: this.#driverTerm,
      progress,
      isCounted,
      absent: this.#absent,
    });
  }

  async #release(): Promise<void> {
    await Promise.all([this.#endCut(), this.#warnIfFailed(this.#hold?.release())]);
  }

  #endCut(): Promise<void> {
    this.#barrier?.close();
    this.#barrier = undefined;
    return this.#warnIfFailed(this.#pending?.end());
  }

  async #warnIfFailed(work: Promise<void> | undefined): Promise<void> {
    await work?.catch((error: unknown) => {
      this.#env.log.warn('could not clean up after an unfinished backup', { id: this.id, error });
    });
  }

  /**
   * Fails the part if namespaces changed after the driver took its snapshot. The seal checks only
   * the placement epoch, which such changes leave as it is. A dropped namespace may have lost its
   * records before the seal, and a new one may hold acknowledged writes that the backup omits.
   */
  #checkNamespaces({ metadata, namespaces }: BackupSummary): void {
    const now = this.#env.metadata.current()?.metadata;
    if (now === undefined || now.epoch <= metadata.epoch) return;
    const added = userNamespaces(now.namespaces).find(({ id }) => id > metadata.epoch);
    if (this.spec.namespaces.length === 0 && added !== undefined)
      throw new KvError(
        'KV_EPOCH_CHANGED',
        `namespace ${added.name} was created as the backup began; try again`,
      );
    const kept = new Set(now.namespaces.map(({ id }) => id));
    for (const { id, name } of userNamespaces(metadata.namespaces))
      if (!kept.has(id) && namespaces.includes(name))
        throw new KvError(
          'KV_EPOCH_CHANGED',
          `namespace ${name} was dropped as the backup began; try again`,
        );
  }

  /** Queues a step. It never rejects; `reply` reports its failure. */
  #queueStep(run: () => Promise<void>): Promise<void> {
    this.#queued += 1;
    this.#steps = this.#steps
      .then(() => (this.#failure === undefined ? run() : undefined))
      .catch(async (error: unknown) => {
        this.#failure ??= asError(error);
        if (!this.#stopped.signal.aborted) await this.#release();
      })
      .finally(() => {
        this.#queued -= 1;
      });
    return this.#steps;
  }

  #createTransfer(mayLink: boolean, pacer: Pacer): Transfer {
    return {
      mayLink,
      signal: this.#stopped.signal,
      pacer,
      onLogDamage: this.#env.onLogDamage,
      paced: async (sizeBytes, step, usesDisk) => {
        const start = pacer.begin(usesDisk !== true);
        await step();
        await pacer.rest({ sizeBytes, start, usesDisk }, this.#stopped.signal);
        this.#stopped.signal.throwIfAborted();
        this.#ticks += 1;
      },
      count: (how, bytes) => {
        this.#progress[how] += bytes;
        this.#ticks += 1;
      },
    };
  }
}
