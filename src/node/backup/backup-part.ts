import type { BackupOrder } from '../../core/backup/backup-order.js';
import { decodeManifest, type BackupSummary, type Manifest } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { BackupFiles, BackupPlace, Retention, Transfer } from '../../env/backup-files.js';
import type { Clock } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import type { Logger } from '../../env/log.js';
import type { SealedLog } from '../../env/storage.js';
import { asError } from '../../stdx/as-error.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { MetadataService } from '../services.js';
import { Pace } from '../store/pace.js';
import { NOTHING_YET, type PartReply } from './part-messages.js';

export interface PartEnv {
  readonly ownId: NodeId;
  readonly name: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly audit: NodeEnv['audit'];
  readonly files: BackupFiles;
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly seal: () => Promise<SealedLog>;
  readonly clients: () => ClientLoad;
}

/** This node's part of one backup. Its steps run one at a time, and none runs after a failure. */
export class BackupPart {
  readonly id: string;
  readonly #env: PartEnv;
  readonly #places: readonly BackupPlace[];
  /** Empty for all. */
  readonly #namespaces: readonly string[];
  readonly #pace: Pace;
  readonly #aborted = new AbortController();
  readonly #reply = { ...NOTHING_YET };
  #steps: Promise<void> = Promise.resolve();
  #failure: Error | undefined;
  #sealed: SealedLog | undefined;
  #manifest: Manifest | undefined;
  #isCommitted = false;

  constructor(env: PartEnv, id: string, { dir, to, bytesPerSecond, namespaces }: BackupOrder) {
    const { ownId: nodeId, name, clock, clients } = env;
    this.id = id;
    this.#env = env;
    this.#namespaces = namespaces;
    this.#places = (to === undefined ? [dir] : [dir, to]).map((path) => ({
      dir: path,
      nodeId,
      name,
    }));
    this.#pace = new Pace(clock, { restsPerWork: 1, bytesPerSecond, clients });
  }

  /** Whether the part was committed or aborted. */
  get isOver(): boolean {
    return this.#isCommitted || this.#aborted.signal.aborted;
  }

  /** @throws the error of an earlier step */
  reply(): PartReply {
    if (this.#failure !== undefined) throw this.#failure;
    return { ...this.#reply };
  }

  /** Resolves when the steps so far have ended. */
  idle(): Promise<void> {
    return this.#steps;
  }

  /** Waits for `previous`, which may still be cleaning up the same folders. */
  prepare(previous: BackupPart | undefined): Promise<void> {
    return this.#step(async () => {
      await previous?.idle();
      for (const place of this.#places) await this.#env.files.prepare(place);
    });
  }

  seal(placementEpoch: number): Promise<void> {
    const { seal, clock, metadata } = this.#env;
    return this.#step(async () => {
      const { segments } = (this.#sealed ??= await seal());
      // Under a later placement, the node may have cleared ranges that the manifest assigns to it.
      if ((metadata.current()?.metadata.placementEpoch ?? 0) > placementEpoch)
        throw new KvError('KV_EPOCH_CHANGED', 'the ring changed as the backup began; try again');
      this.#reply.sealedAtMs = clock.wallMs();
      this.#reply.segments = segments.length;
      this.#reply.bytes = segments.reduce((sum, { bytes }) => sum + bytes, 0);
    });
  }

  store(outline: string): Promise<void> {
    const { files, ownId: nodeId } = this.#env;
    return this.#step(async () => {
      const { summary } = decodeManifest(utf8Encode(outline), 'the outline of the backup');
      if (this.#sealed === undefined || summary.id !== this.id)
        throw new KvError('KV_USAGE', 'the log was not sealed for this backup');
      this.#checkNamespaces(summary);
      this.#manifest = { summary, nodeId, segments: this.#sealed.segments };
      for (const [at, place] of this.#places.entries())
        await files.store(place, this.#manifest, this.#transfer(at === 0));
      await this.#sealed.release();
      this.#reply.isStored = true;
    });
  }

  commit(): Promise<void> {
    return this.#step(async () => {
      if (this.#manifest === undefined) throw new KvError('KV_USAGE', 'the backup is not stored');
      for (const place of this.#places) await this.#env.files.commit(place, this.#manifest);
      this.#isCommitted = true;
    });
  }

  prune(retention: Retention, keptFromMs: readonly number[] = []): Promise<void> {
    const { files, audit, metadata } = this.#env;
    return this.#step(async () => {
      if (!this.#isCommitted) throw new KvError('KV_USAGE', 'the backup is not finished');
      const members = metadata.current()?.metadata.members ?? [];
      const departed = members.filter(({ state }) => state === 'removed');
      const found: number[] = [];
      for (const [at, place] of this.#places.entries()) {
        const scope = { namespaces: this.#namespaces, departed, keptFromMs: keptFromMs[at] ?? 0 };
        const pruned = await files.prune(place, retention, scope);
        found.push(pruned.keptFromMs);
        for (const id of pruned.ids)
          audit?.record({
            action: 'backup.delete',
            target: `${id} in ${place.dir}`,
            outcome: 'ok',
          });
      }
      this.#reply.keptFromMs = found;
    });
  }

  /** Stops the running step and removes what the part wrote. */
  abort(why: string): Promise<void> {
    if (this.#aborted.signal.aborted) return this.#steps;
    const { files, log } = this.#env;
    const warn = (error: unknown): void => {
      log.warn('could not clean up after an unfinished backup', { id: this.id, error });
    };
    this.#failure ??= new KvError('KV_UNAVAILABLE', why);
    this.#aborted.abort(this.#failure);
    // Release first: a step that hangs on a dead mount must not fill the data disk.
    const released = this.#sealed?.release().catch(warn);
    this.#steps = this.#steps.then(async () => {
      await (released ?? this.#sealed?.release().catch(warn));
      if (this.#manifest === undefined) return;
      for (const place of this.#places) await files.discard(place, this.id).catch(warn);
    });
    return this.#steps;
  }

  /**
   * Namespace changes leave the placement as it is. But a dropped one may have lost its records
   * before the seal, and one that the driver has not heard of may hold acknowledged writes.
   */
  #checkNamespaces({ metadata, namespaces }: BackupSummary): void {
    const now = this.#env.metadata.current()?.metadata;
    if (now === undefined || now.epoch <= metadata.epoch) return;
    const added = now.namespaces.find(({ id }) => id > metadata.epoch);
    if (this.#namespaces.length === 0 && added !== undefined)
      throw new KvError(
        'KV_EPOCH_CHANGED',
        `namespace ${added.name} was created as the backup began; try again`,
      );
    const kept = new Set(now.namespaces.map(({ id }) => id));
    for (const { id, name } of metadata.namespaces)
      if (!kept.has(id) && namespaces.includes(name))
        throw new KvError(
          'KV_EPOCH_CHANGED',
          `namespace ${name} was dropped as the backup began; try again`,
        );
  }

  /** Queues a step. It never rejects; `reply` reports its failure. */
  #step(run: () => Promise<void>): Promise<void> {
    this.#steps = this.#steps
      .then(() => (this.#failure === undefined ? run() : undefined))
      .catch((error: unknown) => {
        this.#failure ??= asError(error);
      });
    return this.#steps;
  }

  #transfer(mayLink: boolean): Transfer {
    const { signal } = this.#aborted;
    return {
      mayLink,
      signal,
      paced: async (sizeBytes, step) => {
        await this.#pace.work(signal, () => step().then(() => ({ sizeBytes })));
        signal.throwIfAborted();
      },
      count: (how, bytes) => {
        this.#reply[how] += bytes;
      },
    };
  }
}
