import { defaultLocalNodes, refuseTwoDefaults } from '../../host/default-endpoints.js';
import { devDir, devEndpoints } from '../../host/dev-state.js';
import { parseEndpoints } from '../../client/input/parse-endpoints.js';
import type { Endpoint } from '../../client/transport.js';
import type { EndpointCluster } from '../../core/views/describe-views.js';
import { parsePath } from '../../host/paths.js';
import { formatAddress } from '../../stdx/address.js';
import { readVariable, type Variables } from '../../stdx/variables.js';
import { devLogin } from '../dev/dev-dir.js';
import { hasContexts, NO_CONTEXT } from './config-dir.js';
import type { Context } from './contexts.js';
import { LOGIN_NAMES, loginVariable, type Login } from './login-flags.js';

/** Connection settings from one source: the command line or the environment. */
export interface Choice extends Login {
  readonly context?: string | undefined;
  readonly endpoint?: string | undefined;
}

/** Where a command connects, and as whom. */
export interface Destination {
  /** Addresses separated by commas; undefined for the default ones. */
  readonly endpoint: string | undefined;
  readonly login: Login;
  /** The context in use. */
  readonly context?: string | undefined;
  /** A selected context that is not used, because it does not list the endpoints. */
  readonly skipped?: string | undefined;
}

/**
 * Combines flags, variables and a context, in that order of precedence. `--context` is a flag, so
 * its context outranks the variables. A context's login goes to other endpoints than its own only
 * if both are named together, as flags or as variables.
 * @throws KvError
 */
export async function chooseDestination(flags: Choice, env: Variables): Promise<Destination> {
  const variables = (flags.context ?? NO_CONTEXT) === NO_CONTEXT ? choiceIn(env) : {};
  const given = flags.endpoint ?? variables.endpoint;
  const over = (base: Login): Login => loginOf([flags, variables, base], env);
  const selected = await selectedContext(flags.context ?? variables.context, env);
  if (selected !== undefined) {
    const own = selected.endpoints.join(',');
    const isTogether = (flags.endpoint === undefined ? variables : flags).context !== undefined;
    if (given === undefined || isTogether || covers(parseEndpoints(own), given))
      return { endpoint: given ?? own, login: over(selected), context: selected.name };
  }
  const local = await localCluster(given, env);
  if (local !== undefined) return { endpoint: local.endpoint, login: over(local.login) };
  const login = over({});
  const losesTls = selected?.ca !== undefined && login.ca === undefined;
  return { endpoint: given, login, skipped: losesTls ? selected.name : undefined };
}

/** Returns the running local cluster, if the command is meant for it. */
async function localCluster(
  given: string | undefined,
  env: Variables,
): Promise<Destination | undefined> {
  if (given === undefined) await refuseTwoDefaults(env, (all) => clustersOf(all, env));
  // Explicit endpoints must work without a home directory.
  if (['HOME', 'XDG_STATE_HOME'].every((name) => readVariable(env, name) === undefined))
    return undefined;
  const nodes = given === undefined ? defaultLocalNodes(env) : devEndpoints(env);
  if (nodes.length === 0) return undefined;
  if (given !== undefined && !covers(devEndpoints(env, { withRouter: true }), given))
    return undefined;
  const login = devLogin(devDir(undefined, env));
  const own = login.ca === undefined ? undefined : nodes.map(formatAddress).join(',');
  return { endpoint: given ?? own, login };
}

async function clustersOf(
  endpoints: readonly Endpoint[],
  env: Variables,
): Promise<readonly EndpointCluster[]> {
  const { connect } = await import('../connect.js');
  const { loadTls } = await import('./load-login.js');
  const security = { tls: loadTls(devLogin(devDir(undefined, env))) };
  const client = connect({ endpoints, dialTimeoutMs: undefined, timeoutMs: undefined, security });
  return await client.clusters().finally(() => void client.close());
}

async function selectedContext(
  named: string | undefined,
  env: Variables,
): Promise<(Context & { readonly name: string }) | undefined> {
  if (named === NO_CONTEXT || (named === undefined && !hasContexts(env))) return undefined;
  const { Contexts } = await import('./contexts.js');
  const contexts = new Contexts(env);
  const name = named ?? contexts.current ?? NO_CONTEXT;
  return name === NO_CONTEXT ? undefined : { name, ...contexts.named(name) };
}

function choiceIn(env: Variables): Choice {
  return {
    context: readVariable(env, 'KV_CONTEXT'),
    endpoint: readVariable(env, 'KV_ENDPOINTS'),
    ...Object.fromEntries(LOGIN_NAMES.map((name) => [name, loginValue(env, name)])),
  };
}

function loginValue(env: Variables, name: keyof Login): string | undefined {
  const text = readVariable(env, loginVariable(name));
  const path = text === undefined || name === 'user' ? text : parsePath(text);
  return typeof path === 'string' ? path : text;
}

/** The first source that names a certificate or user decides who logs in, so two never mix. */
function loginOf(sources: readonly [Login, Login, Login], env: Variables): Login {
  const who = sources.find(({ cert, user }) => (cert ?? user) !== undefined) ?? sources[2];
  const above = sources.slice(0, sources.indexOf(who) + 1);
  const saved = env['KV_PASSWORD'] ? undefined : who['password-file'];
  const fallback = who.user === undefined ? undefined : (loginValue(env, 'password-file') ?? saved);
  return {
    ca: sources.find(({ ca }) => ca !== undefined)?.ca,
    cert: who.cert,
    'cert-key': above.find((one) => one['cert-key'] !== undefined)?.['cert-key'],
    user: who.user,
    'password-file': sources[0]['password-file'] ?? fallback,
  };
}

function covers(known: readonly Endpoint[], given: string): boolean {
  const spelt = (one: Endpoint): string =>
    formatAddress(one)
      .toLowerCase()
      .replace(/^localhost:/, '127.0.0.1:');
  const addresses = new Set(known.map(spelt));
  return parseEndpoints(given).every((one) => addresses.has(spelt(one)));
}
