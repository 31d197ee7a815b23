import { decodeHint, decodeHintKey, HINT_KEYS, type HintId } from '../../core/hints/hint.js';
import { slotOf } from '../../core/ring/token.js';
import { setOf } from '../../core/siblings/set-codec.js';
import { covers } from '../../core/siblings/sibling-set.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord, isSetRecord } from '../../core/version/record-codec.js';
import { compareVersions, formatVersion } from '../../core/version/version.js';
import type { BatchOperation, RecordStorage } from '../../env/storage.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { encodeMarkKey } from '../../node/hints/dirty-slots.js';
import { byteText } from '../../stdx/byte-text.js';
import { equalBytes, utf8Decode } from '../../stdx/bytes.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { newestViewOf, ownersOfData } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import type { SimCluster } from '../sim-cluster.js';
import type { SimMachine } from '../sim-machine.js';
import type { Findings } from './findings.js';
import { replacing, watchedRecords } from './replacing.js';
import { watermarkOnDisk } from './watermark-on-disk.js';

/** Time allowed, once the cluster is healthy, to deliver every hint or mark its slot dirty. */
const END_MS = 60_000;

/**
 * Checks hint delivery. When a hint is deleted, the target's disk must hold that version or a newer
 * one, or the slot must be dirty. No hints may remain after the cluster recovers.
 */
export class HintWatch {
  readonly #cluster: SimCluster;
  readonly #findings: Findings;
  /** The newest epoch at which each hint was stored, by its key. */
  readonly #storedAt = new Map<string, number>();

  constructor(cluster: SimCluster, findings: Findings) {
    this.#cluster = cluster;
    this.#findings = findings;
  }

  /** Wraps a node's env to observe hint deletions. */
  watch({ machine }: NodeRun, env: MeasuredEnv): MeasuredEnv {
    const records = watchedRecords(env.records, (storage) => this.#watchStorage(machine, storage));
    return { ...env, records };
  }

  /** Runs the final check, after the cluster has converged. */
  async finalCheck(): Promise<void> {
    const cluster = this.#cluster;
    const left = (): readonly NodeRun[] =>
      cluster.running().filter(({ node }) => node.hints.count > 0);
    if (await cluster.scheduler.reached(() => left().length === 0, END_MS)) return;
    for (const { machine, node } of left())
      this.#findings.add(
        'hint-never-ends',
        `${machine.name} still stores ${node.hints.count} hints after ${END_MS} ms without faults`,
      );
  }

