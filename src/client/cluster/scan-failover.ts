import { badUsage, KvError, type ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { LIMIT_PROBE_MS } from '../../core/rate-limit.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { Version } from '../../core/version/version.js';
import { pause } from '../../env/pause.js';
import { formatAddress } from '../../stdx/address.js';
import { Backoff } from '../../stdx/backoff.js';
import { onAbort } from '../../stdx/on-abort.js';
import type { ReadCache } from '../hot/read-cache.js';
import type { RetryLoop } from '../operations/retry-loop.js';
import type { ClientOptions, ReadOptions } from '../options.js';
import { allRoutes, isLocal, type RouteSources } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import type { ClusterPin } from './cluster-pin.js';
import { failOver } from './fail-over.js';
import { mergeErrors } from './merge-errors.js';
import type { NodeRanking } from './node-ranking.js';
import type { RingCopy } from './ring-copy.js';

/** The parts of a client that a scan uses. */
export interface PageSource {
  readonly options: ClientOptions;
  readonly sources: RouteSources;
  readonly ring: RingCopy;
  readonly pin: ClusterPin;
  readonly ranking: NodeRanking;
  readonly retryLoop: RetryLoop;
  readonly cache: ReadCache;
  /** False in a router, which passes a rate limit's refusal to its caller. */
  readonly waitsForLimits: boolean;
  /** Orders the client's later writes after a version that it has read. */
  readonly observe: (version: Version) => void;
}

/** Errors that waiting does not cure, but that another node may not have. */
const OF_ONE_NODE: readonly ErrorCode[] = [
  'KV_NOT_A_KV_NODE',
  'KV_PLAN_REFUSED',
  'KV_CLUSTER_MISMATCH',
  'KV_CLOCK_SKEW',
  'KV_STORE_FAILED',
];

const LONGEST_ATTEMPT_MS = 30_000;
const SHORTEST_ATTEMPT_MS = 50;

/**
 * Fetches one page from the first node that can serve it, retrying until the timeout.
 * @throws KvError
 */
export async function fetchPage(
  source: PageSource,
  request: ScanRequest,
  { signal, timeoutMs }: ReadOptions,
): Promise<ScanResult> {
  const { clock, random } = source.options;
  const totalMs = timeoutMs ?? source.options.timeoutMs ?? LIMITS.clientTotalMs;
  const deadlineMs = clock.monotonicMs() + totalMs;
  const leftMs = (): number => deadlineMs - clock.monotonicMs();
  const backoff = new Backoff(random);
  const errors = new Map<ClientConnection, KvError>();
  const movesOn = (error: KvError, node: ClientConnection): boolean => {
    // Another node would admit a limited scan, and so multiply the limit.
    if (error.code === 'KV_RATE_LIMITED') return false;
    throwIfCancelled(signal);
    // An attempt that the deadline cut short says less than the one before it.
    if (error.code !== 'KV_READ_TIMEOUT' || !errors.has(node)) errors.set(node, error);
    return mayPass(error) || OF_ONE_NODE.includes(error.code);
  };
  const policy = { movesOn, isOver: () => leftMs() <= 0, exhausted: () => undefined };
  for (;;) {
    const routes = await cancellable(() => routesFor(source, request, leftMs()), signal);
    // Leave time for another node, if there is one.
    const shareMs = Math.min(routes.length > 1 ? totalMs / 2 : totalMs, LONGEST_ATTEMPT_MS);
    const fetchFrom = async (node: ClientConnection): Promise<ScanResult | undefined> => {
      for (;;) {
        const ms = Math.min(shareMs, leftMs());
        const reply = await cancellable(() => attempt(source, { node, request, ms }), signal);
        if (!(reply instanceof KvError)) return reply;
        const waitMs = Math.max(1, reply.retryAfterMs ?? 0);
        const mayWait = reply.code === 'KV_RATE_LIMITED' && source.waitsForLimits;
        if (!mayWait || leftMs() < waitMs + SHORTEST_ATTEMPT_MS) throw reply;
        await pause(clock, Math.min(waitMs, LIMIT_PROBE_MS), signal);
      }
    };
    const page = await failOver(routes, fetchFrom, policy);
    if (page !== undefined) return page;
    const all = [...errors.values()];
    const replied = all.find((error) => mayPass(error) && error.code !== 'KV_UNREACHABLE');
    // Even with `failFast`, a scan that has begun waits for a node to restart.
    const isWorthWaiting =
      replied !== undefined ||
      all.some((error) =>
        request.cursor === '' ? source.retryLoop.mayPass(error) : mayPass(error),
      );
    if (!isWorthWaiting || leftMs() < 2 * SHORTEST_ATTEMPT_MS) throw replied ?? mergeErrors(all);
    const restMs = Math.min(backoff.nextMs(), leftMs() / 2);
    await pause(clock, restMs, signal);
  }
}

/** @throws KvError KV_CANCELLED */
export function throwIfCancelled(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw cancelled(signal);
}

/** A scan that meets a corrupt record starts to heal it. */
function mayPass({ row, code }: KvError): boolean {
  return row.retryable || code === 'KV_CORRUPT';
}

async function routesFor(
  { options, sources, ring, ranking, pin }: PageSource,
  { tag, namespace, level }: ScanRequest,
  leftMs: number,
): Promise<readonly ClientConnection[]> {
  if (!pin.isSettled) await pin.choose(leftMs);
  if (isLocal(level) || options.routing !== 'any') ring.keepFresh();
  if (isLocal(level) && ring.map === undefined) await ring.known(leftMs);
  const routes = allRoutes({ key: tag, namespace, level }, sources);
  // The ranges of different tags spread over their replicas, as reads do.
  const [best] = routes;
  if (
    tag.length > 0 &&
    best !== undefined &&
    sources.connections.isReady(best) &&
    !ranking.isSilent(best)
  )
    return routes;
  // Stay with the node that replied last: the advertised addresses may be out of reach.
  return ranking.of(routes).filter((node) => routes.includes(node));
}

async function attempt(
  { ranking, pin, cache, observe }: PageSource,
  {
    node,
    request,
    ms,
  }: { readonly node: ClientConnection; readonly request: ScanRequest; readonly ms: number },
): Promise<ScanResult | KvError> {
  if (node.scan === undefined) return badUsage('the transport of this client cannot scan');
  ranking.recordSent(node);
  try {
    const page = await node.scan(request, ms);
    const foreign = pin.admit(formatAddress(node.endpoint), page.clusterId);
    if (foreign !== undefined) return foreign;
    ranking.recordReply(node);
    for (const { key, version } of page.entries) {
      observe(version);
      cache.observeScanned(request.namespace, key, version);
    }
    return page;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    ranking.failed(node, error);
    return error;
  }
}

function cancellable<T>(work: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work();
  return new Promise((resolve, reject) => {
    throwIfCancelled(signal);
    const forget = onAbort(signal, () => reject(cancelled(signal)));
    work().finally(forget).then(resolve, reject);
  });
}

function cancelled({ reason }: AbortSignal): KvError {
  return new KvError('KV_CANCELLED', 'the scan was cancelled', { cause: reason });
}
