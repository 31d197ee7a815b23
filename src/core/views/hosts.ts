import { sortedByName } from '../../stdx/compare-names.js';

interface Located {
  readonly host: string;
  readonly dc: string;
}

/** A machine and its nodes. */
export interface HostNodes<Node> {
  readonly host: string;
  readonly nodes: readonly Node[];
}

/** Groups nodes by machine, in order of appearance. Data centres may reuse a host name. */
export function hostsOf<Node extends Located>(nodes: readonly Node[]): readonly HostNodes<Node>[] {
  const hosts = new Map<string, { host: string; nodes: Node[] }>();
  for (const node of nodes) {
    const key = `${node.dc}/${node.host}`;
    const known = hosts.get(key);
    if (known === undefined) hosts.set(key, { host: node.host, nodes: [node] });
    else known.nodes.push(node);
  }
  return [...hosts.values()];
}

/** Whether grouping by host is useful: there are several, and one has several nodes. */
export function sharesHosts(nodes: readonly Located[]): boolean {
  const { length } = hostsOf(nodes);
  return length > 1 && length < nodes.length;
}

/** Sorts nodes by host, if they share hosts. The nodes of one host keep their order. */
export function byHost<Node extends Located>(nodes: readonly Node[]): readonly Node[] {
  if (!sharesHosts(nodes)) return nodes;
  return sortedByName(hostsOf(nodes), ({ host }) => host).flatMap((one) => one.nodes);
}
