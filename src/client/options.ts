import type { CONSISTENCY_LEVELS } from '../core/consistency-level.js';
import {
  FLAG,
  MILLISECONDS,
  NUMBER,
  TEXT,
  arrayOf,
  check,
  objectWith,
  oneOf,
} from './arguments.js';

/** How many replicas must answer. Editors offer the known levels; any other string compiles, and the cluster refuses it. */
export type ConsistencyLevel =
  (typeof CONSISTENCY_LEVELS)[number] | (string & Record<never, never>);

const ABORT_SIGNAL = check(
  'an AbortSignal, such as controller.signal',
  (given) =>
    typeof given === 'object' &&
    given !== null &&
    'aborted' in given &&
    typeof given.aborted === 'boolean',
);

/** A read accepts the options of a write, so that a program can keep one object for both. */
export const OPERATION_OPTIONS = {
  level: TEXT,
  namespace: TEXT,
  trace: FLAG,
  timeoutMs: MILLISECONDS,
  signal: ABORT_SIGNAL,
  ttlMs: NUMBER,
};

/** Digits will do: plain JavaScript passes a variable of the environment as it is, and the first release took that. */
const PORT = check('a number', (given) => /^\d+$/.test(String(given)));

/** The address of a node. */
export const ENDPOINT = objectWith('an object such as { host: "127.0.0.1", port: 7400 }', {
  host: TEXT,
  port: PORT,
});

export const CLIENT_OPTIONS = {
  endpoints: arrayOf(ENDPOINT),
  transport: objectWith('a transport, such as new GrpcClientTransport(env) from kv/grpc'),
  clock: objectWith('the clock of systemEnv() from kv/system-env'),
  random: objectWith('the random source of systemEnv() from kv/system-env'),
  timeoutMs: MILLISECONDS,
  routing: oneOf('token', 'any'),
  dc: TEXT,
  level: TEXT,
  namespace: TEXT,
  strict: FLAG,
};

/** What a node can do with the hints that it keeps. */
export const HINTS_ACTION = oneOf('pause', 'resume', 'replay', 'purge');
