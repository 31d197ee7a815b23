import { badUsage, expected, KvError, type ErrorCode } from '../../core/errors.js';
import { waitsForFinish } from '../../core/features.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { ChangesRequest, ChangesResult } from '../../core/feed/feed-messages.js';
import { LIMITS } from '../../core/limits.js';
import { LIMIT_PROBE_MS } from '../../core/rate-limit.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import { leaseRefusal, type LeaseRequest, type SnapshotLease } from '../../core/snapshot.js';
import type { Version } from '../../core/version/version.js';
import { formatAddress } from '../../stdx/address.js';
import { assert } from '../../stdx/assert.js';
import { Backoff } from '../../stdx/backoff.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { memoize } from '../../stdx/memoize.js';
import { onAbort } from '../../stdx/on-abort.js';
import type { ReadCache } from '../hot/read-cache.js';
import { noTimeLeft } from '../input/requests.js';
import type { RetryLoop } from '../operations/retry-loop.js';
import type { ClientOptions, ReadOptions } from '../options.js';
import { allRoutes, ANYWHERE, rackPageRoute, type RouteSources } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import { addKeyTexts, type KeyVersions } from '../versions.js';
import type { ClusterPin } from './cluster-pin.js';
import { failOver } from './fail-over.js';
import { mergeErrors } from './merge-errors.js';
import type { NodeRanking } from './node-ranking.js';
import type { OwnRack } from './own-rack.js';
import type { RingCopy } from './ring-copy.js';

/** The parts of a client that a scan uses. */
export interface PageSource {
  readonly options: ClientOptions;
  readonly sources: RouteSources;
  readonly rack?: OwnRack | undefined;
  readonly ring: RingCopy;
  readonly pin: ClusterPin;
  readonly ranking: NodeRanking;
  readonly retryLoop: RetryLoop;
  readonly cache: ReadCache;
  /** False in a router, which passes a rate limit's refusal to its caller. */
  readonly waitsForLimits: boolean;
  readonly isClosed: () => boolean;
  /** The open snapshot in which the scan reads. */
  readonly token?: string | undefined;
  /** Orders the client's later writes after a version that it has read. */
  readonly observe: (version: Version) => void;
}

/** Errors that waiting does not cure, but that another node may not have. */
const OF_ONE_NODE: readonly ErrorCode[] = [
  'KV_NOT_A_KV_NODE',
  'KV_FORMAT_UNKNOWN',
  'KV_CLUSTER_MISMATCH',
  'KV_CLOCK_SKEW',
  'KV_STORE_FAILED',
  'KV_IDENTITY_REMOVED',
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
  options: ReadOptions,
): Promise<ScanResult> {
  const send: PageCall<ScanResult>['send'] = (node, ms) => node.scan?.(request, ms);
  const { page, node } = await fetchTraced(source, { operation: 'scan', request, send }, options);
  // An older node or router ignores the token.
  if (request.snapshot !== undefined && page.cutMs === undefined)
    throw waitsForFinish('a snapshot');
  source.rack?.countRead(node, valueBytesOf(page.entries));
  observeAll(source, request.namespace, page.entries);
  return page;
}

/** Like `fetchPage`, for a call on a snapshot. @throws KvError */
export async function fetchLease(
  source: PageSource,
  request: LeaseRequest,
  options: ReadOptions,
): Promise<SnapshotLease> {
  const refusal = leaseRefusal(request);
  if (refusal !== undefined) throw refusal;
  const send: PageCall<SnapshotLease>['send'] = (node, ms) => node.lease?.(request, ms);
  const place = { ...ANYWHERE, namespace: request.namespace, tag: new Uint8Array(0), cursor: '' };
  const { page } = await fetchWithFailover(
    source,
    { operation: 'scan', request: place, send },
    options,
  );
  return page;
}

/** Closes a snapshot that a call has opened for itself. If that fails, its lease ends it. */
export async function closeLease(
  source: PageSource,
  lease: Pick<LeaseRequest, 'namespace' | 'token'>,
): Promise<void> {
  if (source.isClosed()) return;
  const request = { ...lease, action: 'close' } as const;
  await fetchLease(source, request, { timeoutMs: LIMITS.requestMs }).catch(expected);
}

/** For each client, the nodes that hold the streams of its feeds, by the end of the next cursor. */
const streamHolders = memoize(
  (_: NodeRanking) =>
    new LruCache<string, ClientConnection>({ maxEntries: 4 * FEED_LIMITS.streams }),
);

/** Like `fetchPage`. It stays with one node, because another would repeat changes. @throws KvError */
export async function fetchChanges(
  source: PageSource,
  request: ChangesRequest,
  options: ReadOptions,
): Promise<ChangesResult> {
  const holders = streamHolders(source.ranking);
  const nameOf = (cursor: string): string => `${cursor.slice(0, 32)}${cursor.slice(-8)}`;
  const preferred = holders.get(nameOf(request.cursor));
  holders.delete(nameOf(request.cursor));
  const send: PageCall<ChangesResult>['send'] = (node, ms) => node.changes?.(request, ms);
  const call = { request: { tag: new Uint8Array(0), level: '', ...request }, send, preferred };
  const { page, node } = await fetchTraced(source, { operation: 'changes', ...call }, options);
  // The cursor has a position for each member, so a new length means that one has joined or left.
  if (
    request.follow &&
    request.cursor !== '' &&
    page.isCaughtUp &&
    page.cursor.length !== request.cursor.length
  )
    source.ring.renew();
  holders.set(nameOf(page.cursor), node);
  source.rack?.countRead(node, valueBytesOf(page.changes));
  observeAll(source, request.namespace, page.changes);
  return page;
}

