import type { ClientLoad } from '../../core/repair/repair-messages.js';
import { ClientLoad as ClientLoadMessage } from '../../generated/kv/peer/v1/peer.js';

export const clientsMessage = {
  none: ClientLoadMessage.CLIENT_LOAD_NONE,
  served: ClientLoadMessage.CLIENT_LOAD_SERVED,
  late: ClientLoadMessage.CLIENT_LOAD_LATE,
} as const satisfies Record<ClientLoad, ClientLoadMessage>;

/** A word of a later release stands for something that asks for more care than none. */
export function clientsOf(load: ClientLoadMessage): ClientLoad {
  if (load === ClientLoadMessage.CLIENT_LOAD_NONE) return 'none';
  return load === ClientLoadMessage.CLIENT_LOAD_SERVED ? 'served' : 'late';
}
