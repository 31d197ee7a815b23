import { sortedByName } from '../../stdx/compare-names.js';

/** The rack of a node that was started without one. */
export const DEFAULT_RACK = 'rack1';

interface NodeLocation {
  readonly host: string;
  readonly dc: string;
}

/** A machine and its nodes. */
export interface HostNodes<Node> {
  readonly host: string;
  readonly nodes: readonly Node[];
}

/** Identifies a node's machine. Data centres may reuse a host name. */
export function machineOf({ dc, host }: NodeLocation): string {
  return `${dc}/${host}`;
}

/**
 * Orders nodes for asking a few of them: one of each other machine comes first. The nodes of one
 * machine share its clock, network and snapshots, so together they are only one witness.
 */
export function acrossHosts<Node extends NodeLocation>(
  nodes: readonly Node[],
  own: NodeLocation | undefined,
): readonly Node[] {
  const taken = new Map(own === undefined ? [] : [[machineOf(own), 1]]);
  const ranked = nodes.map((node) => {
    const rank = taken.get(machineOf(node)) ?? 0;
    taken.set(machineOf(node), rank + 1);
    return { node, rank };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node);
}

/** Groups nodes by machine, in order of appearance. */
export function hostsOf<Node extends NodeLocation>(
  nodes: readonly Node[],
): readonly HostNodes<Node>[] {
  const machines = [...Map.groupBy(nodes, machineOf).values()];
  return machines.map((own) => ({ host: own[0]!.host, nodes: own }));
}

/** A data centre or a rack, and its nodes. */
export interface NamedNodes<Node> {
  readonly name: string;
  readonly nodes: readonly Node[];
}

/** Groups nodes by data centre, in the order of the names. */
export function centresOf<Node extends NodeLocation>(
  nodes: readonly Node[],
): readonly NamedNodes<Node>[] {
  return groupedBy(nodes, ({ dc }) => dc);
}

/** Groups nodes by rack, in the order of the names. With several data centres, a name is `DC/RACK`. */
export function racksOf<Node extends NodeLocation & { readonly rack: string }>(
  nodes: readonly Node[],
): readonly NamedNodes<Node>[] {
  const hasCentres = nodes.some(({ dc }) => dc !== nodes[0]?.dc);
  return groupedBy(nodes, ({ dc, rack }) => (hasCentres ? `${dc}/${rack}` : rack));
}

function groupedBy<Node>(
  nodes: readonly Node[],
  nameOf: (node: Node) => string,
): readonly NamedNodes<Node>[] {
  const groups = [...Map.groupBy(nodes, nameOf)].map(([name, group]) => ({ name, nodes: group }));
  return sortedByName(groups, ({ name }) => name);
}

/** Names one of several hosts that is in several racks. Placement prefers a new rack to a new host. */
export function splitHost(
  nodes: readonly (NodeLocation & { readonly rack: string })[],
): string | undefined {
  const hosts = hostsOf(nodes);
  const split = hosts.find((host) => new Set(host.nodes.map(({ rack }) => rack)).size > 1);
  return hosts.length > 1 ? split?.host : undefined;
}

/** Whether grouping by host is useful: there are several, and one has several nodes. */
export function sharesHosts(nodes: readonly NodeLocation[]): boolean {
  const { length } = hostsOf(nodes);
  return length > 1 && length < nodes.length;
}

/** Sorts nodes by host, if they share hosts. The nodes of one host keep their order. */
export function byHost<Node extends NodeLocation>(nodes: readonly Node[]): readonly Node[] {
  if (!sharesHosts(nodes)) return nodes;
  return sortedByName(hostsOf(nodes), ({ host }) => host).flatMap((one) => one.nodes);
}
