import { isBackupId } from '../../core/backup/manifest.js';
import {
  LOAD_RECORDS_MAX,
  SIBLING_BITS,
  type IdsPage,
  type IdsQuery,
  type LoadBatch,
  type LoadedRecord,
  type RestoreCalls,
  type RestoreChange,
  type RestoreChanged,
  type RestoreMark,
} from '../../core/backup/restore-calls.js';
import {
  restoreCancelled,
  unfinishedByNode,
  unfinishedRestore,
  versionOfRestore,
  WORKERS_MAX,
} from '../../core/backup/restore-state.js';
import { badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  ClusterMetadata,
  MetadataChange,
  Namespace,
} from '../../core/metadata/cluster-metadata.js';
import { awaitingNodes } from '../../core/metadata/initial-nodes.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { majority } from '../../core/metadata/voters.js';
import { BUDGET } from '../../core/pace-limits.js';
import { forgottenAgeAt, graceAgeAt } from '../../core/repair/forgotten-age.js';
import { tokenOf } from '../../core/ring/token.js';
import type { Requester } from '../../core/security/requester.js';
import { recordOfSet } from '../../core/siblings/set-codec.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import type { HlcService } from '../../core/version/hlc.js';
import { makeRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import {
  formatVersion,
  parseVersion,
  type Stamp,
  type Version,
} from '../../core/version/version.js';
import type { Counter } from '../../env/metrics.js';
import { hex32, utf8Encode } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import { hash64 } from '../../stdx/hash64.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import { countOf } from '../../stdx/wording.js';
import type { Coordinator } from '../coordinator/coordinator.js';
import { notJoined } from '../joined-view.js';
import type { ContextParts } from '../services.js';
import { listIds, type ListingParts } from './listed-ids.js';
import { decideRestore, restoredNamespace } from './restore-changes.js';
import { RestoreWorkers } from './restore-workers.js';
import { writeRestoredIds } from './restored-ids.js';
import { writeRestored, type RestoredRecord, type RestoredRunsParts } from './restored-runs.js';

interface RestoreParts
  extends
    ContextParts<'meter' | 'metrics' | 'metadata' | 'liveness' | 'readiness' | 'events'>,
    RestoredRunsParts {
  readonly coordinator: Pick<Coordinator, 'context' | 'admitRestored' | 'restore'>;
  readonly hlc: HlcService;
  readonly handover: ListingParts['handover'];
}

const STEPS = new Map([
  ['begin', 'began'],
  ['resume', 'resumed'],
  ['finish', 'finished'],
]);
const CHANGE_STEPS = ['check', 'begin', 'finish', 'abandon'];
/**
 * A restore that the metadata does not protect stops at this share of the age at which a purge
 * watermark could pass its version.
 */
const AGE_SHARE = 0.9;
const EXPIRY_END_MS = 2 ** 48;
const REQUEST_HASH_KEY = { hi: 0x6b762d72, lo: 0x73746f72 };

/** The node's side of a restore: it encodes records for their new namespace and replicates them. */
export class RestoreService implements RestoreCalls {
  readonly workers: RestoreWorkers;
  readonly #parts: RestoreParts;
  readonly #loaded: Counter;

  constructor(parts: RestoreParts) {
    this.#parts = parts;
    this.workers = new RestoreWorkers(parts);
    this.#loaded = parts.metrics.counter({
      name: 'kv_restore_records_total',
      help: 'Records from a backup that this node wrote to their replicas.',
    });
  }

  async mark({ step, backup, namespaces }: RestoreMark, remainingMs: number): Promise<Stamp> {
    const { metadata, hlc, events } = this.#parts;
    const verb = STEPS.get(step);
    if (verb === undefined || !isBackupId(backup))
      throw badUsage('a restore needs a backup id and a step: begin, resume or finish');
    if (!this.#metadata().opened) await metadata.open(remainingMs);
    const { ms, logical } = hlc.issue();
    const message = `the restore of ${countOf(namespaces.length, 'namespace')} from backup ${backup} ${verb}`;
    events.emit({ kind: 'store', severity: 'info', message });
    return { ms, logical };
  }

  async change(
    change: RestoreChange,
    remainingMs: number,
    by?: Requester,
  ): Promise<RestoreChanged> {
    const { metadata } = this.#parts;
    const { step, namespaceIds } = change;
    checkChange(change);
    const waiting = awaitingNodes(this.#metadata());
    if (waiting !== undefined) throw waiting;
    await this.#catchUp(Math.max(change.epoch, ...namespaceIds), remainingMs);
    const decide = (state: ClusterMetadata): MetadataChange | undefined =>
      decideRestore(state, change, (version, targets) =>
        this.#checkAge(
          versionOfRestore({ version }),
          targets,
          step === 'check' && version === change.version,
        ),
      );
    let state = this.#metadata();
    if (step === 'check') decide(state);
    this.workers.note(change);
    if (step === 'check') this.#checkVoters(state);
    else state = (await metadata.change((view) => decide(view.metadata), remainingMs, by)).metadata;
    const restore = state.namespaces.find(({ id }) => id === namespaceIds[0])?.restore;
    return {
      version: restore?.version ?? change.version,
      missing: restore?.missing ?? [],
      epoch: state.epoch,
    };
  }

  async load(batch: LoadBatch, remainingMs: number): Promise<void> {
    const { coordinator, clock, meter } = this.#parts;
    const { clusterId, namespaceId, version, records, ids = [] } = batch;
    if (clusterId !== this.#metadata().clusterId)
      throw new KvError('KV_CLUSTER_MISMATCH', 'the endpoints belong to different clusters');
    checkBatch(batch);
    // A namespace's id is the epoch that created it.
    await this.#catchUp(Math.max(namespaceId, batch.epoch ?? 0), remainingMs);
    const namespace = restoredNamespace(this.#metadata(), namespaceId);
    if (batch.epoch !== undefined && namespace.restore?.version !== formatVersion(version))
      throw restoreCancelled();
    if (records.length > 0 && unfinishedRestore(namespace)?.version !== formatVersion(version))
      this.#checkAge(version, [namespace]);
    const startMs = clock.monotonicMs();
    await coordinator.admitRestored({ namespace, values: records }, remainingMs, () =>
      writeRestored(
        this.#parts,
        { namespace, records: recordsOf(namespace, batch) },
        clock.monotonicMs() + remainingMs,
      ),
    );
    if (ids.length > 0)
      await writeRestoredIds(coordinator.context, { namespace, ids }, remainingMs / 2);
    // The rest of a longer time is the wait for other replicas.
    meter.worked('restore', Math.max(startMs, clock.monotonicMs() - BUDGET.debtMs));
    this.#loaded.inc(records.length);
  }

  async listIds(query: IdsQuery, remainingMs: number): Promise<IdsPage> {
    const { coordinator, handover, readiness } = this.#parts;
    const refusal = readiness.refusesClients();
    if (refusal !== undefined) throw refusal;
    const namespace = query.namespace || DEFAULT_NAMESPACE.name;
    const parts = { context: coordinator.context, handover };
    return await listIds(parts, { ...query, namespace }, remainingMs / 4);
  }

  async #catchUp(epoch: number, remainingMs: number): Promise<void> {
    if (epoch > this.#metadata().epoch) await this.#parts.metadata.catchUp(epoch, remainingMs);
  }

  #checkVoters({ voters }: ClusterMetadata): void {
    const alive = voters.filter((id) => this.#parts.liveness.stateOf(id) !== 'down').length;
    if (alive < majority(voters.length))
      throw new KvError(
        'KV_NO_VOTER_MAJORITY',
        `a restore needs a majority of the voters, but only ${alive} of ${voters.length} are alive: start the others`,
        { hints: ['kv status'] },
      );
  }

  /**
   * Refuses a version that is ahead of this node's clock, or so old that its records could undo
   * purged deletes. A trial may carry the wall time in place of a version, so the clock's lead does
   * not count towards its age.
   */
  #checkAge({ ms }: Version, targets: readonly Namespace[], isTrial = false): void {
    const { settings } = this.#metadata();
    const { hlc } = this.#parts;
    const ageMs = hlc.versionMs() - ms;
    if (-ageMs > settings.clockSkewMaxMs)
      throw new KvError(
        'KV_CLOCK_SKEW',
        `the restore's version is ${formatDuration(-ageMs)} ahead of this node's clock; check the nodes' clocks`,
      );
    const purgedAgeOf = ({ graceMs, cancelledRestoreMs }: Namespace): number =>
      cancelledRestoreMs === ms
        ? graceAgeAt(settings, hlc.versionMs(), graceMs)
        : forgottenAgeAt(settings, hlc.versionMs());
    if (ageMs - (isTrial ? hlc.leadMs() : 0) > AGE_SHARE * Math.min(...targets.map(purgedAgeOf)))
      throw new KvError(
        'KV_RESTORE_REFUSED',
        `the restore began ${formatDuration(ageMs)} ago, so continuing could undo later deletes: restore into an empty namespace instead`,
      );
  }

  #metadata(): ClusterMetadata {
    const { readiness } = this.#parts;
    const metadata = this.#parts.metadata.current()?.metadata;
    // A restore by node keeps clients away, but one of them may cancel it.
    const refusal = unfinishedByNode(metadata) ? readiness.notReady() : readiness.refusesClients();
    if (refusal === undefined && metadata !== undefined) return metadata;
    throw refusal ?? notJoined();
  }
}

