import type { DirectPart, Fallback } from '../../core/direct.js';
import { isWrite, type ClientRequest } from '../../core/operations.js';
import { withVersion } from '../../core/retry/retried-write.js';
import type { RoutedCaller } from '../../core/security/routed-caller.js';
import type { Lifetime } from '../../core/version/time-to-live.js';
import type { Version } from '../../core/version/version.js';
import { keepShapes } from '../../stdx/keep-shapes.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import { SAMPLE_REQUESTS } from '../input/key-requests.js';
import type { DirectPlan } from './direct-quorums.js';

type HeaderPlan = Pick<DirectPlan, 'fingerprint' | 'needed'> & {
  readonly map: { readonly epoch: number };
};

/** Tells a replica the client's plan, and its own role in it. */
export class PartHeader implements DirectPart {
  readonly role: DirectPart['role'];
  readonly epoch: number;
  readonly replicas: number;
  readonly needed: number;
  readonly nowMs: number;
  waitedMs: number | undefined = undefined;
  missed: string | undefined = undefined;

  constructor(role: DirectPart['role'], plan: HeaderPlan, nowMs: number) {
    this.role = role;
    this.epoch = plan.map.epoch;
    this.replicas = plan.fingerprint;
    this.needed = plan.needed;
    this.nowMs = nowMs;
  }
}

/** What one replica is asked. */
export class PartRequest {
  readonly kind: ClientRequest['kind'];
  readonly namespace: string;
  readonly level: string;
  readonly trace = false;
  readonly caller: RoutedCaller | undefined;
  readonly direct: PartHeader;
  key: Uint8Array;
  value: Uint8Array | undefined = undefined;
  readonly version: Version | undefined = undefined;
  readonly ttlMs: number | undefined = undefined;
  readonly expiresAtMs: Lifetime['expiresAtMs'] = undefined;

  /** The kind is that of the whole operation, or `exists`. */
  constructor(whole: ClientRequest, kind: ClientRequest['kind'], direct: PartHeader) {
    this.kind = kind;
    this.namespace = whole.namespace;
    this.level = whole.level;
    this.caller = whole.caller;
    this.direct = direct;
    this.key = whole.key;
    if (kind !== whole.kind) return;
    if (whole.kind === 'put' || whole.kind === 'delete') this.version = whole.version;
    if (whole.kind !== 'put') return;
    this.value = whole.value;
    this.ttlMs = whole.ttlMs;
    this.expiresAtMs = whole.expiresAtMs;
  }

  get request(): ClientRequest {
    return this as ClientRequest;
  }

  /** Gives a write that may not have left yet its own bytes. */
  detach(): void {
    if (this.value !== undefined) this.value = copyOf(this.value);
    if (this.version !== undefined) this.keepKey();
  }

  /** Copies the key, which the caller may change once it has its result. */
  keepKey(): void {
    this.key = copyOf(this.key);
  }
}

/** What a coordinator is asked instead. */
export function withFallback(request: ClientRequest, fallback: Fallback): ClientRequest {
  return { ...request, fallback };
}

for (const sample of SAMPLE_REQUESTS) {
  const version = { ms: NaN, logical: 0, writerHi: NaN, writerLo: NaN };
  const request = isWrite(sample) ? withVersion(sample, version) : sample;
  const header = new PartHeader('plain', { map: { epoch: 0 }, fingerprint: NaN, needed: 0 }, NaN);
  const fallback = { reason: 'level', lostMs: NaN, isCounted: false } as const;
  keepShapes(new PartRequest(request, request.kind, header), withFallback(request, fallback));
}

function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = transientBytes(bytes.length);
  copy.set(bytes);
  return copy;
}
