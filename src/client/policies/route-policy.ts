import { addressOf, type Connections } from '../connections.js';
import type { RoutedNode, TokenMap } from '../token-map.js';
import type { ClientConnection, Endpoint } from '../transport.js';

/** `token`: to a replica of the key, as the ring says. `any`: to the endpoints given, which forward. */
export type Routing = 'token' | 'any';

/** A key, where it is one, and the level at which it is asked for. */
export interface RoutedKey {
  readonly key: Uint8Array;
  readonly namespace: string;
  readonly level: string;
}

export interface RouteSources {
  readonly endpoints: readonly Endpoint[];
  readonly map: TokenMap | undefined;
  readonly connections: Connections;
  /** The data centre of the client, whose nodes are asked first; undefined while it is not known. */
  readonly dc: string | undefined;
  /** True for a connection to a node of that data centre. */
  readonly isNear: (connection: ClientConnection) => boolean;
}

/** True for a level that counts the replicas in the data centre of the coordinator: asked elsewhere it would count others. */
export function isLocal(level: string): boolean {
  return level.startsWith('local-');
}

/**
 * The connection to try first: a living replica in the data centre of the client that is connected and answers, else any such node
 * there, else an endpoint that was given: it may stand for a node whose own address cannot be reached from here. In turn (`start`), so that load is
 * spread over them. Only when there is none, an operation has to wait for a connection.
 */
export function firstRoute(
  place: RoutedKey,
  sources: RouteSources,
  start: number,
): ClientConnection | undefined {
  const { map } = sources;
  if (map === undefined) return allRoutes(place, sources)[0];
  return (
    nodeInTurn(map.replicasOf(place.key, place.namespace), sources, start) ??
    nodeInTurn(map.nodes, sources, start) ??
    givenInTurn(place, sources, start) ??
    allRoutes(place, sources)[0]
  );
}

/**
 * Every connection worth trying, best first: those that work before the others. Of each living nodes, first the replicas, then the others, in the
 * data centre of the client before those elsewhere; then the endpoints that were given; then dead nodes. At a local level none that leads elsewhere.
 */
export function allRoutes(place: RoutedKey, sources: RouteSources): readonly ClientConnection[] {
  const routes = routesAnywhere(place, sources);
  return isLocal(place.level) ? routes.filter(sources.isNear) : routes;
}

function routesAnywhere(
  { key, namespace }: RoutedKey,
  sources: RouteSources,
): readonly ClientConnection[] {
  const { map, endpoints, dc } = sources;
  if (map === undefined) return workingFirst(endpoints, sources);
  const replicas = map.replicasOf(key, namespace);
  const known = [...replicas, ...map.nodes.filter((node) => !replicas.includes(node))];
  const ranked = [
    ...known.filter((node) => node.dc === dc),
    ...known.filter((node) => node.dc !== dc),
  ];
  const living = endpointsOf(ranked.filter((node) => node.alive));
  const dead = endpointsOf(ranked.filter((node) => !node.alive));
  const deadAddresses = new Set(dead.map(addressOf));
  const given = endpoints.filter((endpoint) => !deadAddresses.has(addressOf(endpoint)));
  return workingFirst([...living, ...given, ...dead], sources);
}

/** The next of the nodes that is near, alive, connected and answers; those before it that were never tried are dialled in the background. */
function nodeInTurn(
  nodes: readonly RoutedNode[],
  { connections, dc }: RouteSources,
  start: number,
): ClientConnection | undefined {
  const near = nodes.filter((node) => node.dc === dc);
  for (let i = 0; i < near.length; i++) {
    const node = near[(start + i) % near.length]!;
    if (!node.alive) continue;
    const connection = connections.to(node.endpoint);
    if (connections.isReady(connection)) return connection;
    connection.connect?.();
  }
  return undefined;
}

/** The next of the endpoints given that is connected and answers. */
function givenInTurn(
  { level }: RoutedKey,
  { connections, endpoints, isNear }: RouteSources,
  start: number,
): ClientConnection | undefined {
  const ready = endpoints
    .map((endpoint) => connections.to(endpoint))
    .filter((given) => connections.isReady(given) && (!isLocal(level) || isNear(given)));
  return ready[start % Math.max(1, ready.length)];
}

function endpointsOf(nodes: readonly RoutedNode[]): readonly Endpoint[] {
  return nodes.map((node) => node.endpoint);
}

/** Each once: connected ones, then those that may still be, then those that are broken or silent. */
function workingFirst(
  endpoints: readonly Endpoint[],
  { connections }: RouteSources,
): readonly ClientConnection[] {
  const all = [...new Set(endpoints.map((endpoint) => connections.to(endpoint)))];
  const ready = all.filter((connection) => connections.isReady(connection));
  const others = all.filter((connection) => !ready.includes(connection));
  const broken = others.filter((connection) => !connections.works(connection));
  return [...ready, ...others.filter((connection) => !broken.includes(connection)), ...broken];
}
