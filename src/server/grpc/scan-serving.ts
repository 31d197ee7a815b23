import type { handleServerStreamingCall, ServerWritableStream } from '@grpc/grpc-js';
import { canonicalLevel } from '../../core/consistency-level.js';
import { asKvError, KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { ScanResult } from '../../core/scan/scan-messages.js';
import type { ChangesRequest, ChangesResponse, ScanRequest } from '../../generated/kv/v1/kv.js';
import { changesToMessage } from '../../rpc/wire/feed-message.js';
import { onAbort } from '../../stdx/on-abort.js';
import { remainingOf } from './call-deadline.js';
import type { DataServiceEnv } from './data-service-env.js';
import { failure } from './failure.js';

type PageSender<Q, R> = (
  env: DataServiceEnv,
  call: ServerWritableStream<Q, R>,
  ended: AbortSignal,
) => Promise<void>;

/** The rest of the caller's time is for delivering the page, or the reason that it failed. */
const WORK_SHARE = 0.9;

/** Serves `Scan`. A page is read only after the previous one is sent, so a stream holds at most one. */
export function scanHandler(
  env: DataServiceEnv,
): handleServerStreamingCall<ScanRequest, ScanResult> {
  return pagedHandler(env, 'scans', sendScan);
}

/** Serves `Changes` in the same way. */
export function changesHandler(
  env: DataServiceEnv,
): handleServerStreamingCall<ChangesRequest, ChangesResponse> {
  return pagedHandler(env, 'change feeds', sendChanges);
}

function pagedHandler<Q, R>(
  env: DataServiceEnv,
  what: string,
  sendPages: PageSender<Q, R>,
): handleServerStreamingCall<Q, R> {
  let streams = 0;
  return (call) => {
    if (streams >= SCAN_LIMITS.streams) {
      const message = `the ${env.facade.router === undefined ? 'node' : 'router'} has too many open ${what}`;
      call.emit('error', failure(new KvError('KV_OVERLOADED', message)));
      return;
    }
    streams += 1;
    const ended = new AbortController();
    // The access gate reports a withdrawn role as an error on the call.
    for (const event of ['cancelled', 'error', 'close']) call.on(event, () => ended.abort(event));
    void sendPages(env, call, ended.signal)
      .then(
        () => call.end(),
        (error: unknown) => call.emit('error', failure(asKvError(error))),
      )
      .finally(() => {
        streams -= 1;
      });
  };
}

async function sendScan(
  { facade, clock, identify }: DataServiceEnv,
  call: ServerWritableStream<ScanRequest, ScanResult>,
  ended: AbortSignal,
): Promise<void> {
  const { request } = call;
  const { caller } = identify(call);
  const namespace = request.namespace || DEFAULT_NAMESPACE.name;
  let { cursor } = request;
  let keysLeft = request.limit || Infinity;
  for (let pagesLeft = request.maxPages || Infinity; pagesLeft > 0 && keysLeft > 0; pagesLeft--) {
    const pageSize = Math.min(keysLeft, request.pageSize || SCAN_LIMITS.pageEntries);
    const remainingMs = remainingOf(call, clock.wallMs()) * WORK_SHARE;
    const page = await facade.scan(
      { ...request, namespace, cursor, pageSize, level: canonicalLevel(request.level) },
      remainingMs,
      caller,
    );
    await send(call, page, ended);
    if (page.cursor === '' || ended.aborted) return;
    cursor = page.cursor;
    keysLeft -= page.entries.length;
  }
}

async function sendChanges(
  { facade, clock, identify }: DataServiceEnv,
  call: ServerWritableStream<ChangesRequest, ChangesResponse>,
  ended: AbortSignal,
): Promise<void> {
  const { caller } = identify(call);
  const { maxPages, namespace, ...rest } = call.request;
  let request = { ...rest, namespace: namespace || DEFAULT_NAMESPACE.name };
  for (let pagesLeft = maxPages || Infinity; pagesLeft > 0; pagesLeft--) {
    const page = await facade.changes(
      request,
      remainingOf(call, clock.wallMs(), FEED_LIMITS.pageMs) * WORK_SHARE,
      caller,
    );
    await send(call, changesToMessage(page), ended);
    if ((page.isCaughtUp && !request.follow) || ended.aborted) return;
    request = { ...request, cursor: page.cursor, continues: true };
  }
}

/** Resolves when the page has left or the stream has ended. Keepalive detects a dead reader. */
async function send<Q, R>(
  call: ServerWritableStream<Q, R>,
  page: R,
  ended: AbortSignal,
): Promise<void> {
  if (ended.aborted) return;
  await new Promise<void>((resolve) => {
    const forget = onAbort(ended, resolve);
    call.write(page, () => {
      forget();
      resolve();
    });
  });
}
