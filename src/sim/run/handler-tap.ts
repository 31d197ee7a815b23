import type { PeerHandler, Transport } from '../../env/transport.js';

/** Wraps a transport's handler. */
export function withHandler(
  transport: Transport,
  wrap: (handler: PeerHandler) => PeerHandler,
): Transport {
  return {
    start: (handler, hello) => {
      transport.start(wrap(handler), hello);
    },
    link: (address) => transport.link(address),
    close: () => transport.close(),
  };
}

/** A handler that forwards every call, as a base for overriding some of them. */
export function delegating(handler: PeerHandler): PeerHandler {
  return {
    admit: (remote) => handler.admit(remote),
    data: (from, call, done) => {
      handler.data(from, call, done);
    },
    control: (from, request, remainingMs) => handler.control(from, request, remainingMs),
    meta: (from, request, remainingMs) => handler.meta(from, request, remainingMs),
    repair: (from, request, remainingMs) => handler.repair(from, request, remainingMs),
    refused: (address, error, by) => {
      handler.refused(address, error, by);
    },
  };
}