function valueBytesOf(entries: readonly { readonly value?: Uint8Array | undefined }[]): number {
  return entries.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}

function observeAll(
  { observe, cache }: PageSource,
  namespace: string,
  entries: readonly ({ readonly key: Uint8Array } & KeyVersions)[],
): void {
  for (const entry of entries) {
    const { key, version } = entry;
    addKeyTexts(entry);
    if (version === undefined) continue;
    observe(version);
    cache.observeScanned(namespace, key, version);
  }
}

interface PageCall<P> {
  readonly operation: 'scan' | 'changes';
  readonly request: Pick<ScanRequest, 'tag' | 'namespace' | 'level' | 'cursor'> & {
    readonly follow?: boolean;
  };
  /** Returns undefined if the transport lacks the call. */
  readonly send: (node: ClientConnection, timeoutMs: number) => Promise<P> | undefined;
  /** The node to try first. */
  readonly preferred?: ClientConnection | undefined;
}

const fetchTraced: typeof fetchWithFailover = async (source, call, options) => {
  const tracer = source.options.transport.operationTracer;
  const fetch = () => fetchWithFailover(source, call, options);
  if (tracer?.isActive() !== true) return await fetch();
  const { namespace, level } = call.request;
  const message = { operation: call.operation, namespace, key: undefined, level };
  let node: ClientConnection | undefined;
  // Subscribers get the page, without the connection that served it.
  const page = await tracer.trace(message, async () => {
    const fetched = await fetch();
    node = fetched.node;
    return fetched.page;
  });
  assert(node !== undefined, 'a tracer runs its operation');
  return { page, node };
};

async function fetchWithFailover<P extends { readonly clusterId: string }>(
  source: PageSource,
  { operation, request, send, preferred }: PageCall<P>,
  { signal, timeoutMs }: ReadOptions,
): Promise<{ readonly page: P; readonly node: ClientConnection }> {
  const { clock, random } = source.options;
  const totalMs = timeoutMs ?? source.options.timeoutMs ?? LIMITS.clientTotalMs;
  if (totalMs <= 0) throw noTimeLeft('KV_READ_TIMEOUT');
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
    const ranked = await cancellable(
      () => routesFor(source, { operation, request }, leftMs()),
      signal,
    );
    const routes = ranked.toSorted((a, b) => Number(b === preferred) - Number(a === preferred));
    // Leave time for another node, if there is one.
    const shareMs = Math.min(routes.length > 1 ? totalMs / 2 : totalMs, LONGEST_ATTEMPT_MS);
    const fetchFrom = async (
      node: ClientConnection,
    ): Promise<{ page: P; node: ClientConnection } | undefined> => {
      for (;;) {
        const ms = Math.min(shareMs, leftMs());
        const reply = await cancellable(() => attempt(source, { node, send, ms }), signal);
        if (!(reply instanceof KvError)) return { page: reply, node };
        const waitMs = Math.max(1, reply.retryAfterMs ?? 0);
        const mayWait = reply.code === 'KV_RATE_LIMITED' && source.waitsForLimits;
        if (!mayWait || leftMs() < waitMs + SHORTEST_ATTEMPT_MS) throw reply;
        await source.retryLoop.pause(Math.min(waitMs, LIMIT_PROBE_MS), signal);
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
    await source.retryLoop.pause(restMs, signal);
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
  { sources, rack, ring, ranking, pin }: PageSource,
  { operation, request }: Pick<PageCall<unknown>, 'operation' | 'request'>,
  leftMs: number,
): Promise<readonly ClientConnection[]> {
  const { tag, namespace, follow = false } = request;
  // A feed promises the same on every node.
  const { level } = operation === 'scan' ? request : ANYWHERE;
  if (!pin.isSettled) await pin.choose(leftMs);
  if (follow) ring.keepFresh();
  if (ring.prepareFor(level)) await ring.known(leftMs);
  const place = { key: tag, namespace, level };
  if (rack?.isStarted === false) await rack.start(place);
  // A follower may outlive its endpoints, so it falls back on the other members.
  const members = follow && !sources.map ? allRoutes(place, { ...sources, map: ring.map }) : [];
  const routes = [...allRoutes(place, sources), ...members];
  const own = rackPageRoute(place, sources);
  if (own !== undefined && !ranking.isSilent(own)) return [...new Set([own, ...routes])];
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

async function attempt<P extends { readonly clusterId: string }>(
  { ranking, pin }: PageSource,
  {
    node,
    send,
    ms,
  }: Pick<PageCall<P>, 'send'> & { readonly node: ClientConnection; readonly ms: number },
): Promise<P | KvError> {
  ranking.recordSent(node);
  try {
    const page = await send(node, ms);
    if (page === undefined) return badUsage('the transport of this client cannot scan');
    const foreign = pin.admit(formatAddress(node.endpoint), page.clusterId);
    if (foreign !== undefined) return foreign;
    ranking.recordReply(node);
    return page;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    // Unlike a page, an error does not name the cluster that it came from.
    const isRefusal = !error.row.retryable || error.reason === 'other-node';
    const failure = (isRefusal ? await pin.explainRefusal(node, ms) : undefined) ?? error;
    ranking.failed(node, failure);
    return failure;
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