  #watchStorage(machine: SimMachine, storage: RecordStorage): RecordStorage {
    return replacing(storage, {
      write: async (batch, options) => {
        for (const { type, key } of batch) {
          if (key[0] !== HINT_KEYS.gte[0]) continue;
          if (type === 'del') this.#check(machine, key, batch);
          else this.#storedAt.set(byteText(key), newestViewOf(this.#cluster)?.metadata.epoch ?? 0);
        }
        await storage.write(batch, options);
      },
    });
  }

  /** Checks a hint that is about to be deleted. */
  #check(machine: SimMachine, hintKey: Uint8Array, batch: readonly BatchOperation[]): void {
    const id = decodeHintKey(hintKey);
    if (isMarked(machine, id, batch)) return;
    const stored = machine.disk.valueOf(SHARD_FOLDER, hintKey);
    const hint = stored === undefined ? undefined : decodeHint(hintKey, stored);
    // Skip a target that has stopped, because its disk may have been swapped.
    const target = this.#cluster.running().find(({ node }) => node.nodeId === id.target)?.machine;
    if (hint === undefined || target === undefined) return;
    // A former owner does not need the hint, which went to the current owners.
    if (
      ownersOfData(this.#cluster, encodeDataKey({ ...id, key: hint.key }))?.includes(
        target.name,
      ) === false
    )
      return;
    const key = utf8Decode(hint.key);
    const missing = missingOn(target, { ...id, ...hint });
    if (missing === undefined || this.#isHandedOver(machine, { ...id, ...hint })) return;
    if (this.#isLeftToMove(hintKey, { ...id, ...hint })) return;
    const message = `${machine.name} deletes a hint of ${key} for ${target.name}, which ${missing}`;
    this.#findings.add('hint-forgotten', message, { key });
  }

  /**
   * Whether the hint went to all owners just before its target began to gain the range again. The
   * move then delivers it. A hint stored during the move must still reach its target.
   */
  #isLeftToMove(hintKey: Uint8Array, hint: DeliveredHint): boolean {
    const view = newestViewOf(this.#cluster);
    const plan = view?.metadata.plan;
    const namespace = view?.metadata.namespaces.find(({ id }) => id === hint.namespace);
    if (view === undefined || namespace === undefined || plan?.step !== 'write-both') return false;
    if ((this.#storedAt.get(byteText(hintKey)) ?? Infinity) >= plan.stepEpoch) return false;
    const { old } = view.ownersOf(namespace, hint.token);
    const owners = this.#cluster.running().filter(({ node }) => old.includes(node.nodeId));
    return (
      !old.includes(hint.target) &&
      owners.every(({ machine }) => missingOn(machine, hint) === undefined)
    );
  }

  /**
   * Whether a leaving node has handed the hint to another owner. Repair then delivers it to the
   * target.
   */
  #isHandedOver(holder: SimMachine, hint: DeliveredHint): boolean {
    const run = this.#cluster.find(holder.name);
    const state = run?.node.metadata.current()?.metadata;
    const own = state?.members.find(({ name }) => name === holder.name);
    if (own?.state !== 'leaving' || state?.plan?.step !== 'read-new') return false;
    const owners = ownersOfData(this.#cluster, encodeDataKey(hint)) ?? [];
    return this.#cluster
      .running()
      .some(
        ({ node, machine }) =>
          node.nodeId !== hint.target &&
          owners.includes(machine.name) &&
          missingOn(machine, hint) === undefined,
      );
  }
}

type DeliveredHint = HintId & { readonly key: Uint8Array; readonly record: Uint8Array };

/** Whether the hint's slot is already dirty or this batch marks it dirty. */
function isMarked(machine: SimMachine, id: HintId, batch: readonly BatchOperation[]): boolean {
  const mark = encodeMarkKey({ namespace: id.namespace, slot: slotOf(id.token) });
  if (machine.disk.valueOf(SHARD_FOLDER, mark) !== undefined) return true;
  return batch.some(({ type, key }) => type === 'put' && equalBytes(key, mark));
}

/** Describes how the target is behind the hint, or returns undefined if it is not. */
function missingOn(target: SimMachine, hint: DeliveredHint): string | undefined {
  const dataKey = encodeDataKey(hint);
  const delivered = decodeRecord(dataKey, hint.record);
  if (typeof delivered !== 'object') return undefined;
  // The target is complete up to its purge watermark, whatever happened to the record later.
  if (delivered.version.ms <= watermarkOnDisk(target.disk, dataKey)) return undefined;
  const stored = target.disk.valueOf(SHARD_FOLDER, dataKey);
  // A tombstone or expired value may have been purged.
  if (stored === undefined)
    return delivered.tombstone || delivered.expiresAtMs !== undefined ? undefined : 'holds nothing';
  const held = decodeRecord(dataKey, stored);
  if (typeof held === 'object' && isSetRecord(held)) {
    const { clock } = setOf(held);
    const watermarkMs = watermarkOnDisk(target.disk, dataKey);
    const missed = setOf(delivered).clock.find(
      (dot) => dot.ms > watermarkMs && !covers(clock, dot),
    );
    return missed && `has not seen ${formatVersion(missed)}`;
  }
  // A corrupt record cannot be compared.
  if (typeof held !== 'object' || compareVersions(held.version, delivered.version) >= 0)
    return undefined;
  return `holds ${formatVersion(held.version)}, older than ${formatVersion(delivered.version)}`;
}
