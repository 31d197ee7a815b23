import { REDIS_DATABASES } from '../core/redis-databases.js';

const MIB = 1024 * 1024;

/** The limits of a Redis listener and its connections. `docs/reference/redis.md` lists them for users. */
export const LISTENER_LIMITS = {
  connections: 10_000,
  databases: REDIS_DATABASES,
  /** Below the 5 s after which go-redis and redis-py send a command again. */
  timeoutMs: 2_500,
  /** An inline command, or the line with a length. */
  lineBytes: 64 * 1024,
  /** A longer argument is discarded, and its command fails. */
  argumentBytes: 4 * MIB,
  /** A longer argument is a protocol error, which closes the connection. */
  frameBytes: 16 * MIB,
  /** What each argument adds to the size of its command, besides its bytes. */
  argumentOverheadBytes: 32,
  /** The time to log in, where a login is required. A full listener allows only the second. */
  loginMs: 10_000,
  loginWhenFullMs: 1_000,
  argumentsBeforeLogin: 10,
  argumentBytesBeforeLogin: 16 * 1024,
  /** A connection stops reading at either. A single larger command is discarded. */
  unfinishedCommands: 1_024,
  unfinishedBytes: 16 * MIB,
  /** Many clients write a whole pipeline before they read, so these must be generous. */
  unsentBytes: 64 * MIB,
  listenerUnsentBytes: 256 * MIB,
  /** Commands that have started can exceed those. Beyond these, errors replace large replies. */
  heldBytes: 128 * MIB,
  listenerHeldBytes: 512 * MIB,
  /** How long a connection that waits only for its client to read may make no progress. */
  stallMs: 60_000,
} as const;
