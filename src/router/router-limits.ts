/** A router's limits. Sizes are in bytes, times in milliseconds. */
export const ROUTER_LIMITS = {
  /** How often a router calls a node, and how long it waits before it tries the next one. */
  heartbeatMs: 1_000,
  /** The same interval while it is not ready. */
  unreadyHeartbeatMs: 250,
  /** After this long without a reply from any node, it is not ready. */
  silenceMs: 5_000,
  /** How long it keeps serving after its health checks begin to fail. */
  drainDelayMs: 5_000,
  /** How long it still accepts operations after it has told its clients to leave. */
  leaveGraceMs: 1_000,
  /** The whole drain. The rest of ten seconds is for closing. */
  drainMs: 9_000,
  /** A connection is asked to leave at about this age, so that new routers get load. */
  connectionAgeMs: 10 * 60_000,
  /** Bytes of requests in flight, across all clients of a worker. Each counts `requestBytes` more. */
  queueBytes: 256 * 1024 * 1024,
  requestBytes: 2 * 1024,
  /** Client sessions of a worker. The library opens two. */
  sessions: 16_384,
  /** Scan pages and viewing calls in flight. */
  views: 256,
  /** Calls that await a shared request, and how long they wait for the one before theirs. */
  sharedViews: 16_384,
  sharedViewWaitMs: 250,
} as const;
