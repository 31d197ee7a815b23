import { isByNode } from '../../core/backup/restore-state.js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DataReply, DataRequest } from '../../core/messages.js';
import { partitionOf, tokenOf } from '../../core/ring/token.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { compareHeads } from '../../core/version/reconcile.js';
import { isSetRecord, versionOfRecord } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import { compareVersions } from '../../core/version/version.js';
import type { Logger } from '../../env/log.js';
import { assert } from '../../stdx/assert.js';
import { backoffMs } from '../../stdx/backoff.js';
import { readU32be } from '../../stdx/bytes.js';
import { LruCache } from '../../stdx/lru-cache.js';
import type { CorruptCopy, OperationContext } from '../routing/operation-context.js';
import type { HealingRead, SerialCoordinator } from '../serial/serial-coordinator.js';
import { ReadOperation, verifyReply, type ReadResult } from './read.js';

/** Delay that buggify injects before healing. */
const DELAYED_HEAL_MS = 500;

export interface HealerParts {
  readonly ownId: string;
  readonly log: Logger;
  readonly serial?: (() => SerialCoordinator) | undefined;
  /** Reads what the local index has of a record, unverified. @throws KvError */
  readonly storedHead?: ((dataKey: Uint8Array) => Promise<Uint8Array | undefined>) | undefined;
}

/**
 * Replaces corrupt records in the background with the result of a quorum read from the other
 * replicas.
 *
 * The corrupt replica may have been part of a write quorum. Every read quorum among the remaining
 * replicas still intersects the rest of that write quorum, so its result is never older. Less than
 * a quorum is unsafe: a single replica may have missed the write, and copying its record would undo
 * the write. If the quorum has no record, the corrupt one is dropped: either the key was deleted
 * and its tombstone purged, or no quorum ever acknowledged the write.
 *
 * With several data centres, the read also needs enough of the replica's intact neighbours to meet
 * every local quorum, because a `local-quorum` write may not have crossed the link yet.
 *
 * If the healing read finds another corrupt record, it leaves that record to the next client
 * operation. Otherwise two corrupt replicas out of three would trigger each other's healing
 * forever.
 */
export class CorruptHealer {
  readonly #context: OperationContext;
  readonly #log: Logger;
  readonly #parts: HealerParts;
  readonly #attempts = new HealAttempts();

  constructor(context: OperationContext, parts: HealerParts) {
    this.#parts = parts;
    this.#context = context;
    this.#log = parts.log;
  }

  /**
   * Starts healing a record if an attempt is allowed now. Otherwise the next operation that finds
   * it reports it again.
   */
  report(copy: CorruptCopy): void {
    const { metrics, router, clock, buggify } = this.#context;
    metrics.corruptCopies.inc();
    if (!this.#attempts.begin(copy, clock.monotonicMs())) return;
    this.#log.warn('a record does not match its checksum', { node: router.nameOf(copy.nodeId) });
    const heal = (): void => {
      this.#heal(copy);
    };
    if (buggify('coordinator.late-heal')) clock.after(DELAYED_HEAL_MS, heal);
    else heal();
  }

  #heal(copy: CorruptCopy): void {
    const { namespace, key, nodeId } = copy;
    const deadlineMs = this.#context.clock.monotonicMs() + LIMITS.requestMs;
    const found = this.#context.metadata
      .current()
      ?.metadata.namespaces.find(({ name }) => name === namespace);
    const serial = found?.mode === 'serial' ? this.#parts.serial?.() : undefined;
    if (found === undefined || serial === undefined) {
      this.#read(copy, deadlineMs, [nodeId]);
      return;
    }
    serial.readRecord({ namespace: found.id, key, deadlineMs }, (result) => {
      // A plan may settle without dead owners, and its new owners may hold older records.
      const isStable = (): boolean => this.#context.metadata.current()?.metadata.plan === undefined;
      if (!(result instanceof KvError) || result.code !== 'KV_CORRUPT' || !isStable()) {
        this.#replace(copy, deadlineMs, result);
        return;
      }
      // No quorum of voters is intact. After a settle, each decision is stored like a `local-quorum` write.
      void serial.settle(found.id, partitionOf(key)).then(
        () =>
          isStable()
            ? this.#read(copy, deadlineMs, [nodeId])
            : this.#replace(copy, deadlineMs, result),
        (error: unknown) => this.#replace(copy, deadlineMs, expected(error)),
      );
    });
  }

