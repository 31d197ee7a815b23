import type { CONSISTENCY_LEVELS } from '../core/consistency-level.js';
import type { KvError } from '../core/errors.js';
import type { AsyncContext } from '../env/async-context.js';
import type { Clock } from '../env/clock.js';
import type { Random } from '../env/random.js';
import {
  AGE,
  EXPIRY,
  FLAG,
  FUNCTION,
  NAME,
  NUMBER,
  TEXT,
  TIMEOUT,
  anyObject,
  arrayOf,
  check,
  objectWith,
  oneOf,
} from './input/arguments.js';
import type { ConditionOptions, Expiry } from './input/transaction-input.js';
import type { Routing } from './policies/route-policy.js';
import type { ClientTransport, Endpoint } from './transport.js';

/**
 * How many replicas must reply. Editors suggest the known levels. Spellings such as
 * `LOCAL_QUORUM` work too. Other strings compile, but the cluster rejects them.
 */
export type ConsistencyLevel =
  | (typeof CONSISTENCY_LEVELS)[number]
  | (string & Record<never, never>);

export interface ClientOptions {
  /** Initial nodes to contact. The client discovers the rest from them. */
  readonly endpoints: readonly Endpoint[];
  readonly transport: ClientTransport;
  readonly clock: Clock;
  readonly random: Random;
  /** Lets the client notice its own calls inside the function of a transaction. @internal */
  readonly asyncContext?: (<T>() => AsyncContext<T>) | undefined;
  /** Total timeout per operation, including retries, in ms. */
  readonly timeoutMs?: number | undefined;
  /** `token` caches the ring; `any` suits a program that runs a single operation. @internal */
  readonly routing?: Routing | undefined;
  /**
   * The preferred data centre, and the only one used at `local-` levels. Defaults to the only one
   * that has `rack`, or else to that of the first endpoint to reply.
   */
  readonly dc?: string | undefined;
  /**
   * The client's rack, or zone, in that data centre. Reads take their values from a replica there,
   * unless it is slow or down. In `connect`, it defaults to the variable `KV_RACK`.
   */
  readonly rack?: string | undefined;
  /** Default consistency level. If unset, the namespace's level applies. */
  readonly level?: ConsistencyLevel | undefined;
  /** Namespace for operations that do not specify one. Defaults to `default`. */
  readonly namespace?: string | undefined;
  /**
   * Which cluster to use if the endpoints belong to several. `majority`, the default, fails without
   * one. `majority-or-first` then uses the first endpoint. `first` does not poll the endpoints.
   * @internal
   */
  readonly clusterChoice?: 'majority' | 'majority-or-first' | 'first' | undefined;
  /**
   * Receives problems that fail no call, such as an endpoint of another cluster. By default they
   * become process warnings.
   */
  readonly onWarning?: ((warning: KvError) => void) | undefined;
  /**
   * Give up before the timeout if nothing listens at any node's address, no node is ready, or too
   * few replicas are alive. This suits a command line.
   */
  readonly failFast?: boolean | undefined;
  /**
   * Send an operation to a second node if the first one stalls. On by default. New operations avoid
   * a stalled node either way.
   */
  readonly hedge?: boolean | undefined;
  /**
   * Ask a key's replicas directly where that needs no coordinator, which saves a hop. On by default,
   * from a client's first few dozen operations on.
   */
  readonly direct?: boolean | undefined;
}

/** Reports a problem that fails no call. */
export function reportWarning(
  { onWarning, transport }: Pick<ClientOptions, 'onWarning' | 'transport'>,
  warning: KvError,
): void {
  if (onWarning === undefined) transport.warn?.(warning);
  // Call it in a task of its own, so that an error in it does not fail an operation.
  else void Promise.resolve(warning).then(onWarning);
}

