import type { Caller } from '../../../core/access/caller.js';
import type { AdminCalls } from '../../../core/admin-calls.js';
import type { KvError } from '../../../core/errors.js';
import type { AdminCall } from '../../../core/messages.js';
import type { ClientRequest, ClientResult } from '../../../core/operations.js';
import type { WatchTick } from '../../../core/views/event-views.js';
import type { Forwarded } from '../../admin/admin-forwarder.js';

/** Who asks, and how long it waits. */
export interface CallContext {
  readonly caller: Caller;
  readonly remainingMs: number;
}

/** The node as its client port sees it: the coordinator, and what it tells of the cluster. */
export interface ClientFacade {
  /** `done` is called exactly once, possibly before this returns. */
  execute(
    request: ClientRequest,
    context: CallContext,
    done: (result: ClientResult | KvError) => void,
  ): void;
  /** The id of the cluster that this node belongs to; empty while it is in none. */
  readonly clusterId: () => string;
  /** The same questions that the client library asks; here they are answered. */
  readonly admin: AdminCalls;
  /** One picture with the events after a number; without one there are none yet. */
  readonly tick: (afterEvent: number | undefined, remainingMs: number) => Promise<TickAnswer>;
  /** Has the node with this name or id answer. @throws KvError when nothing was sent to it */
  readonly forward: (node: string, call: AdminCall, remainingMs: number) => Promise<Forwarded>;
}

/** One picture, and the number of the newest event in it or before it. */
interface TickAnswer {
  readonly tick: WatchTick;
  readonly lastEvent: number;
}
