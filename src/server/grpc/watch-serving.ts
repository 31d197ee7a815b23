import type { ServerWritableStream } from '@grpc/grpc-js';
import type { ServedAdminCalls } from '../../core/admin-calls.js';
import { LIMITS } from '../../core/limits.js';
import type { WatchRequest, WatchTick } from '../../generated/kv/v1/admin.js';
import { tickToMessage } from '../../rpc/wire/gossip-message.js';
import type { DataServiceEnv } from './data-service-env.js';
import { preparedTick } from './large-responses.js';
import { PagedCalls } from './paged-call.js';

const DEFAULT_INTERVAL_MS = 1_000;
const MIN_INTERVAL_MS = 100;
/** Keeps the interval well below 2^31 - 1 ms, above which a timer fires immediately. */
const MAX_INTERVAL_MS = 3_600_000;

type WatchCall = ServerWritableStream<WatchRequest, WatchTick>;
type TickSource = Pick<ServedAdminCalls, 'watch'>;

/** The open watch streams of a node or router. */
export class Watches {
  readonly #calls: PagedCalls<WatchRequest, WatchTick>;

  constructor(env: DataServiceEnv) {
    this.#calls = new PagedCalls(env, 'watches', LIMITS.watchStreams);
  }

  get size(): number {
    return this.#calls.open.size;
  }

  /** Each tick is produced only after the previous one is sent, so a slow reader gets fewer. */
  serve(call: WatchCall, source: TickSource): void {
    const requested = call.request.intervalMs || DEFAULT_INTERVAL_MS;
    const intervalMs = Math.min(Math.max(MIN_INTERVAL_MS, requested), MAX_INTERVAL_MS);
    const query = call.request.brief === true ? { intervalMs } : { intervalMs, complete: true };
    this.#calls.serve(call, async (paged) => {
      for await (const tick of source.watch(query, paged.ended)) {
        await paged.send(await preparedTick(tickToMessage(tick)));
        if (paged.ended.aborted) return;
      }
    });
  }

  /** Closes each stream after its current tick. */
  end(): void {
    for (const paged of this.#calls.open) paged.stop();
  }
}
