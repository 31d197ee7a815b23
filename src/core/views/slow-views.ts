import { badUsage, type KvError } from '../errors.js';
import type { DescribeView } from './describe-views.js';

export const SLOW_LIMITS = {
  /** A server keeps the slowest requests of each period, and fewer once the period is not recent. */
  periodMs: 10_000,
  perRecentPeriod: 20,
  recentMs: 300_000,
  perOlderPeriod: 3,
  keptMs: 3_600_000,
  keyBytes: 128,
  textLength: 128,
  waits: 4,
  defaultRows: 20,
  maxRows: 1_000,
} as const;

/** The most entries that a record can hold. */
export const SLOW_ENTRIES_MAX =
  (SLOW_LIMITS.recentMs / SLOW_LIMITS.periodMs + 2) * SLOW_LIMITS.perRecentPeriod +
  ((SLOW_LIMITS.keptMs - SLOW_LIMITS.recentMs) / SLOW_LIMITS.periodMs) * SLOW_LIMITS.perOlderPeriod;

/** A profile must end within the longest deadline of a call, even if another node forwards it. */
export const PROFILE_MS = { min: 100, byDefault: 10_000, max: 45_000 } as const;

/** What a request can wait for. docs/reference/latency.md explains each kind. */
export type WaitKind =
  | 'read'
  | 'write'
  | 'no-reply'
  | 'contention'
  | 'stall'
  | 'unread'
  | 'coordinator'
  | 'routing'
  | 'other';

export interface RequestWait {
  /** A `WaitKind`, or one of a later release. */
  readonly kind: string;
  /** Empty for a wait in the server that measured the request. */
  readonly node: string;
  readonly ms: number;
}

/** A request that took longer than the latency target. `slow.proto` describes the fields. */
export interface SlowRequest {
  readonly atMs: number;
  readonly tookMs: number;
  readonly protocol: string;
  readonly operation: string;
  readonly client: string;
  readonly clientName?: string | undefined;
  readonly user?: string | undefined;
  readonly namespace: string;
  readonly namespaceId?: number | undefined;
  readonly key?: Uint8Array | undefined;
  readonly keyBytes: number;
  readonly sizeBytes: number;
  readonly level: string;
  readonly outcome: string;
  readonly waits: readonly RequestWait[];
  readonly router?: string | undefined;
}

export interface SlowQuery {
  readonly sinceMs?: number | undefined;
  readonly limit?: number | undefined;
}

export interface SlowView {
  readonly requests: readonly SlowRequest[];
  readonly targetMs: number;
}

/** Returns the `limit` slowest requests, slowest first. */
export function slowest<T extends Pick<SlowRequest, 'tookMs'>>(
  all: readonly T[],
  limit: number,
): T[] {
  return all.toSorted((a, b) => b.tookMs - a.tookMs).slice(0, limit);
}

interface Viewer {
  readonly user: string | undefined;
  /** Both rights are those in the request's namespace. */
  readonly mayRead: boolean;
  readonly mayOperate: boolean;
}

/** The namespaces that exist at one moment. */
export type NamespaceIds = readonly Pick<DescribeView['namespaces'][number], 'name' | 'id'>[];

/** Returns 0 if no namespace has the name. */
export function namespaceIdIn(namespaces: NamespaceIds, name: string): number {
  return namespaces.find((one) => one.name === name)?.id ?? 0;
}

/** Removes the key of a request whose namespace has been dropped, even if another has its name now. */
export function withoutDroppedKey(request: SlowRequest, namespaces: NamespaceIds): SlowRequest {
  const isCurrent = request.namespaceId === namespaceIdIn(namespaces, request.namespace);
  return isCurrent ? request : { ...request, key: undefined, namespaceId: 0 };
}

/** The namespace whose roles apply to a request. Without one, only roles in all namespaces do. */
export function rolesScopeOf({ namespace, namespaceId }: SlowRequest): string | undefined {
  return namespaceId === 0 ? undefined : namespace;
}

/** Only readers see a key. A tenant of other namespaces does not see who sent the request either. */
export function visibleTo(
  { user, mayRead, mayOperate }: Viewer,
  request: SlowRequest,
): SlowRequest {
  if (mayRead) return request;
  const keyless = { ...request, key: undefined };
  if (mayOperate || user === request.user) return keyless;
  return { ...keyless, client: '(hidden)', clientName: undefined, user: undefined };
}

export function profileRefusal(durationMs: number): KvError | undefined {
  const { min, max } = PROFILE_MS;
  if (durationMs >= min && durationMs <= max) return undefined;
  return badUsage(`the duration of a profile must be from ${min}ms to ${max / 1000}s`);
}
