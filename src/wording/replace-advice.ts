import type { PlannedChangeView } from '../core/rebalance/topology-views.js';
import { hostsOf } from '../core/views/locations.js';
import type { NodeView } from '../core/views/node-views.js';
import { sortedByName } from '../stdx/compare-names.js';
import { shellQuote } from '../stdx/shell-words.js';

type AdvisedNode = Pick<NodeView, 'name' | 'host' | 'rack' | 'dc' | 'membership' | 'liveness'> &
  Partial<Pick<NodeView, 'maintenance'>>;

/** A replacement that waiting nodes allow. */
export interface ReplaceAdvice {
  /** The names of the nodes that are down. */
  readonly dead: readonly string[];
  /** Previews the replacement. */
  readonly command: string;
}

/**
 * Suggests that waiting nodes replace a node or a machine that is down in their data centre, because
 * a join would keep the dead owners.
 */
export function replaceAdvice(
  nodes: readonly AdvisedNode[],
  staged: readonly PlannedChangeView[],
): ReplaceAdvice | undefined {
  const joins = new Set(staged.flatMap(({ kind, node }) => (kind === 'join' ? node : [])));
  if (joins.size === 0) return undefined;
  const busy = new Set(staged.flatMap(({ node, replaces }) => [node, replaces]));
  const present = sortedByName(
    nodes.filter(({ membership }) => membership !== 'removed'),
    ({ name }) => name,
  );
  const waiting = present.filter(({ name, liveness }) => joins.has(name) && liveness !== 'down');
  const isDead = ({ name, liveness, maintenance }: AdvisedNode): boolean =>
    liveness === 'down' && maintenance !== true && !busy.has(name);
  for (const owners of hostsOf(present.filter(({ membership }) => membership === 'normal'))) {
    const dead = owners.nodes.filter(isDead);
    const [old] = dead;
    const near = waiting.filter(({ dc }) => dc === old?.dc);
    const inRack = near.filter(({ rack }) => rack === old?.rack);
    const hosts = hostsOf(inRack.length > 0 ? inRack : near);
    const match = hosts.find((one) => one.nodes.length === dead.length);
    const fresh = (match ?? hosts[0])?.nodes[0];
    if (old === undefined || fresh === undefined) continue;
    const isMachine = match !== undefined && dead.length > 1 && dead.length === owners.nodes.length;
    const words = isMachine
      ? ['--host', hostName(old, present), '--with-host', hostName(fresh, present)]
      : [old.name, '--with', fresh.name];
    if (staged.length > (isMachine ? dead.length : 1)) words.push('--stage');
    const command = `kv node replace ${words.map(shellQuote).join(' ')} --dry-run`;
    return { dead: dead.map(({ name }) => name), command };
  }
  return undefined;
}

function hostName({ host, dc }: AdvisedNode, nodes: readonly AdvisedNode[]): string {
  return nodes.some((one) => one.host === host && one.dc !== dc) ? `${dc}/${host}` : host;
}