function checkChange({
  step,
  namespaceIds,
  backup,
  version,
  workers,
  worker,
}: RestoreChange): void {
  const isKnown = CHANGE_STEPS.includes(step) && isBackupId(backup);
  if (!isKnown || parseVersion(version) === undefined || namespaceIds.length > LIMITS.namespaces)
    throw badUsage(
      `a restore needs a backup id, a version, its namespaces and a step: ${CHANGE_STEPS.join(', ')}`,
    );
  if (worker < 1 || worker > workers || workers > WORKERS_MAX)
    throw badUsage(`worker ${worker} of ${workers} is out of range`);
}

function checkBatch({ records, ids = [] }: LoadBatch): void {
  const count = Math.max(records.length, ids.length);
  if (count > LOAD_RECORDS_MAX)
    throw badUsage(`a batch has ${count} records, the limit is ${LOAD_RECORDS_MAX}`);
  for (const { sibling, expiresAtMs = 1 } of records)
    if (sibling >= 2 ** SIBLING_BITS || expiresAtMs < 1 || expiresAtMs >= EXPIRY_END_MS)
      throw badUsage("a record's expiry or sibling index is out of range");
}

function recordsOf({ id, mode }: Namespace, { records, version }: LoadBatch): RestoredRecord[] {
  return records.map((loaded) => {
    const { key, value, expiresAtMs } = loaded;
    const dataKey = encodeDataKey({ namespace: id, token: tokenOf(key), key }, transientBytes);
    const record =
      mode === 'siblings'
        ? siblingOf(dataKey, loaded, version)
        : makeRecord(dataKey, { version, tombstone: false, expiresAtMs, value }, transientBytes);
    return { key, dataKey, record };
  });
}

/** Each sibling becomes a set with its own writer, so the sets merge in any order and only once. */
function siblingOf(dataKey: Uint8Array, loaded: LoadedRecord, version: Version): StoredRecord {
  const { value, expiresAtMs, sibling } = loaded;
  const dot = {
    ...version,
    writerLo: (version.writerLo >>> SIBLING_BITS) * 2 ** SIBLING_BITS + sibling,
  };
  const { hi, lo } = hash64(utf8Encode(formatVersion(dot)), REQUEST_HASH_KEY);
  const values = [{ dot, request: hex32(hi) + hex32(lo), expiresAtMs, value }];
  return recordOfSet(dataKey, { clock: [dot], values, receipts: [] });
}
