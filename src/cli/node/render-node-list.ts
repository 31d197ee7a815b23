import { byHost, sharesHosts } from '../../core/views/locations.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';
import { nodeMark, nodeRole, nodeStateText } from './render-node-state.js';

/** Renders the cluster members, focusing on configuration rather than health. */
export function renderNodeList(view: StatusView, options: RenderOptions): string {
  return document(renderTable(columns(view.nodes), byHost(view.nodes), options));
}

const columns = (nodes: readonly NodeView[]): readonly Column<NodeView>[] => [
  { title: '  NODE', cell: (node) => `${nodeMark(node)} ${node.name}` },
  { title: 'STATE', cell: nodeStateText, role: nodeRole },
  { title: 'ADDRESS', cell: (node) => node.address },
  {
    title: 'DC',
    cell: (node) => node.dc,
    drop: 2,
    wide: new Set(nodes.map(({ dc }) => dc)).size < 2,
  },
  { title: 'RACK', cell: (node) => node.rack, drop: 1 },
  { title: 'HOST', cell: (node) => node.host, drop: sharesHosts(nodes) ? undefined : 5 },
  { title: 'VNODES', align: 'right', cell: (node) => String(node.vnodes), drop: 3 },
  { title: 'VOTER', cell: (node) => (node.voter ? 'yes' : 'no'), drop: 3 },
  { title: 'VERSION', cell: (node) => node.report?.release ?? UNKNOWN, drop: 4 },
  {
    title: 'UP',
    align: 'right',
    cell: ({ report }) => (report === undefined ? UNKNOWN : formatDuration(report.uptimeMs)),
    drop: 2,
  },
  { title: 'PEER', cell: (node) => node.peerAddress, wide: true },
  { title: 'HTTP', cell: (node) => node.httpAddress, wide: true },
  { title: 'ID', cell: (node) => node.nodeId, wide: true },
];
