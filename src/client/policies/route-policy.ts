import { LIMITS } from '../../core/limits.js';
import type { ClientRequest } from '../../core/operations.js';
import type { Random } from '../../env/random.js';
import { formatAddress } from '../../stdx/address.js';
import type { Connections } from '../cluster/connections.js';
import type { RoutedNode, TokenMap } from '../cluster/token-map.js';
import type { ClientConnection, Endpoint } from '../transport.js';

/**
 * The routing mode. `token` sends to a replica of the key; `any` sends to the configured endpoints,
 * which forward.
 */
export type Routing = 'token' | 'any';

/** A key with its namespace and consistency level. */
export interface RoutedKey {
  readonly key: Uint8Array;
  readonly namespace: string;
  readonly level: string;
  readonly kind?: ClientRequest['kind'];
}

/** For a call that any node may serve. */
export const ANYWHERE: RoutedKey = { key: new Uint8Array(0), namespace: '', level: 'any' };

/** What a route needs to know of the client's rack. */
interface RackNodes {
  /** Its live nodes. */
  readonly nodes: readonly RoutedNode[];
  has(node: RoutedNode): boolean;
}

export interface RouteSources {
  readonly endpoints: readonly Endpoint[];
  readonly map: TokenMap | undefined;
  /** The only connections to use, if the endpoints lead to routers. */
  readonly routers?: readonly ClientConnection[] | undefined;
  readonly connections: Connections;
  /** The client's preferred data centre; undefined until known. */
  readonly dc: string | undefined;
  /** Set if the client prefers a rack in that data centre. */
  readonly rack?: RackNodes | undefined;
  /** Whether a connection leads to that data centre. */
  readonly isNear: (connection: ClientConnection) => boolean;
  /** Whether only that data centre may coordinate: see `RingCopy.staysLocal`. */
  readonly staysLocal: (place: RoutedKey) => boolean;
}

/**
 * Whether a level counts only replicas in the coordinator's data centre. A remote coordinator would
 * count the wrong ones.
 */
export function isLocal(level: string): boolean {
  return level.startsWith('local-');
}

/**
 * Picks the connection to try first. Among connected, responsive nodes it prefers:
 *
 * - a live replica in the client's rack, if it has one,
 * - then a live replica in the client's data centre,
 * - then any live node there,
 * - then one there that has only just stalled, because other data centres are slower still,
 * - then a configured endpoint, which may lead to a node whose advertised address is unreachable.
 *
 * `start` rotates the choice to spread load. An operation waits for a connection only if there is
 * no candidate. A node that has just started leaves some of its turns to a warm one.
 */
export function firstRoute(
  place: RoutedKey,
  sources: RouteSources,
  start: number,
): ClientConnection | undefined {
  // This also dials the replicas in other racks, which a hedge will need.
  const route = routeInTurn(place, sources, start);
  const own = rackRoute(place, sources, start);
  if (own !== undefined) return own;
  if (route === undefined || takesTurn(route, start)) return route;
  const next = routeInTurn(place, sources, start + 1);
  return (next?.warmth?.() ?? 0) >= 1 ? next : route;
}

/** One in this many operations ignores the rack, so that a slow node there can be told from the others. */
const COMPARING_PERIOD = 61;

/**
 * Picks a responsive replica in the client's rack. A serial write keeps to the replica that all
 * clients use, because they would otherwise compete for ballots. A replica that has just started
 * leaves some of its turns, but only to a warm one.
 */
function rackRoute(
  place: RoutedKey,
  sources: RouteSources,
  start: number,
): ClientConnection | undefined {
  const { key, namespace, kind } = place;
  const { map, rack, routers, connections, dc } = sources;
  if (rack === undefined || map === undefined || routers !== undefined) return undefined;
  if ((start + 1) % COMPARING_PERIOD === 0) return undefined;
  if (map.serialHomes.has(namespace)) {
    const home = sources.staysLocal(place) ? undefined : map.serialHomes.get(namespace);
    const isRead = kind === 'get' || kind === 'exists' || kind === 'snapshot';
    if (!isRead || (home ?? dc) !== dc) return undefined;
  }
  const replicas = map.replicasOf(key, namespace);
  const own = nodeInTurn(
    replicas.filter((node) => rack.has(node)),
    sources,
    start,
  );
  if (own === undefined || takesTurn(own, start)) return own;
  const all = replicas
    .filter((node) => node.dc === dc)
    .map((node) => connections.to(node.endpoint));
  return all.some((one) => connections.isPrompt(one) && isWarm(one)) ? undefined : own;
}

