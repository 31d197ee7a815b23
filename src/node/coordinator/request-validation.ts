import { badUsage, KvError } from '../../core/errors.js';
import { isAvailable, waitsForFinish } from '../../core/features.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { modeRefusal } from '../../core/mode-rules.js';
import {
  isWrite,
  needsSnapshots,
  payloadBytes,
  type ClientRequest,
  type SnapshotRequest,
  type TransactRequest,
} from '../../core/operations.js';
import type { ClusterSettings } from '../../core/settings.js';
import { keyRefusal, valueRefusal } from '../../core/size-refusals.js';
import { snapshotRefusal } from '../../core/snapshot.js';
import { transactionRefusal, unfinishedRefusal } from '../../core/transaction.js';
import { highestOf, type HlcService } from '../../core/version/hlc.js';
import { expiresAtRefusal, ttlRefusal, type Lifetime } from '../../core/version/time-to-live.js';
import { formatDuration } from '../../stdx/duration.js';
import type { ExpiryClock } from '../../store/api/access.js';
import { TRUST_COPY } from '../../wording/recovery-text.js';
import { REQUEST_OVERHEAD_BYTES } from '../admission/byte-budget.js';
import { notJoined } from '../joined-view.js';
import type { ContextParts } from '../services.js';

export interface RequestValidatorParts extends ContextParts<
  'ownId' | 'clock' | 'metadata' | 'liveness' | 'readiness'
> {
  readonly hlc: Pick<HlcService, 'leadMs'>;
  readonly expiry: Pick<ExpiryClock, 'formerMs'>;
}

/** Validates client requests before anything is planned or sent. */
export class RequestValidator {
  readonly #parts: RequestValidatorParts;
  #namespaces:
    | { readonly all: readonly Namespace[]; readonly byName: Map<string, Namespace> }
    | undefined;

  constructor(parts: RequestValidatorParts) {
    this.#parts = parts;
  }

  /** Returns the error to reject the request with, or undefined if it may run. */
  refusalOf(
    request: ClientRequest,
    remainingMs: number,
    valueBytesMax?: number,
  ): KvError | undefined {
    // A drained node stays a replica, so it misses no writes.
    const asReplica =
      request.direct !== undefined && (isWrite(request) || request.direct.role === 'hint');
    const refusal = this.#parts.readiness.refusesClients(asReplica);
    if (refusal !== undefined) return refusal;
    const metadata = this.#parts.metadata.current()?.metadata;
    if (metadata === undefined) return notJoined();
    const { settings, namespaces } = metadata;
    if (this.#namespaces?.all !== namespaces)
      this.#namespaces = {
        all: namespaces,
        byName: new Map(namespaces.map((one) => [one.name, one])),
      };
    const namespace = this.#namespaces.byName.get(request.namespace);
    return (
      this.ownClockRefusal(settings) ??
      expiredRefusal(request, remainingMs) ??
      (request.kind === 'transact'
        ? this.#transactionRefusal(request, settings)
        : request.kind === 'snapshot'
          ? (snapshotRefusal(request.keys) ?? fieldsRefusal(request, settings))
          : keyRefusal(request.key)) ??
      (namespace === undefined ? undefined : modeRefusal(namespace, request)) ??
      this.#writeRefusal(request, settings, valueBytesMax) ??
      (namespace?.mode === 'lww' ? this.#laggingRefusal(request, settings) : undefined)
    );
  }

  /**
   * Refuses to coordinate while this node's clock is beyond the skew limit. It would assign wrong
   * timestamps and expire values at the wrong time for all clients.
   */
  ownClockRefusal({ clockSkewMaxMs }: ClusterSettings): KvError | undefined {
    const offsetMs = this.#parts.liveness.clockOffsetMs();
    if (offsetMs === undefined || Math.abs(offsetMs) <= clockSkewMaxMs) return undefined;
    const side = offsetMs > 0 ? 'ahead of' : 'behind';
    return new KvError(
      'KV_CLOCK_SKEW',
      `the clock of this node is ${formatDuration(Math.abs(offsetMs))} ${side} its peers, the limit is ${formatDuration(clockSkewMaxMs)}; correct the clock so that it can coordinate again`,
    );
  }

  #writeRefusal(
    request: ClientRequest,
    settings: ClusterSettings,
    valueBytesMax = settings.valueBytesMax,
  ): KvError | undefined {
    if (!isWrite(request)) return undefined;
    // The metadata in a disk image may name former owners, which would take the write and delete it
    // once they learn of the move.
    if (this.#parts.liveness.abstains?.(this.#parts.ownId) === true)
      return new KvError(
        'KV_NOT_READY',
        `this node runs from a disk image or a copy, and its peers have not confirmed its metadata yet; start all nodes, or ${TRUST_COPY}`,
        { hints: ['kv status'] },
      );
    const skew = this.#versionRefusal(request.version?.ms, settings);
    if (skew !== undefined || request.kind !== 'put') return skew;
    return valueRefusal(request.value, valueBytesMax) ?? this.#lifetimeRefusal(request, settings);
  }

  #transactionRefusal(request: TransactRequest, settings: ClusterSettings): KvError | undefined {
    let refusal = transactionRefusal(request, settings.valueBytesMax);
    for (const write of request.writes)
      if (write.kind !== 'delete') refusal ??= this.#lifetimeRefusal(write, settings);
    if (isAvailable(settings, 'rangesAndAppends')) return refusal;
    return refusal ?? unfinishedRefusal(request);
  }