  /** Reads from the replicas that are not in `exclude`. Counts corrupt records but does not heal them. */
  #read(copy: CorruptCopy, deadlineMs: number, exclude: readonly string[]): void {
    const { metrics, metadata } = this.#context;
    const corrupt = [...exclude];
    const reportCorrupt = ({ nodeId }: CorruptCopy): void => {
      metrics.corruptCopies.inc();
      corrupt.push(nodeId);
    };
    const { namespace, key } = copy;
    const parameters = { namespace, key, level: 'quorum', wantsRecord: true, exclude };
    const done = (result: ReadResult | KvError): void => {
      const members = metadata.current()?.metadata.members ?? [];
      const hasSeveralDcs = members.some(({ dc }) => dc !== members[0]?.dc);
      // The read may have needed a neighbour that is corrupt too. Each retry excludes one more.
      if (result instanceof KvError && hasSeveralDcs && new Set(corrupt).size > exclude.length)
        this.#read(copy, deadlineMs, [...new Set(corrupt)]);
      else this.#replace(copy, deadlineMs, result);
    };
    const context = { ...this.#context, reportCorrupt };
    new ReadOperation(context, { parameters, deadlineMs, trace: undefined, done }).start();
  }

  #replace(
    copy: CorruptCopy,
    deadlineMs: number,
    result: ReadResult | HealingRead | KvError,
  ): void {
    const { router, clock } = this.#context;
    if (result instanceof KvError) {
      void this.#restoreByHead(copy).then((isRestored) => {
        this.#end(copy, isRestored ? undefined : result.message);
      });
      return;
    }
    const { record, route } = result;
    const { epoch, namespace, replicas } = route.plan;
    if (!replicas.some(({ nodeId }) => nodeId === copy.nodeId)) {
      this.#end(copy, 'the node no longer owns the key');
      return;
    }
    const about = { epoch, namespace, key: copy.key };
    const request: DataRequest =
      record === undefined
        ? { ...about, kind: 'discard' }
        : { ...about, kind: 'write', record: record.encoded, repair: true };
    const envelope = { request, remainingMs: deadlineMs - clock.monotonicMs() };
    router.send(copy.nodeId, envelope, (reply) => {
      this.#end(copy, reply.kind === 'written' ? undefined : `the replica replied ${reply.kind}`);
    });
  }

  /**
   * Heals a large value after the quorum read has failed. The index still has the value's version
   * and checksum, and a record that matches both is the one that was damaged. A single replica can
   * therefore supply it, in any mode. After a restore by node, what is left of a small record
   * identifies it too, as it does for `kv restore`.
   */
  async #restoreByHead({ namespace: name, key, nodeId }: CorruptCopy): Promise<boolean> {
    const { router, hlc } = this.#context;
    const token = tokenOf(key);
    const plans = this.#context.plans();
    const found = plans?.namespace(name);
    if (plans === undefined || found === undefined || found instanceof KvError) return false;
    const plan = plans.planFor(found, token);
    const about = { epoch: plan.epoch, namespace: plan.namespace, key };
    const call = (to: string, request: DataRequest): Promise<DataReply> =>
      new Promise((done) => router.send(to, { request, remainingMs: LIMITS.requestMs }, done));
    const read = { kind: 'read', stamp: hlc.read(), ...about } as const;
    const head = await call(nodeId, { mode: 'digest', ...read });
    const dataKey = encodeDataKey({ token, ...about });
    const digest = head.kind === 'digest' ? head.digest : undefined;
    const { ownId, storedHead } = this.#parts;
    const usesRemains = !digest && nodeId === ownId && found.restore && isByNode(found.restore);
    const remains = usesRemains === true ? await storedHead?.(dataKey).catch(expected) : undefined;
    const isDamaged =
      remains instanceof Uint8Array
        ? (record: StoredRecord) => isLeftOf(remains, record)
        : digest && ((record: StoredRecord) => compareHeads(record, digest) === 0);
    if (isDamaged === undefined) return false;
    const alive = router.aliveOf(plan);
    for (const other of plan.replicas.filter((one, i) => alive[i]! && one.nodeId !== nodeId)) {
      const reply = await call(other.nodeId, { mode: 'value', ...read });
      const { record } = verifyReply(dataKey, reply);
      if (record === undefined || !isDamaged(record)) continue;
      const write = { kind: 'write', record: record.encoded, repair: true, ...about } as const;
      return (await call(nodeId, write)).kind === 'written';
    }
    return false;
  }

  #end(copy: CorruptCopy, failure: string | undefined): void {
    const { metrics, router, clock } = this.#context;
    const node = router.nameOf(copy.nodeId);
    if (failure === undefined) {
      this.#attempts.succeeded(copy);
      metrics.healedCopies.inc();
      this.#log.info(
        'a corrupt record was replaced, or dropped because the other replicas have none',
        { node },
      );
    } else {
      this.#attempts.failed(copy, clock.monotonicMs());
      this.#log.warn('could not replace a corrupt record', { node, reason: failure });
    }
  }
}