/** The fractions of its multiples are evenly spread, also for every third one. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

/** Whether a node takes this turn. One that has just started takes a growing share of them. */
export function takesTurn(connection: ClientConnection, start: number): boolean {
  const warmth = connection.warmth?.() ?? 1;
  return warmth >= 1 || (start * GOLDEN_RATIO) % 1 < warmth;
}

export function isWarm(connection: ClientConnection): boolean {
  return (connection.warmth?.() ?? 1) >= 1;
}

function routeInTurn(
  place: RoutedKey,
  sources: RouteSources,
  start: number,
): ClientConnection | undefined {
  const { map, routers } = sources;
  if (routers !== undefined)
    return routerInTurn(routers, sources, start) ?? anyRouter(place, sources);
  if (map === undefined) return allRoutes(place, sources)[0];
  const replicas = map.replicasOf(place.key, place.namespace);
  return (
    (map.serialHomes.has(place.namespace)
      ? serialRoute(place, sources, map)
      : gatheringRoute(replicas, sources)) ??
    nodeInTurn(replicas, sources, start) ??
    nodeInTurn(map.nodes, sources, start) ??
    leastStalled(nearConnections(map, sources), sources) ??
    givenInTurn(place, sources, start) ??
    allRoutes(place, sources)[0]
  );
}

/** Picks the connection for a hedge: that of a new operation, unless its node is no better. */
export function hedgeRoute(
  place: RoutedKey,
  sources: RouteSources,
  start: number,
): ClientConnection | undefined {
  const { connections } = sources;
  const route = firstRoute(place, sources, start);
  if (route === undefined || connections.healthOf(route).isStalled) return undefined;
  return connections.works(route) && !connections.isStarved(route) ? route : undefined;
}

/**
 * Picks the connection for a retry: the best that the operation has not tried, or else the one that
 * it tried longest ago.
 *
 * An operation that waits for replicas keeps to nodes that are known to reply. A frozen one would use
 * up its time and leave its outcome unknown. They include replicas that the ring shows as down,
 * because the ring may have come from a node that is cut off.
 */
export function retryRoute(
  place: RoutedKey,
  sources: RouteSources,
  {
    tried,
    isWaiting,
  }: { readonly tried: readonly ClientConnection[]; readonly isWaiting: boolean },
): ClientConnection | undefined {
  const { connections } = sources;
  let routes: readonly ClientConnection[] = [];
  if (isWaiting) {
    const replicas = replicaRoutes(place, sources);
    const others =
      replicas.length > 0 ? replicas : allRoutes(place, sources).slice(0, LIMITS.clientDials);
    routes = [...new Set([...others, ...tried])].filter((one) => connections.isReplying(one));
  }
  if (routes.length === 0) routes = allRoutes(place, sources);
  let best = routes[0];
  for (const route of routes)
    if (best === undefined || tried.lastIndexOf(route) < tried.lastIndexOf(best)) best = route;
  return best;
}

/**
 * Returns the replicas that may coordinate, the near ones first. The quorum may be in another data
 * centre, which only the client reaches.
 */
function replicaRoutes(
  place: RoutedKey,
  { map, routers, connections, isNear, staysLocal }: RouteSources,
): readonly ClientConnection[] {
  if (map === undefined || routers !== undefined) return [];
  const all = map
    .replicasOf(place.key, place.namespace)
    .map(({ endpoint }) => connections.to(endpoint));
  const near = all.filter(isNear);
  return staysLocal(place) ? near : [...near, ...all.filter((one) => !isNear(one))];
}

/** Picks a node for a hot key: the same for one `turn`, while it responds. A router picks its own. */
export function steadyRoute(
  nodes: readonly RoutedNode[],
  sources: RouteSources,
  turn: number,
): ClientConnection | undefined {
  return sources.routers === undefined ? nodeInTurn(nodes, sources, turn) : undefined;
}

