import type { Validity } from '../../core/security/certificate-times.js';
import {
  anonymousHosts,
  certificateFaults,
  securityReports,
  securitySummary,
  someOf,
  type AuthorityUse,
} from '../../core/security/security-summary.js';
import type {
  AnonymousClient,
  RouterCertificate,
  SecurityReport,
} from '../../core/security/security-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { wrapText } from '../../host/text-width.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { countOf } from '../../stdx/wording.js';
import { nodeRole } from '../node/render-node-state.js';
import { adviceLines, document, flow } from '../output/lines.js';
import { fewOf, isTooLong, renderLongTable, SUMMARY_ROWS } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';

const MEANINGS: ReadonlyMap<string, string> = new Map([
  ['off', 'nodes talk in plain, and clients need no login'],
  ['optional', 'nodes use TLS, but plain connections are accepted'],
  ['required', 'every connection needs TLS, and every client a login'],
]);

/** Renders the stage, the certificates of nodes and routers, the authorities and the anonymous clients. */
export function renderSecurity(view: StatusView, options: RenderOptions): string {
  const { stage, authorities, anonymousClients, routers } = securitySummary(view.nodes);
  const title = `${cleanText(view.cluster)}  stage ${stageText(stage, options)}`;
  const faults = certificateFaults(view.nodes);
  const sections = [
    flow([title, MEANINGS.get(stage) ?? ''], options.width, ': '),
    renderLongTable(
      {
        columns: nodeColumns(faults),
        rank: (node) => (faults.has(node.name) ? 4 : exposure(node)),
        first: 'the least secure',
      },
      view.nodes,
      options,
    ),
    routers.length === 0 ? [] : renderTable(routerColumns(authorities), routers, options),
    authorities.length === 0 ? [] : renderTable(AUTHORITY_COLUMNS, authorities, options),
    anonymousLines(anonymousClients, options),
    stage === 'required' ? [] : nextSteps(view, options),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map(document)
    .join('\n');
}

/** The security lines of `kv status`. A cluster without certificates has none. */
export function securityLines({ nodes }: StatusView, options: RenderOptions): readonly string[] {
  const summary = securitySummary(nodes);
  const { stage, authorities, anonymousConnections: count } = summary;
  if (authorities.length === 0) return [];
  const anonymous =
    count === 0 ? '' : `${countOf(count, 'anonymous connection')} from ${anonymousHosts(summary)}`;
  const uses = authorities.map(
    (use) =>
      `authority ${use.name}: ${countOf(use.nodes.length, 'node')}, ${countOf(use.connections, 'connection')}`,
  );
  const parts = [anonymous, ...(uses.length > 1 ? uses : [])].map(cleanText);
  return flow([`security: ${stageText(stage, options)}`, ...parts], options.width);
}

export function anonymousLines(
  clients: readonly AnonymousClient[],
  options: RenderOptions,
): readonly string[] {
  return clients.length === 0 ? [] : renderTable(CLIENT_COLUMNS, clients, options);
}

export function renderStageChange(
  {
    from,
    stage,
    dryRun,
  }: { readonly from: string; readonly stage: string; readonly dryRun: boolean },
  options: RenderOptions,
): string {
  if (from === stage) return `The stage is already ${stage}.\n`;
  if (dryRun) return `The cluster is ready for stage ${stage}. Nothing was changed.\n`;
  const lines = [`The stage is now ${stage}: ${MEANINGS.get(stage) ?? ''}.`];
  if (stage === 'required')
    lines.push("/metrics needs a user's certificate, unless --metrics-access is open.");
  const next = stage === 'optional' ? ['kv security status'] : [];
  return document([
    ...lines.flatMap((line) => wrapText(line, options.width)),
    ...adviceLines(next, options),
  ]);
}

export function renderRevoked(
  { node, member }: { readonly node: string; readonly member: boolean },
  options: RenderOptions,
): string {
  const next = member ? 'Issue and install a new one.' : 'No member has that name.';
  return document([
    ...flow([`Revoked the certificates of ${node}.`, next], options.width, ' '),
    ...adviceLines(member ? [`kv cert node ${node}`] : [], options),
  ]);
}

export function renderRouterRevoked(router: string, options: RenderOptions): string {
  const lines = [`Revoked the certificates of router ${router}.`, 'Issue and install a new one.'];
  return document([
    ...flow(lines, options.width, ' '),
    ...adviceLines([`kv cert router ${router}`], options),
  ]);
}

function stageText(stage: string, { paint }: RenderOptions): string {
  return paint(stage === 'required' ? 'ok' : 'warn', cleanText(stage));
}

function exposure({ report }: NodeView): number {
  const security = report?.security;
  if (security?.certificate === undefined) return report === undefined ? 1 : 3;
  return security.plainPeers.length + security.anonymousConnections > 0 ? 2 : 0;
}

function nextSteps({ cluster, nodes }: StatusView, options: RenderOptions): readonly string[] {
  const responded = nodes.filter(({ report }) => report !== undefined);
  const lacking = responded.filter(({ report }) => report?.security?.certificate === undefined);
  const commands = [
    ...(lacking.length === responded.length ? [`kv cert init --name ${cluster}`] : []),
    ...lacking
      .slice(0, isTooLong(lacking.length, options) ? SUMMARY_ROWS : undefined)
      .map(({ name, address }) => `kv cert node ${name} ${shellQuote(hostOf(address))}`),
    'kv security stage required',
  ];
  const places = securityReports(lacking).map(({ name, directory }) =>
    cleanText(`${name} needs a certificate in ${directory}`),
  );
  return [
    ...fewOf(
      places.map((line) => [line]),
      options,
    ),
    ...adviceLines(commands, options),
  ];
}

function hostOf(address: string): string {
  return address.replaceAll(/^\[|\]?:\d+$/g, '');
}

/** A lifetime of a few days needs the time of day too. */
function endOf({ validFromMs = -Infinity, expiresAtMs }: Validity): string {
  const end = new Date(expiresAtMs).toISOString();
  return expiresAtMs - validFromMs > 7 * 86_400_000 ? end.slice(0, 10) : `${end.slice(0, 16)}Z`;
}

function reported(title: string, cell: (report: SecurityReport) => string): Column<NodeView> {
  return {
    title,
    cell: ({ report }) => (report?.security === undefined ? UNKNOWN : cell(report.security)),
  };
}

function issuerOf({ certificate, authorities }: SecurityReport): string {
  return (
    authorities.find(({ fingerprint }) => fingerprint === certificate?.authority)?.name ?? UNKNOWN
  );
}

function certificateText(report: SecurityReport | undefined): string {
  if (report === undefined) return UNKNOWN;
  return report.certificate === undefined ? 'none' : `until ${endOf(report.certificate)}`;
}

const nodeColumns = (faults: ReadonlyMap<string, string>): readonly Column<NodeView>[] => [
  { title: 'NODE', cell: ({ name }) => name },
  { title: 'STATE', cell: ({ state }) => state, role: nodeRole },
  reported('STAGE', ({ stage }) => stage),
  {
    title: 'CERTIFICATE',
    cell: ({ name, report }) => faults.get(name) ?? certificateText(report?.security),
  },
  { ...reported('CLIENTS', (report) => String(report.clientConnections)), align: 'right', drop: 1 },
  { ...reported('ANONYMOUS', (report) => String(report.anonymousConnections)), align: 'right' },
  reported('PLAIN PEERS', ({ plainPeers }) => someOf(plainPeers) || 'none'),
  { ...reported('AUTHORITY', issuerOf), wide: true },
  { ...reported('DIRECTORY', ({ directory }) => directory), wide: true },
];

function routerColumns(authorities: readonly AuthorityUse[]): readonly Column<RouterCertificate>[] {
  const issuer = ({ authority }: RouterCertificate): string =>
    authorities.find(({ fingerprint }) => fingerprint === authority)?.name ?? UNKNOWN;
  return [
    { title: 'ROUTER', cell: ({ name }) => name },
    { title: 'CERTIFICATE', cell: (router) => `until ${endOf(router)}` },
    { title: 'WORKERS', cell: ({ workers }) => String(workers), align: 'right' },
    { title: 'AUTHORITY', cell: issuer, drop: 1 },
  ];
}

const AUTHORITY_COLUMNS: readonly Column<AuthorityUse>[] = [
  { title: 'AUTHORITY', cell: ({ name }) => name },
  { title: 'EXPIRES', cell: endOf, drop: 1 },
  { title: 'TRUSTED BY', cell: ({ trustedBy }) => countOf(trustedBy.length, 'node') },
  { title: 'NODES', cell: ({ nodes }) => String(nodes.length), align: 'right' },
  { title: 'CONNECTIONS', cell: ({ connections }) => String(connections), align: 'right' },
  { title: 'SHA-256', cell: ({ fingerprint }) => fingerprint, wide: true },
];

const CLIENT_COLUMNS: readonly Column<AnonymousClient>[] = [
  { title: 'ANONYMOUS CLIENT', cell: ({ host }) => host },
  { title: 'TLS', cell: ({ tls }) => (tls ? 'yes' : 'no') },
  { title: 'CONNECTIONS', cell: ({ connections }) => String(connections), align: 'right' },
];
