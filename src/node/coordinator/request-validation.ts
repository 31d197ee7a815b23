import { KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { modeRefusal } from '../../core/mode-rules.js';
import {
  isWrite,
  payloadBytes,
  type ClientRequest,
  type TransactRequest,
} from '../../core/operations.js';
import type { ClusterSettings } from '../../core/settings.js';
import { keyRefusal, valueRefusal } from '../../core/size-refusals.js';
import { transactionRefusal } from '../../core/transaction.js';
import { ttlRefusal } from '../../core/version/time-to-live.js';
import type { Clock } from '../../env/clock.js';
import { formatDuration } from '../../stdx/duration.js';
import { REQUEST_OVERHEAD_BYTES } from '../admission/byte-budget.js';
import { notJoined } from '../joined-view.js';
import type { LivenessService, MetadataService, Readiness } from '../services.js';

export interface RequestValidatorParts {
  readonly clock: Clock;
  readonly metadata: MetadataService;
  readonly liveness: LivenessService;
  readonly readiness: Readiness;
}

/** Validates client requests before anything is planned or sent. */
export class RequestValidator {
  readonly #parts: RequestValidatorParts;
  #namespaces:
    { readonly all: readonly Namespace[]; readonly byName: Map<string, Namespace> } | undefined;

  constructor(parts: RequestValidatorParts) {
    this.#parts = parts;
  }

  /** Returns the error to reject the request with, or undefined if it may run. */
  refusalOf(request: ClientRequest, remainingMs: number): KvError | undefined {
    const refusal = this.#parts.readiness.refusesClients();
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
        : keyRefusal(request.key)) ??
      (namespace === undefined ? undefined : modeRefusal(namespace, request)) ??
      this.#writeRefusal(request, settings)
    );
  }

  /**
   * A node with a badly skewed clock would assign wrong timestamps and expire values at the wrong
   * time for all clients.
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

  #writeRefusal(request: ClientRequest, settings: ClusterSettings): KvError | undefined {
    if (!isWrite(request)) return undefined;
    const skew = this.#versionRefusal(request.version?.ms, settings);
    if (skew !== undefined || request.kind !== 'put') return skew;
    return (
      valueRefusal(request.value, settings.valueBytesMax) ??
      this.#ttlRefusal(request.ttlMs, settings)
    );
  }

  #transactionRefusal(request: TransactRequest, settings: ClusterSettings): KvError | undefined {
    let refusal = transactionRefusal(request, settings.valueBytesMax);
    for (const write of request.writes)
      if (write.kind !== 'delete') refusal ??= this.#ttlRefusal(write.ttlMs, settings);
    return refusal;
  }

  #versionRefusal(
    stampMs: number | undefined,
    { clockSkewMaxMs }: ClusterSettings,
  ): KvError | undefined {
    if (stampMs === undefined) return undefined;
    const aheadMs = stampMs - this.#parts.clock.wallMs();
    if (aheadMs <= clockSkewMaxMs) return undefined;
    return new KvError(
      'KV_CLOCK_SKEW',
      `the write's version is ${formatDuration(aheadMs)} ahead of the clock of this node, the limit is ${formatDuration(clockSkewMaxMs)}; correct the client's clock`,
    );
  }

  #ttlRefusal(ttlMs: number | undefined, { clockSkewMaxMs }: ClusterSettings): KvError | undefined {
    if (ttlMs === undefined) return undefined;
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