/** Picks a responsive node in the client's rack for a page: a replica of its hash tag, if it has one. */
export function rackPageRoute(
  { key, namespace }: RoutedKey,
  sources: RouteSources,
): ClientConnection | undefined {
  const { map, rack } = sources;
  if (map === undefined || rack === undefined) return undefined;
  const nodes = key.length > 0 ? map.replicasOf(key, namespace) : rack.nodes;
  return steadyRoute(
    nodes.filter((node) => rack.has(node)),
    sources,
    0,
  );
}

/** Picks a random local node that is connected and responsive. It dials none. */
export function connectedRoute(
  { map, routers, connections, dc }: RouteSources,
  random: Random,
): ClientConnection | undefined {
  if (map === undefined || routers !== undefined) return undefined;
  const start = random.nextU32();
  for (let i = 0; i < map.nodes.length; i++) {
    const node = map.nodes[(start + i) % map.nodes.length]!;
    const connection = connections.to(node.endpoint);
    if (node.alive && node.dc === dc && connections.isPrompt(connection)) return connection;
  }
  return undefined;
}

/** Operations that follow the first one to its node. Further ones go to another replica. */
const GATHERED_MAX = 128;

/**
 * Picks a replica that is about to be sent a message anyway. Operations that share a message also
 * share their messages between replicas, and their sync.
 */
function gatheringRoute(
  replicas: readonly RoutedNode[],
  { connections, dc }: Pick<RouteSources, 'connections' | 'dc'>,
): ClientConnection | undefined {
  for (const node of replicas) {
    if (node.dc !== dc || !node.alive) continue;
    const connection = connections.to(node.endpoint);
    const gathered = connection.gathered?.() ?? 0;
    if (gathered > 0 && gathered < GATHERED_MAX && connections.isPrompt(connection))
      return connection;
  }
  return undefined;
}

/**
 * Picks a responsive router in the client's data centre: one that is about to be sent a message
 * anyway, or else the next in round-robin order. Dials the others in the background.
 */
function routerInTurn(
  routers: readonly ClientConnection[],
  { connections, isNear }: RouteSources,
  start: number,
): ClientConnection | undefined {
  let next: ClientConnection | undefined;
  for (let i = 0; i < routers.length; i++) {
    const router = routers[(start + i) % routers.length]!;
    router.connect?.();
    if (!connections.isPrompt(router) || !isNear(router)) continue;
    const gathered = router.gathered?.() ?? 0;
    if (gathered > 0 && gathered < GATHERED_MAX) return router;
    next ??= router;
  }
  return next;
}

/** Picks a router when none in the client's data centre is prompt. */
function anyRouter(place: RoutedKey, sources: RouteSources): ClientConnection | undefined {
  const routes = allRoutes(place, sources);
  return leastStalled(routes.filter(sources.isNear), sources) ?? routes[0];
}

/**
 * In a serial namespace, picks a replica in the home data centre, or else in the client's. Unless
 * the operation can share a message, that is the first live one, so that clients do not compete for
 * ballots. A node that loses a ballot forwards to the same replica.
 */
function serialRoute(
  place: RoutedKey,
  { connections, dc, staysLocal }: RouteSources,
  map: TokenMap,
): ClientConnection | undefined {
  const { key, namespace } = place;
  const home = staysLocal(place) ? undefined : map.serialHomes.get(namespace);
  const replicas = map.replicasOf(key, namespace);
  const near = { connections, dc: home ?? dc };
  return gatheringRoute(replicas, near) ?? nodeInTurn(replicas, near, 0);
}

/**
 * Returns all candidate connections, best first. Working connections precede the rest. Within each
 * group, live nodes come first (local data centre before remote, replicas before other nodes, the
 * client's rack before others), then configured endpoints, then dead nodes. Local levels exclude other data centres.
 */
export function allRoutes(place: RoutedKey, sources: RouteSources): readonly ClientConnection[] {
  const routes = routesAnywhere(place, sources);
  return sources.staysLocal(place) ? routes.filter(sources.isNear) : routes;
}