  #versionRefusal(
    stampMs: number | undefined,
    { clockSkewMaxMs }: ClusterSettings,
  ): KvError | undefined {
    if (stampMs === undefined) return undefined;
    const aheadMs = stampMs - this.#parts.clock.wallMs() - this.#parts.hlc.leadMs();
    if (aheadMs <= clockSkewMaxMs) return undefined;
    return new KvError(
      'KV_CLOCK_SKEW',
      `the write's version is ${formatDuration(aheadMs)} ahead of the clock of this node, the limit is ${formatDuration(clockSkewMaxMs)}; correct the client's clock`,
    );
  }

  /**
   * Refuses a client's version that is too low because the cluster's clocks were set back, and says
   * which version to restamp above. Otherwise the write would lose to older ones, or the former
   * expiry watermark would hide it.
   */
  #laggingRefusal(
    request: ClientRequest,
    { clockSkewMaxMs }: ClusterSettings,
  ): KvError | undefined {
    if (!isWrite(request) || request.version === undefined) return undefined;
    const { clock, hlc, expiry } = this.#parts;
    const { ms } = request.version;
    const leadMs = hlc.leadMs();
    const formerMs = expiry.formerMs();
    if (leadMs === 0 && ms > formerMs) return undefined;
    const versionMs = clock.wallMs() + leadMs;
    if (ms > formerMs && ms >= versionMs - clockSkewMaxMs) return undefined;
    return new KvError(
      'KV_SUPERSEDED',
      "the cluster's versions are ahead of this write's, because its clocks were set back; write again with a higher version",
      { supersededBy: highestOf(Math.max(versionMs, formerMs)) },
    );
  }

  #lifetimeRefusal(lifetime: Lifetime, { clockSkewMaxMs }: ClusterSettings): KvError | undefined {
    const { ttlMs, expiresAtMs } = lifetime;
    if (ttlMs === undefined || expiresAtMs !== undefined) return expiresAtRefusal(lifetime);
    return ttlRefusal(ttlMs, this.#parts.clock.wallMs() + clockSkewMaxMs);
  }
}

/** Returns the bytes charged to the node's budget while a request runs. */
export function sizeOfRequest(request: ClientRequest): number {
  return REQUEST_OVERHEAD_BYTES + payloadBytes(request);
}

function expiredRefusal(request: ClientRequest, remainingMs: number): KvError | undefined {
  if (remainingMs > 0) return undefined;
  const code = isWrite(request) ? 'KV_WRITE_TIMEOUT' : 'KV_READ_TIMEOUT';
  return new KvError(code, 'the request expired before it started; nothing was sent');
}

function fieldsRefusal(request: SnapshotRequest, settings: ClusterSettings): KvError | undefined {
  if (!needsSnapshots(request)) return undefined;
  if (request.turn !== undefined)
    return badUsage('a read with a turn can have no token, and allows no failures');
  return isAvailable(settings, 'snapshots') ? undefined : waitsForFinish('a snapshot');
}
