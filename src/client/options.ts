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

/**
 * How many replicas must reply. Editors suggest the known levels. Other strings compile, but the
 * cluster rejects them.
 */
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

/** Reads also accept write options, so that a program can use one object for both. */
export const OPERATION_OPTIONS = {
  level: TEXT,
  namespace: TEXT,
  trace: FLAG,
  timeoutMs: MILLISECONDS,
  signal: ABORT_SIGNAL,
  ttlMs: NUMBER,
};

/**
 * Also accepts a string of digits, such as an unparsed environment variable, for compatibility with
 * the first release.
 */
const PORT = check('a number', (given) => /^\d+$/.test(String(given)));

/** The address of a node. */
export const ENDPOINT = objectWith('an object such as { host: "127.0.0.1", port: 7400 }', {
  host: TEXT,
  port: PORT,
});

export const CLIENT_OPTIONS = {
  endpoints: arrayOf(ENDPOINT),
  transport: objectWith('a transport, such as new GrpcClientTransport(env) from kv/grpc'),
  clock: objectWith('the clock from systemEnv() in kv/system-env'),
  random: objectWith('the random source from systemEnv() in kv/system-env'),
  timeoutMs: MILLISECONDS,
  routing: oneOf('token', 'any'),
  dc: TEXT,
  level: TEXT,
  namespace: TEXT,
  strict: FLAG,
};

/** The actions that a node can run on its stored hints. */
export const HINTS_ACTION = oneOf('pause', 'resume', 'replay', 'purge');