/** Whether corrupt bytes were this record. Different sibling sets can share a version. */
function isLeftOf(remains: Uint8Array, record: StoredRecord): boolean {
  if (remains.length !== record.encoded.length) return false;
  if (readU32be(remains, remains.length - 4) === record.checksum) return true;
  return !isSetRecord(record) && compareVersions(versionOfRecord(remains), record.version) === 0;
}

interface HealBackoff {
  readonly failures: number;
  /** Monotonic time. */
  readonly notBeforeMs: number;
}

/**
 * Allows one healing attempt at a time per corrupt record, with exponential backoff after failures.
 *
 * Without backoff, every read of a key that is corrupt on a majority of replicas would start a
 * futile attempt. The maximum backoff is short because failures can be transient, such as
 * unreachable nodes.
 */
export class HealAttempts {
  readonly #running = new Set<string>();
  /** The records whose last attempt failed. One that is evicted may be retried at once. */
  readonly #failed = new LruCache<string, HealBackoff>({
    maxEntries: LIMITS.failedHealsRemembered,
  });

  /**
   * Starts an attempt if one is allowed now. If it returns true, the caller must call `succeeded`
   * or `failed`.
   */
  begin(copy: CorruptCopy, nowMs: number): boolean {
    if (this.#running.size >= LIMITS.backgroundHeals) return false;
    const id = idOf(copy);
    if (this.#running.has(id)) return false;
    if (nowMs < (this.#failed.get(id)?.notBeforeMs ?? 0)) return false;
    this.#running.add(id);
    return true;
  }

  succeeded(copy: CorruptCopy): void {
    const id = this.#end(copy);
    this.#failed.delete(id);
  }

  failed(copy: CorruptCopy, nowMs: number): void {
    const id = this.#end(copy);
    const earlier = this.#failed.get(id)?.failures ?? 0;
    const waitMs = backoffMs({ baseMs: LIMITS.healAgainMs, maxMs: LIMITS.healAgainMaxMs }, earlier);
    this.#failed.set(id, { failures: earlier + 1, notBeforeMs: nowMs + waitMs });
  }

  #end(copy: CorruptCopy): string {
    const id = idOf(copy);
    const wasRunning = this.#running.delete(id);
    assert(wasRunning, 'a healing attempt finishes once');
    return id;
  }
}

function idOf({ namespace, key, nodeId }: CorruptCopy): string {
  return `${nodeId} ${key.toHex()} ${namespace}`;
}
