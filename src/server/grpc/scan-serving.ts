import type { handleServerStreamingCall, ServerWritableStream } from '@grpc/grpc-js';
import { canonicalLevel } from '../../core/consistency-level.js';
import { KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { ChangesResult, FeedReader, KeyChange } from '../../core/feed/feed-messages.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { ScannedKey, ScanResult } from '../../core/scan/scan-messages.js';
import type { ChangesRequest, ChangesResponse, ScanRequest } from '../../generated/kv/v1/kv.js';
import { changesToMessage } from '../../rpc/wire/feed-message.js';
import { remainingOf, untilDeadline } from './call-deadline.js';
import type { DataServiceEnv } from './data-service-env.js';
import type { PageBudget } from './page-budget.js';
import { PagedCalls } from './paged-call.js';

/** A call whose pages count against the budget. */
interface BudgetedCall<Q, R> {
  readonly call: ServerWritableStream<Q, R>;
  readonly ended: AbortSignal;
  readonly reader: FeedReader;
  readonly send: (page: R, bytes: number) => Promise<void>;
}

/** The rest of the caller's time is for delivering the page, or the reason that it failed. */
const WORK_SHARE = 0.9;
/** An entry's version, expiry and field headers. */
const ENTRY_BYTES = 24;

/** Serves `Scan` and `Changes`. A page is read only after the previous one is sent. */
export function pageHandlers(
  env: DataServiceEnv,
  budget: PageBudget,
): {
  readonly scan: handleServerStreamingCall<ScanRequest, ScanResult>;
  readonly changes: handleServerStreamingCall<ChangesRequest, ChangesResponse>;
} {
  const handler = <Q, R>(
    what: string,
    sendPages: (env: DataServiceEnv, call: BudgetedCall<Q, R>) => Promise<void>,
  ): handleServerStreamingCall<Q, R> => {
    const calls = new PagedCalls<Q, R>(env, what, SCAN_LIMITS.streams);
    return (call) =>
      calls.serve(call, (paged) => {
        const { owner, ended } = paged;
        const holder = {
          owner,
          get patienceMs(): number {
            return patienceOf(untilDeadline(call, env.clock.wallMs()));
          },
          evict: () => paged.evict(calls.overloaded()),
        };
        const release = (): void => budget.release(holder);
        const reserve = (waitMs: number): Promise<boolean> => budget.reserve(holder, waitMs, ended);
        const send = (page: R, bytes: number): Promise<void> => {
          budget.charge(holder, bytes);
          return paged.send(page).then(release);
        };
        const reader = { reserve, ...owner };
        return sendPages(env, { call, ended, send, reader }).finally(release);
      });
  };
  return { scan: handler('scans', sendScan), changes: handler('change feeds', sendChanges) };
}

/** A call with a short deadline has someone waiting for it. Any other can use most of its time. */
function patienceOf(leftMs: number): number {
  const { shortCallMs, max } = SCAN_LIMITS.patienceMs;
  return leftMs < shortCallMs ? leftMs / 8 : Math.min(max, 0.75 * leftMs);
}

async function sendScan(
  { facade, clock, identify }: DataServiceEnv,
  { call, ended, reader, send }: BudgetedCall<ScanRequest, ScanResult>,
): Promise<void> {
  const { request } = call;
  const { caller } = identify(call);
  const namespace = request.namespace || DEFAULT_NAMESPACE.name;
  let { cursor } = request;
  let keysLeft = request.limit || Infinity;
  // A page in a variable of the loop would stay in memory, beside its encoding and after it.
  const deliver = (page: ScanResult): Promise<void> => {
    cursor = page.cursor;
    keysLeft -= page.entries.length;
    return send(page, bytesOf(page.entries));
  };
  for (let pagesLeft = request.maxPages || Infinity; pagesLeft > 0 && keysLeft > 0; pagesLeft--) {
    const leftMs = Math.min(untilDeadline(call, clock.wallMs()), 2 * SCAN_LIMITS.patienceMs.max);
    if (!(await reader.reserve(leftMs * WORK_SHARE))) {
      if (ended.aborted) return;
      throw new KvError(
        'KV_OVERLOADED',
        'other scans and feeds hold the memory for pages; retry later',
      );
    }
    const pageSize = Math.min(keysLeft, request.pageSize || SCAN_LIMITS.partitionRecords);
    const next = { ...request, namespace, cursor, pageSize, level: canonicalLevel(request.level) };
    const pageMs = remainingOf(call, clock.wallMs(), SCAN_LIMITS.pageMs);
    await facade.scan(next, pageMs * WORK_SHARE, caller).then(deliver);
    if (cursor === '' || ended.aborted) return;
  }
}

async function sendChanges(
  { facade, clock, identify }: DataServiceEnv,
  { call, ended, reader, send }: BudgetedCall<ChangesRequest, ChangesResponse>,
): Promise<void> {
  const { caller } = identify(call);
  const { maxPages, namespace, ...rest } = call.request;
  let request = { ...rest, namespace: namespace || DEFAULT_NAMESPACE.name };
  let pagesLeft = maxPages || Infinity;
  const leftMs = (): number => remainingOf(call, clock.wallMs(), FEED_LIMITS.pageMs) * WORK_SHARE;
  const deliver = (page: ChangesResult): Promise<void> => {
    pagesLeft = page.isCaughtUp && !request.follow ? 0 : pagesLeft - 1;
    request = { ...request, cursor: page.cursor, continues: true };
    return send(changesToMessage(page), bytesOf(page.changes));
  };
  // A router learns a page's size only when it has the page. Without memory, it drops that page.
  const fetch = async (): Promise<ChangesResult | undefined> => {
    const page = await facade.changes(request, leftMs(), { caller, reader });
    const isSmall = bytesOf(page.changes) <= SCAN_LIMITS.smallPageBytes;
    return isSmall || (await reader.reserve(0)) ? page : undefined;
  };
  const awaitMemory = async (): Promise<void> => {
    const { cursor } = request;
    while (pagesLeft > 0 && !ended.aborted && !(await reader.reserve(leftMs() / 2)))
      await deliver({ changes: [], cursor, isCaughtUp: false, clusterId: facade.clusterId() });
  };
  while (pagesLeft > 0 && !ended.aborted)
    await fetch().then((page) => (page === undefined ? awaitMemory() : deliver(page)));
}

function bytesOf(entries: readonly (KeyChange | ScannedKey)[]): number {
  let bytes = 0;
  for (const { key, value, siblings = [], context } of entries) {
    bytes += ENTRY_BYTES + key.length + value.length + (context?.length ?? 0);
    for (const one of siblings) if (one.value !== value) bytes += ENTRY_BYTES + one.value.length;
  }
  return bytes;
}
