import { Flags } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import { centresOf } from '../../core/views/locations.js';
import type { NodeView } from '../../core/views/node-views.js';
import { alertedNodes, type StatusView } from '../../core/views/status-views.js';
import { namesText } from '../../stdx/wording.js';

/** Limits the listed nodes to a machine, a rack or a data centre. */
export const FILTER_FLAGS = {
  host: Flags.string({ helpValue: 'NAME', summary: 'only the nodes on this host' }),
  rack: Flags.string({ helpValue: 'NAME', summary: 'only the nodes in this rack' }),
  dc: Flags.string({ helpValue: 'NAME', summary: 'only the nodes in this data centre' }),
};

export interface NodeFilter {
  readonly host?: string | undefined;
  readonly rack?: string | undefined;
  readonly dc?: string | undefined;
}

/**
 * Keeps the selected nodes, and the alerts about them or about the whole cluster. Health and totals
 * remain those of the cluster.
 * @throws KvError KV_USAGE if no node matches
 */
export function filteredStatus(view: StatusView, { host, rack, dc }: NodeFilter): StatusView {
  if (host === undefined && rack === undefined && dc === undefined) return view;
  const inDc = dc === undefined ? view.nodes : inCentre(view.nodes, dc);
  const onHost = host === undefined ? inDc : membersOfHost(inDc, host);
  const nodes = rack === undefined ? onHost : inRack(onHost, rack);
  const names = new Set(nodes.map(({ name }) => name));
  // The loss of a data centre changes what works in every other.
  const alerts = view.alerts.filter(
    (alert) =>
      alert.dc !== undefined || (alertedNodes(alert)?.some((name) => names.has(name)) ?? true),
  );
  return { ...view, nodes, alerts };
}

function inCentre(nodes: readonly NodeView[], name: string): readonly NodeView[] {
  const centres = centresOf(nodes);
  const found = centres.find((one) => one.name === name);
  if (found !== undefined) return found.nodes;
  const known = namesText(centres.map((one) => one.name));
  throw badUsage(
    `no node is in data centre ${JSON.stringify(name)}: the data centres are ${known}`,
  );
}

function inRack(nodes: readonly NodeView[], name: string): readonly NodeView[] {
  const found = nodes.filter(({ rack, dc }) => rack === name || `${dc}/${rack}` === name);
  if (found.length > 0) return found;
  const racks = namesText([...new Set(nodes.map(({ rack }) => rack))]);
  throw badUsage(`no node is in rack ${JSON.stringify(name)}: the racks are ${racks}`);
}
