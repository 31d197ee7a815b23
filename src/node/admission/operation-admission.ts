import { KvError } from '../../core/errors.js';
import type { KeyHeat } from '../../core/hot/key-heat.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { isWrite, type ClientRequest } from '../../core/operations.js';
import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { formatSize } from '../../stdx/size.js';
import type { ByteBudget } from './byte-budget.js';
import type { RateLimiter } from './rate-limiter.js';

/** A valid operation that asks for room. */
interface Applicant {
  readonly request: ClientRequest;
  readonly startMs: number;
  /** The node that received it from its client has charged the namespace's limits. */
  readonly isForwarded: boolean;
  readonly heat: KeyHeat | undefined;
}

/** The bytes that one hot key or hash tag may have in flight. */
const SHARE_BYTES = LIMITS.clientQueueBytes / 8;

/** Decides whether a coordinator starts an operation, so that one key or namespace cannot take a whole node. */
export class OperationAdmission {
  readonly #budget: ByteBudget;
  readonly #limiter: RateLimiter;

  constructor(budget: ByteBudget, limiter: RateLimiter) {
    this.#budget = budget;
    this.#limiter = limiter;
  }

  /** Reserves the operation's bytes until `release`, or returns the refusal. */
  admit(operation: Applicant, namespace: Namespace, sizeBytes: number): KvError | undefined {
    const { heat } = operation;
    const holder = holderOf(heat);
    const refusal =
      (holder && this.#shareRefusal(holder, namespace, sizeBytes)) ??
      this.#rateRefusal(operation, namespace);
    if (refusal !== undefined) {
      heat?.countLimited();
      return refusal;
    }
    if (!this.#budget.admit(sizeBytes)) return this.#budget.overloaded('this node');
    if (holder !== undefined) holder.admittedBytes += sizeBytes;
    return undefined;
  }

  /** `holder` is `holderOf` the operation's heat when it was admitted. */
  release(holder: KeyHeat | undefined, sizeBytes: number): void {
    this.#budget.release(sizeBytes);
    if (holder !== undefined) holder.admittedBytes -= sizeBytes;
  }

  /** An unused share admits one request of any size. */
  #shareRefusal(holder: KeyHeat, namespace: Namespace, sizeBytes: number): KvError | undefined {
    const { admittedBytes } = holder;
    if (admittedBytes === 0 || admittedBytes + sizeBytes <= SHARE_BYTES || !holder.isHot)
      return undefined;
    this.#limiter.countShareRefusal(namespace);
    return new KvError(
      'KV_OVERLOADED',
      `overloaded: one hot key or hash tag has ${formatSize(admittedBytes)} of requests in flight on this node, the limit is ${formatSize(SHARE_BYTES)}; slow down and retry`,
    );
  }

  #rateRefusal(
    { request, startMs, isForwarded }: Applicant,
    namespace: Namespace,
  ): KvError | undefined {
    if (isForwarded) return undefined;
    if (request.kind !== 'transact')
      return this.#limiter.admit(namespace, isWrite(request) ? request.key : undefined, startMs);
    const { writes } = request;
    if (namespace.keyLimit === undefined || writes.length < 2)
      return this.#limiter.admit(namespace, writes[0]?.key, startMs);
    // It counts once for the namespace, and once for each partition that it writes, or not at all.
    const keys = [...new Map(writes.map(({ key }) => [byteText(partitionOf(key)), key])).values()];
    const limitsOf = (at: number): Namespace =>
      at === 0 ? namespace : { ...namespace, limit: undefined };
    for (const [at, key] of keys.entries()) {
      const refusal = this.#limiter.admit(limitsOf(at), key, startMs);
      if (refusal === undefined) continue;
      for (const [before, taken] of keys.slice(0, at).entries())
        this.#limiter.refund(limitsOf(before), taken, startMs);
      return refusal;
    }
    return undefined;
  }
}

/** The keys of one hash tag have one share, as they have the same replicas. */
export function holderOf(heat: KeyHeat | undefined): KeyHeat | undefined {
  return heat?.tag ?? heat;
}
