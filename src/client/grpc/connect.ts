import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { arrayOf, check, checkOptions, type Check, type OptionChecks } from '../arguments.js';
import { KvClient, type ClientOptions } from '../client.js';
import { mergeErrors } from '../merge-errors.js';
import { CLIENT_OPTIONS, ENDPOINT } from '../options.js';
import { parseEndpoints } from '../parse-endpoints.js';
import type { Endpoint } from '../transport.js';
import { GrpcClientTransport } from './grpc-client-transport.js';
import { systemEnv } from './system-env.js';

/** One address (`127.0.0.1:7400`), several with commas between them, or a list. A missing port means 7400. */
export type Endpoints = string | readonly (string | Endpoint)[];

/** Options of `connect`. */
export interface ConnectOptions extends Pick<
  ClientOptions,
  'timeoutMs' | 'dc' | 'level' | 'namespace'
> {
  /** Nodes to begin with; the others are learned from them. */
  readonly endpoints?: Endpoints | undefined;
}

const DEFAULT_ENDPOINT = '127.0.0.1:7400';

const ADDRESS = check(
  'a string such as "127.0.0.1:7400", or an array of them',
  (given) => typeof given === 'string',
);
const ADDRESSES = arrayOf((name, given) => {
  (typeof given === 'object' ? ENDPOINT : ADDRESS)(name, given);
});
const ENDPOINTS: Check = (name, given) => {
  (Array.isArray(given) ? ADDRESSES : ADDRESS)(name, given);
};
const { timeoutMs, dc, level, namespace } = CLIENT_OPTIONS;
const CONNECT_OPTIONS: OptionChecks<ConnectOptions> = {
  endpoints: ENDPOINTS,
  timeoutMs,
  dc,
  level,
  namespace,
};

/**
 * Connects to a cluster, and resolves once a node has answered. One address is enough: the client learns the other nodes.
 * With several, a program can start while a node is down. Without an address, those in the environment variable `KV_ENDPOINTS`
 * are used; when that is not set, `127.0.0.1:7400`.
 *
 * @example
 * const kv = await connect('127.0.0.1:7401');
 * await kv.put('hello', 'world');
 * console.log((await kv.get('hello')).text());
 * await kv.close();
 *
 * @throws KvError KV_UNREACHABLE when no node answers within 5 s, or within `timeoutMs` if that is less; with the reason for each address
 */
export async function connect(
  to?: Endpoints | ConnectOptions,
  options: ConnectOptions = {},
): Promise<KvClient> {
  const given = optionsOf(to, options);
  checkOptions(given, CONNECT_OPTIONS);
  const { endpoints: named, ...rest } = given;
  const { endpoints, advice } = named === undefined ? fromEnvironment() : chosen(named);
  const env = systemEnv();
  const transport = new GrpcClientTransport(env);
  const client = new KvClient({ ...env, ...rest, strict: true, endpoints, transport });
  try {
    await anyAnswers(client, endpoints);
    return client;
  } catch (error) {
    client.close();
    if (!(error instanceof KvError)) throw error;
    const { code, hints } = error;
    throw new KvError(code, `no node answered: ${error.message}; ${advice}`, {
      hints,
      cause: error,
    });
  }
}

function optionsOf(
  to: Endpoints | ConnectOptions | undefined,
  options: ConnectOptions,
): ConnectOptions {
  if (to === undefined) return options;
  if (typeof to === 'object' && !isList(to)) return { ...to, ...options };
  ENDPOINTS('the address', to);
  return { ...options, endpoints: to };
}

function isList(given: unknown): given is readonly (string | Endpoint)[] {
  return Array.isArray(given);
}

/** Where to connect, and what to do when nobody answers there. */
interface Chosen {
  readonly endpoints: readonly Endpoint[];
  readonly advice: string;
}

function chosen(given: Endpoints): Chosen {
  const parts = typeof given === 'string' ? [given] : given;
  const endpoints = parts.flatMap((one) => (typeof one === 'string' ? parseEndpoints(one) : one));
  if (endpoints.length === 0)
    throw new KvError('KV_USAGE', 'the list of endpoints is empty: name at least one node');
  return { endpoints, advice: 'start a node there, or pass the address of one that runs' };
}

/** An empty variable counts as not set. */
function fromEnvironment(): Chosen {
  const text = process.env['KV_ENDPOINTS']?.trim() ?? '';
  if (text !== '')
    return {
      endpoints: parseEndpoints(text),
      advice: 'start a node there, or correct KV_ENDPOINTS',
    };
  return {
    endpoints: parseEndpoints(DEFAULT_ENDPOINT),
    advice: 'start a node there, or pass an address to connect() or in KV_ENDPOINTS',
  };
}

/** Asks all at once, so that one that is gone does not delay the others. */
async function anyAnswers(client: KvClient, endpoints: readonly Endpoint[]): Promise<void> {
  const asked = endpoints.map((endpoint) =>
    client.askNode(endpoint, (node, ms) => node.describe(Math.min(ms, LIMITS.clientTotalMs))),
  );
  try {
    await Promise.any(asked);
  } catch (error) {
    if (!(error instanceof AggregateError)) throw error;
    throw mergeErrors(error.errors.filter((one) => one instanceof KvError));
  }
}