function routesAnywhere(
  { key, namespace }: RoutedKey,
  sources: RouteSources,
): readonly ClientConnection[] {
  const { map, endpoints, dc, rack, routers, connections, isNear } = sources;
  if (routers !== undefined) return workingFirst([...routers.filter(isNear), ...routers], sources);
  const dial = (endpoint: Endpoint): ClientConnection => connections.to(endpoint);
  if (map === undefined) return workingFirst(endpoints.map(dial), sources);
  const replicas = map.replicasOf(key, namespace);
  const others = map.nodes.filter((node) => !replicas.includes(node));
  const known = [...rackFirst(replicas, rack), ...rackFirst(others, rack)];
  const ranked = [
    ...known.filter((node) => node.dc === dc),
    ...known.filter((node) => node.dc !== dc),
  ];
  const living = endpointsOf(ranked.filter((node) => node.alive));
  const dead = endpointsOf(ranked.filter((node) => !node.alive));
  const deadAddresses = new Set(dead.map(formatAddress));
  const given = endpoints.filter((endpoint) => !deadAddresses.has(formatAddress(endpoint)));
  return workingFirst([...living, ...given, ...dead].map(dial), sources);
}

/**
 * Picks the next local, live, connected and responsive node in round-robin order. Dials the
 * first few skipped nodes in the background.
 */
function nodeInTurn(
  nodes: readonly RoutedNode[],
  { connections, dc }: Pick<RouteSources, 'connections' | 'dc'>,
  start: number,
): ClientConnection | undefined {
  const near = nodes.filter((node) => node.dc === dc);
  let dials = 0;
  for (let i = 0; i < near.length; i++) {
    const node = near[(start + i) % near.length]!;
    if (!node.alive) continue;
    const connection = connections.to(node.endpoint);
    if (connections.isPrompt(connection)) return connection;
    if (dials++ < LIMITS.clientDials) connection.connect?.();
  }
  return undefined;
}

/** Picks the next connected and responsive configured endpoint in round-robin order. */
function givenInTurn(
  place: RoutedKey,
  { connections, endpoints, isNear, staysLocal }: RouteSources,
  start: number,
): ClientConnection | undefined {
  const ready = endpoints
    .map((endpoint) => connections.to(endpoint))
    .filter((given) => connections.isReady(given) && (!staysLocal(place) || isNear(given)));
  const prompt = ready.filter((given) => connections.isPrompt(given));
  return prompt[start % Math.max(1, prompt.length)] ?? leastStalled(ready, { connections });
}

function nearConnections(
  { nodes }: TokenMap,
  { connections, dc }: RouteSources,
): readonly ClientConnection[] {
  return nodes
    .filter((node) => node.dc === dc && node.alive)
    .map((node) => connections.to(node.endpoint));
}

/** Picks a ready connection whose node has replied again, or else the one that stalled last. */
function leastStalled(
  candidates: readonly ClientConnection[],
  { connections }: Pick<RouteSources, 'connections'>,
): ClientConnection | undefined {
  const sinceMs = (one: ClientConnection): number => connections.healthOf(one).stalledSinceMs;
  let best: ClientConnection | undefined;
  for (const one of candidates)
    if (connections.isReady(one) && (best === undefined || sinceMs(one) > sinceMs(best)))
      best = one;
  return best;
}

function rackFirst(
  nodes: readonly RoutedNode[],
  rack: RackNodes | undefined,
): readonly RoutedNode[] {
  if (rack === undefined) return nodes;
  return nodes.toSorted((a, b) => Number(rack.has(b)) - Number(rack.has(a)));
}

function endpointsOf(nodes: readonly RoutedNode[]): readonly Endpoint[] {
  return nodes.map((node) => node.endpoint);
}

/**
 * Deduplicates and orders connections: ready, then not yet connected, then broken or unresponsive.
 */
function workingFirst(
  candidates: readonly ClientConnection[],
  { connections }: RouteSources,
): readonly ClientConnection[] {
  const all = [...new Set(candidates)];
  const ready = new Set(all.filter((connection) => connections.isReady(connection)));
  const others = all.filter((connection) => !ready.has(connection));
  const broken = new Set(others.filter((connection) => !connections.works(connection)));
  return [...ready, ...others.filter((connection) => !broken.has(connection)), ...broken];
}
