import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { ClientRequest } from '../../core/operations.js';
import type { ClusterSettings } from '../../core/settings.js';
import { keyRefusal, valueRefusal } from '../../core/size-refusals.js';
import { highestOf } from '../../core/version/hlc.js';
import { ttlRefusal } from '../../core/version/time-to-live.js';
import type { Clock } from '../../env/clock.js';
import { formatDuration } from '../../stdx/duration.js';
import { REQUEST_OVERHEAD_BYTES } from '../admission/byte-budget.js';
import type { HlcService, LivenessService, MetadataService, Readiness } from '../services.js';

export interface RequestValidatorParts {
  readonly clock: Clock;
  readonly hlc: Pick<HlcService, 'read'>;
  readonly metadata: MetadataService;
  readonly liveness: LivenessService;
  readonly readiness: Readiness;
}

/** The part of its life that a value may lose to a stamp that is old. */
const LOST_LIFE_MAX = 1 / 10;

/** Decides which client requests are taken on at all, before anything is planned or sent. */
export class RequestValidator {
  readonly #parts: RequestValidatorParts;

  constructor(parts: RequestValidatorParts) {
    this.#parts = parts;
  }

  /** Why the request is refused; undefined when it may run. */
  refusalOf(request: ClientRequest, remainingMs: number): KvError | undefined {
    const refusal = this.#parts.readiness.refusesClients();
    if (refusal !== undefined) return refusal;
    const metadata = this.#parts.metadata.current()?.metadata;
    if (metadata === undefined)
      return new KvError('KV_NOT_READY', 'the node has not entered its cluster yet');
    const { settings } = metadata;
    return (
      this.#ownClockRefusal(settings) ??
      expiredRefusal(request, remainingMs) ??
      keyRefusal(request.key) ??
      this.#writeRefusal(request, settings) ??
      this.#shortLifeRefusal(request, metadata)
    );
  }

  /** A node whose clock is far off would stamp writes, and judge expiry, wrongly for everybody. */
  #ownClockRefusal({ clockSkewMaxMs }: ClusterSettings): KvError | undefined {
    const offsetMs = this.#parts.liveness.clockOffsetMs();
    if (offsetMs === undefined || Math.abs(offsetMs) <= clockSkewMaxMs) return undefined;
    const side = offsetMs > 0 ? 'ahead of' : 'behind';
    return new KvError(
      'KV_CLOCK_SKEW',
      `the clock of this node is ${formatDuration(Math.abs(offsetMs))} ${side} its peers, the bound is ${formatDuration(clockSkewMaxMs)}; it does not coordinate until the clock is set`,
    );
  }

  #writeRefusal(request: ClientRequest, settings: ClusterSettings): KvError | undefined {
    if (request.kind !== 'put' && request.kind !== 'delete') return undefined;
    const skew = this.#versionRefusal(request.version?.ms, settings);
    if (skew !== undefined || request.kind === 'delete') return skew;
    return (
      valueRefusal(request.value, settings.valueBytesMax) ??
      this.#ttlRefusal(request.ttlMs, settings)
    );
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
      `the version of the write is ${formatDuration(aheadMs)} ahead of the clock of this node, the bound is ${formatDuration(clockSkewMaxMs)}; set the clock of the client`,
    );
  }

  /**
   * The life of a value is counted from its stamp: when that is of a slow clock, it may be over before the write is acknowledged. So whoever
   * brings one that is too old is told the time, and stamps it again. But an old stamp may also be that of an operation that goes on for long:
   * after an attempt with an unknown outcome it has to keep it, and would fail. So it is refused only where the loss matters.
   */
  #shortLifeRefusal(request: ClientRequest, { namespaces }: ClusterMetadata): KvError | undefined {
    if (request.kind !== 'put' || request.version === undefined) return undefined;
    const namespace = namespaces.find(({ name }) => name === request.namespace);
    const lifeMs = request.ttlMs ?? namespace?.defaultTtlMs;
    if (lifeMs === undefined) return undefined;
    // Not the own clock alone, which may not have been compared yet; nor ahead of it, since the next stamp is held against it.
    const nowMs = Math.min(this.#parts.hlc.read().ms, this.#parts.clock.wallMs());
    const behindMs = nowMs - request.version.ms;
    if (behindMs <= Math.max(LIMITS.clientTotalMs, lifeMs * LOST_LIFE_MAX)) return undefined;
    return new KvError(
      'KV_SUPERSEDED',
      `the version of the write is ${formatDuration(behindMs)} behind the clock of this node, and its value would expire that much too early; it was not applied`,
      { supersededBy: highestOf(nowMs - 1) },
    );
  }

  #ttlRefusal(ttlMs: number | undefined, { clockSkewMaxMs }: ClusterSettings): KvError | undefined {
    if (ttlMs === undefined) return undefined;
    return ttlRefusal(ttlMs, this.#parts.clock.wallMs() + clockSkewMaxMs);
  }
}

/** What a request costs of the budget of a node while it runs. */
export function sizeOfRequest(request: ClientRequest): number {
  const valueBytes = request.kind === 'put' ? request.value.length : 0;
  return REQUEST_OVERHEAD_BYTES + request.key.length + valueBytes;
}

function expiredRefusal({ kind }: ClientRequest, remainingMs: number): KvError | undefined {
  if (remainingMs > 0) return undefined;
  const code = kind === 'put' || kind === 'delete' ? 'KV_WRITE_TIMEOUT' : 'KV_READ_TIMEOUT';
  return new KvError(code, 'the request expired before it was begun; nothing was sent');
}
