import { Flags } from '@oclif/core';
import { KvError } from '../../core/errors.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { namesText } from '../../stdx/wording.js';

/** Limits the listed nodes to a machine or a rack. */
export const FILTER_FLAGS = {
  host: Flags.string({ helpValue: 'NAME', summary: 'only the nodes on this host' }),
  rack: Flags.string({ helpValue: 'NAME', summary: 'only the nodes in this rack' }),
};

export interface NodeFilter {
  readonly host?: string | undefined;
  readonly rack?: string | undefined;
}

/**
 * Keeps the selected nodes, and the alerts about them or about the whole cluster. Health and totals
 * remain those of the cluster.
 * @throws KvError KV_USAGE if no node matches
 */
export function filteredStatus(view: StatusView, { host, rack }: NodeFilter): StatusView {
  if (host === undefined && rack === undefined) return view;
  const onHost = host === undefined ? view.nodes : membersOfHost(view.nodes, host);
  const nodes = rack === undefined ? onHost : inRack(onHost, rack);
  const names = new Set(nodes.map(({ name }) => name));
  const alerts = view.alerts.filter((alert) =>
    alert.node === undefined
      ? (alert.host?.nodes.some((name) => names.has(name)) ?? true)
      : names.has(alert.node),
  );
  return { ...view, nodes, alerts };
}

function inRack(nodes: readonly NodeView[], name: string): readonly NodeView[] {
  const found = nodes.filter(({ rack, dc }) => rack === name || `${dc}/${rack}` === name);
  if (found.length > 0) return found;
  const racks = namesText([...new Set(nodes.map(({ rack }) => rack))]);
  throw new KvError(
    'KV_USAGE',
    `no node is in rack ${JSON.stringify(name)}: the racks are ${racks}`,
  );
}