export interface ReadOptions {
  /**
   * How many replicas must reply, such as `one`, `quorum` or `all`. Defaults to the client's level,
   * then the namespace's.
   */
  readonly level?: ConsistencyLevel | undefined;
  readonly namespace?: string | undefined;
  readonly trace?: boolean | undefined;
  /** Timeout in ms, including retries. It starts when the operation is sent. With 0 or less, nothing is sent. */
  readonly timeoutMs?: number | undefined;
  /**
   * Cancels the operation. It fails with KV_CANCELLED, and `outcome` shows whether a write may have
   * been applied.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface GetOptions extends ReadOptions {
  /**
   * `lww` only: accepts what the same level returned up to this many ms ago, from the cache of this
   * client or of a router. With 0, the cluster confirms the copy each time. If unset, nothing is
   * cached.
   */
  readonly maxStaleMs?: number | undefined;
}

export interface WriteOptions extends ReadOptions {
  /** Time to live, in ms from now. If unset, the namespace's setting applies. */
  readonly ttlMs?: number | undefined;
}

export interface TransactOptions extends WriteOptions {
  /**
   * `serial` only: makes the write safe to repeat, even from another process. For 24 hours, the
   * same write with the same id returns the first result and changes nothing.
   */
  readonly id?: string | undefined;
}

/** The options of `putMany` and `update`. */
export interface ValueOptions extends WriteOptions, Expiry {}

export interface PutOptions extends TransactOptions, ConditionOptions, Expiry {
  /** `siblings` only: the context of a read. The write replaces the values that the read saw. */
  readonly context?: Uint8Array | undefined;
}

export type DeleteOptions = Omit<PutOptions, 'ttlMs' | 'expiresAtMs'>;

/** Options whose `context` may also be text: `String(context)`, or what the CLI prints. */
export type WithContextText<Options> = Omit<Options, 'context'> & {
  readonly context?: Uint8Array | string | undefined;
};

const ABORT_SIGNAL = check(
  'an AbortSignal, such as controller.signal',
  (given) =>
    typeof given === 'object' &&
    given !== null &&
    'aborted' in given &&
    typeof given.aborted === 'boolean',
);

export const READ_OPTIONS = {
  level: TEXT,
  namespace: NAME,
  trace: FLAG,
  timeoutMs: TIMEOUT,
  signal: ABORT_SIGNAL,
};

export const GET_OPTIONS = { ...READ_OPTIONS, maxStaleMs: AGE };

const WRITE_OPTIONS = { ...READ_OPTIONS, ttlMs: NUMBER };

export const VALUE_OPTIONS = { ...WRITE_OPTIONS, expiresAtMs: EXPIRY };

export const TRANSACT_OPTIONS = { ...WRITE_OPTIONS, id: TEXT };

const isTextOrObject = (given: unknown): boolean =>
  typeof given === 'string' || typeof given === 'object';

export const DELETE_OPTIONS = {
  ...READ_OPTIONS,
  id: TEXT,
  context: check(
    'the context from a read',
    (given) => typeof given === 'string' || ArrayBuffer.isView(given),
  ),
  ifAbsent: FLAG,
  ifVersion: check('the version from a read or write', isTextOrObject),
  ifValue: check('a string or bytes', isTextOrObject),
};

export const PUT_OPTIONS = { ...DELETE_OPTIONS, ...VALUE_OPTIONS };

const PORT = check(
  'a number from 1 to 65535',
  (given) => Number.isInteger(given) && Number(given) > 0 && Number(given) <= 65_535,
);

/** The address of a node. */
export const ENDPOINT = objectWith('an object such as { host: "127.0.0.1", port: 7400 }', {
  host: NAME,
  port: PORT,
});

export const CLIENT_OPTIONS = {
  endpoints: arrayOf(ENDPOINT),
  transport: anyObject('a transport, such as new GrpcClientTransport(env)'),
  clock: anyObject('the clock from systemEnv()'),
  random: anyObject('the random source from systemEnv()'),
  asyncContext: FUNCTION,
  timeoutMs: TIMEOUT,
  routing: oneOf('token', 'any'),
  dc: NAME,
  rack: TEXT,
  level: TEXT,
  namespace: NAME,
  clusterChoice: oneOf('majority', 'majority-or-first', 'first'),
  onWarning: FUNCTION,
  failFast: FLAG,
  hedge: FLAG,
  direct: FLAG,
};
