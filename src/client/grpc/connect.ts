import { badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { withinOrFail } from '../../env/within.js';
import {
  defaultEndpoints,
  refuseTwoDefaults,
  USUAL_ENDPOINT,
} from '../../host/default-endpoints.js';
import { stateDir } from '../../host/dev-state.js';
import { readVariable } from '../../stdx/variables.js';
import { KvClient, type ClientOptions } from '../client.js';
import { isRefusal } from '../cluster/merge-errors.js';
import type { SecurityOptions } from '../credentials.js';
import { arrayOf, check, checkOptions, type Check, type OptionChecks } from '../input/arguments.js';
import { parseEndpoints } from '../input/parse-endpoints.js';
import { CLIENT_OPTIONS, ENDPOINT } from '../options.js';
import type { Endpoint } from '../transport.js';
import { GrpcClientTransport } from './grpc-client-transport.js';
import { SECURITY_OPTIONS } from './security-options.js';
import { systemEnv } from './system-env.js';

/**
 * An address (`127.0.0.1:7400`), comma-separated addresses, or an array. The port defaults to 7400.
 */
export type Endpoints = string | readonly (string | Endpoint)[];

/** Options for `connect`. */
export interface ConnectOptions
  extends
    SecurityOptions,
    Pick<
      ClientOptions,
      | 'timeoutMs'
      | 'dc'
      | 'rack'
      | 'level'
      | 'namespace'
      | 'onWarning'
      | 'failFast'
      | 'hedge'
      | 'direct'
    > {
  /** Initial nodes to contact. The client discovers the rest from them. */
  readonly endpoints?: Endpoints | undefined;
}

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
const { timeoutMs, dc, rack, level, namespace, onWarning, failFast, hedge, direct } =
  CLIENT_OPTIONS;
const CONNECT_OPTIONS: OptionChecks<ConnectOptions> = {
  endpoints: ENDPOINTS,
  timeoutMs,
  dc,
  rack,
  level,
  namespace,
  onWarning,
  failFast,
  hedge,
  direct,
  ...SECURITY_OPTIONS,
};

/**
 * Connects to a cluster and resolves once a node replies. One address is enough, because the client
 * discovers the other nodes. Pass several so that the program can start while a node is down. The
 * default is the `KV_ENDPOINTS` environment variable, or else `127.0.0.1:7400`. A local cluster of
 * `kv dev` takes that address's place if nothing listened there when it started.
 *
 * @example
 * const kv = await connect('127.0.0.1:7401');
 * await kv.put('hello', 'world');
 * console.log((await kv.get('hello')).text());
 * await kv.close();
 *
 * @throws KvError KV_UNREACHABLE, with a reason per address, if no node replies within `timeoutMs`
 * (5 s); KV_TLS_FAILED; KV_CLUSTER_MISMATCH if the endpoints belong to different clusters and none
 * has a majority; KV_CONFIG_INVALID for an unknown `dc`; the node's error if it refuses the login
 */
export async function connect(
  to?: Endpoints | ConnectOptions,
  options: ConnectOptions = {},
): Promise<KvClient> {
  const given = optionsOf(to, options);
  const { endpoints: named, tls, loadTls, user, password, ...rest } = given;
  const env = systemEnv();
  const deadline = {
    ms: Math.max(rest.timeoutMs ?? 0, LIMITS.clientTotalMs),
    late: () =>
      new KvError(
        'KV_TLS_FAILED',
        'loadTls did not return in time: check what it waits for, or raise timeoutMs',
      ),
  };
  const transport = new GrpcClientTransport(env, {
    tls: tls ?? (loadTls && (await withinOrFail(env.clock, deadline, Promise.resolve(loadTls())))),
    loadTls,
    user,
    password,
    onWarning: rest.onWarning,
  });
  const { endpoints, advice } =
    named === undefined ? await fromEnvironment({ transport, ...env }) : chosen(named);
  const client = new KvClient({
    ...env,
    ...rest,
    rack: rest.rack ?? readVariable(process.env, 'KV_RACK'),
    endpoints,
    transport,
  });
  try {
    await client.ready();
    await client.usableEndpoints();
    return client;
  } catch (error) {
    client.close();
    if (!(error instanceof KvError)) throw error;
    // A node that refused the connection did respond, and its error says what to do.
    if (isRefusal(error) || ['KV_CLUSTER_MISMATCH', 'KV_CONFIG_INVALID'].includes(error.code))
      throw error;
    const { code, hints } = error;
    throw new KvError(code, `no node responded: ${error.message}; ${advice}`, {
      hints,
      cause: error,
    });
  }
}

function optionsOf(
  to: Endpoints | ConnectOptions | undefined,
  options: ConnectOptions,
): ConnectOptions {
  checkOptions(options, CONNECT_OPTIONS);
  const first = to === undefined || isOptions(to) ? (to ?? {}) : { endpoints: addressOf(to) };
  checkOptions(first, CONNECT_OPTIONS);
  const given: Record<string, unknown> = {};
  for (const [name, value] of [{ ...first }, { ...options }].flatMap(Object.entries<unknown>)) {
    if (value === undefined || value === null) continue;
    if (name in given) throw new TypeError(`both arguments give ${name}: keep one`);
    given[name] = value;
  }
  return given;
}

function isOptions(given: unknown): given is ConnectOptions {
  return typeof given === 'object' && given !== null && !Array.isArray(given);
}

function addressOf(given: Endpoints): Endpoints {
  ENDPOINTS('the address', given);
  return given;
}

/** The endpoints to connect to, and the advice to show if none replies. */
interface ChosenEndpoints {
  readonly endpoints: readonly Endpoint[];
  readonly advice: string;
}

function chosen(given: Endpoints): ChosenEndpoints {
  const parts = typeof given === 'string' ? [given] : given;
  const endpoints = parts.flatMap((one) => (typeof one === 'string' ? parseEndpoints(one) : one));
  if (endpoints.length === 0)
    throw badUsage('the endpoint list is empty: specify at least one node');
  return { endpoints, advice: 'start a node there, or pass the address of a running node' };
}

/** An empty variable counts as unset. */
async function fromEnvironment(parts: Omit<ClientOptions, 'endpoints'>): Promise<ChosenEndpoints> {
  const text = process.env['KV_ENDPOINTS']?.trim() ?? '';
  if (text !== '')
    return {
      endpoints: parseEndpoints(text),
      advice: 'start a node there, or correct KV_ENDPOINTS',
    };
  const advice = 'start a node there, or pass an address to connect() or in KV_ENDPOINTS';
  if (!hasStateDir()) return { endpoints: [USUAL_ENDPOINT], advice };
  await refuseTwoDefaults(process.env, async (endpoints) => {
    const client = new KvClient({ endpoints, ...parts });
    return await client.clusters().finally(() => void client.close());
  });
  return { endpoints: defaultEndpoints(process.env), advice };
}

function hasStateDir(): boolean {
  try {
    return stateDir(process.env) !== '';
  } catch {
    // A service may run without a home directory, and then it has no local cluster.
    return false;
  }
}
