import type { WatchTick } from '../../../core/views/event-views.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { StatusResponse, WatchTick as TickMessage } from '../../../generated/kv/v1/admin.js';
import { tickFromMessage, tickToMessage } from '../../../rpc/wire/gossip-message.js';
import { statusFromMessage } from '../../../rpc/wire/status-message.js';

/** A view as a client decodes it, and the size of its message. */
interface ReceivedView<T> {
  readonly view: T;
  readonly bytes: number;
}

/** Encodes and decodes the responses to `kv status` and the dashboard. @throws BadFrame */
export const VIEW_ROUND_TRIP = {
  status(view: StatusView): ReceivedView<StatusView> {
    const encoded = StatusResponse.encode(view).finish();
    return { view: statusFromMessage(StatusResponse.decode(encoded)), bytes: encoded.length };
  },
  tick(view: WatchTick): ReceivedView<WatchTick> {
    const encoded = TickMessage.encode(tickToMessage(view)).finish();
    return { view: tickFromMessage(TickMessage.decode(encoded)), bytes: encoded.length };
  },
};
