import type { KvClient } from '../../client/client.js';
import { ERRORS, expected, KvError } from '../../core/errors.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import type { DescribedNode } from '../../core/views/describe-views.js';
import {
  SLOW_LIMITS,
  slowest,
  type RequestWait,
  type SlowRequest,
  type SlowView,
  type WaitKind,
} from '../../core/views/slow-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { encodeKey } from '../../host/key-encoding.js';
import { clipText, textWidth } from '../../host/text-width.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatElapsed, formatLatency } from '../../stdx/figures.js';
import { inertLine, keyText } from '../../stdx/inert-text.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import { endpointOf } from '../member-endpoint.js';
import { missingWarnings, type Facts, type MissingPart } from '../output/envelope.js';
import { adviceLines, document, timeText } from '../output/lines.js';
import { noteLines } from '../output/many-rows.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { renderTable, type Column } from '../output/table.js';

interface ListQuery {
  readonly sinceMs: number;
  readonly limit: number;
  readonly node: string | undefined;
}

/** `node` has measured the request, or has received it from the router that did. */
type Row = SlowRequest & { readonly node: string };

export interface SlowList {
  readonly query: ListQuery;
  readonly rows: readonly Row[];
  readonly targetMs: number | undefined;
  /** How many nodes responded. */
  readonly nodes: number;
  readonly missing: readonly MissingPart[];
}

/**
 * Merges the slowest requests of all nodes. Unlike `queryNodes`, it also asks a node that is too slow
 * for a status, because that one matters most.
 * @throws KvError if no node responds, or the login is refused
 */
export async function fetchSlow(
  client: Pick<KvClient, 'describe' | 'askNode'>,
  query: ListQuery,
): Promise<SlowList> {
  const members = (await client.describe()).nodes.filter((one) => one.membership !== 'removed');
  const asked = members.filter(({ name, nodeId }) =>
    [undefined, name, nodeId].includes(query.node),
  );
  if (query.node !== undefined && asked.length === 0)
    throw unknownNode(
      query.node,
      members.map(({ name }) => name),
    );
  const errors = new Map<string, KvError>();
  let rows: Row[] = [];
  let targetMs: number | undefined;
  const ask = async (member: DescribedNode): Promise<SlowView | KvError> =>
    member.liveness === 'down' && query.node === undefined
      ? new KvError('KV_UNREACHABLE', 'it is down')
      : await client
          .askNode(endpointOf(member), (one, ms) => {
            return one.slow(query, ms);
          })
          .catch(expected);
  await eachAtOnce(asked, VIEW_LIMITS.nodesAtOnce, async (member) => {
    const node = member.name;
    const view = await ask(member);
    if (!(view instanceof KvError)) {
      targetMs = view.targetMs;
      // A router whose report times out sends it to a second node.
      const fresh = view.requests.filter(
        (one) =>
          one.router === undefined ||
          !rows.some((row) => row.atMs === one.atMs && row.tookMs === one.tookMs),
      );
      rows = slowest([...rows, ...fresh.map((one) => ({ node, ...one }))], query.limit);
    } else if (view.row.exit === ERRORS.KV_FORBIDDEN.exit) throw view;
    else errors.set(node, view);
  });
  const [first] = errors.values();
  if (first !== undefined && errors.size === asked.length) throw first;
  const missing = [...errors].map(([node, { code, message }]) => ({
    node,
    error: { code, message },
  }));
  return { query, rows, targetMs, nodes: asked.length - errors.size, missing };
}

/** Builds the JSON of `kv latency --slow`. */
export function slowFacts({ query, rows, targetMs, nodes, missing }: SlowList): Facts {
  const requests = rows.map((row) => {
    const { atMs, key, ...rest } = row;
    const named = key && encodeKey(key, 'utf8');
    const at = new Date(atMs).toISOString();
    return {
      at,
      ...rest,
      user: row.user ?? null,
      key: named?.text ?? null,
      encoding: named?.encoding,
      hidden: isHidden(row),
    };
  });
  const result = { sinceMs: query.sinceMs, targetMs, nodes, requests };
  return { result, warnings: missingWarnings(missing), partial: missing };
}

export function renderSlow(
  { query, rows, targetMs = 0, nodes }: SlowList,
  options: RenderOptions,
): string {
  const table = tableOf(rows, options);
  if (!options.header) return document(table);
  const scope = `above the target of ${formatDuration(targetMs)} in the last ${formatElapsed(query.sinceMs)}, on ${query.node ?? countOf(nodes, 'node')}`;
  const earlier = query.sinceMs < SLOW_LIMITS.keptMs ? ['kv latency --slow --since 1h'] : [];
  if (rows.length === 0)
    return document([`no request was ${scope}`, ...adviceLines(earlier, options)]);
  const notes = [
    rows.some(isBound)
      ? '< marks an upper bound: a server cannot tell when unread input arrived'
      : [],
    rows.some(isHidden) ? 'to see a hidden key, you need the reader role for its namespace' : [],
  ].flat();
  return document([
    `the slowest requests ${scope}`,
    '',
    ...table,
    ...notes.flatMap((note) => noteLines(note, options)),
  ]);
}

const FIRST_LINE = new Set(['TIME', 'TOOK', 'SERVER', 'OP', 'KEY', 'WAITED']);

/** A terminal that is too narrow for all columns gets two lines for each request. */
function tableOf(rows: readonly Row[], options: RenderOptions): readonly string[] {
  const columns = columnsOf(rows, options);
  const plain = renderTable(columns, rows, {
    ...options,
    bounded: false,
    paint: (_, text) => text,
  });
  if (plain.every((line) => textWidth(line) <= tableWidth(options)))
    return renderTable(columns, rows, options);
  const first = columns.filter(({ title }) => FIRST_LINE.has(title));
  return renderTable(first, rows, options).flatMap((line, at) => {
    const row = rows[at - Number(options.header)];
    if (row === undefined) return line;
    const { outcome, user, client, namespace, sizeBytes, level } = row;
    const facts = `${formatSize(sizeBytes)} in ${namespace} at ${level || 'its default level'}, from ${user === undefined ? '' : `${user}@`}${client}`;
    const failure = outcome === 'ok' ? '' : options.paint('bad', `${inertLine(outcome)}: `);
    return [line, `  ${failure}${options.paint('dim', inertLine(facts))}`];
  });
}

function isHidden({ key, keyBytes }: Row): boolean {
  return key === undefined && keyBytes > 0;
}

function isBound({ waits }: Row): boolean {
  return waits.some(({ kind }) => kind === 'unread');
}

const BEFORE_NODE = new Map<string, string>([
  ['read', 'read on'],
  ['write', 'write on'],
  ['no-reply', 'no reply from'],
] satisfies [WaitKind, string][]);

function waitText({ kind, node, ms }: RequestWait): string {
  return [BEFORE_NODE.get(kind) ?? kind, node, formatLatency(ms)].filter(Boolean).join(' ');
}

function columnsOf(rows: readonly Row[], { bounded, wide }: RenderOptions): Column<Row>[] {
  const isBrief = bounded && !wide;
  const keyCell = (row: Row): string => {
    if (row.key === undefined) return isHidden(row) ? '(hidden)' : '-';
    const text = keyText(row.key) + (row.keyBytes > row.key.length ? '...' : '');
    return isBrief ? clipText(text, 20) : text;
  };
  const columns: Column<Row>[] = [
    { title: 'TIME', cell: ({ atMs }) => timeText(atMs).slice(isBrief ? 11 : 0) },
    {
      title: 'TOOK',
      align: 'right',
      cell: (row) => (isBound(row) ? '<' : '') + formatLatency(row.tookMs),
    },
    {
      title: 'SERVER',
      cell: ({ node, router }) =>
        router === undefined ? node : isBrief ? 'router' : `router ${router}`,
    },
    { title: 'OP', cell: (row) => row.operation },
    { title: 'NAMESPACE', cell: (row) => row.namespace },
    { title: 'KEY', cell: keyCell },
    { title: 'SIZE', align: 'right', cell: (row) => formatSize(row.sizeBytes) },
    { title: 'LEVEL', cell: (row) => row.level || 'default' },
    { title: 'CLIENT', cell: (row) => row.client },
    { title: 'USER', cell: (row) => row.user ?? '-' },
    { title: 'PROTOCOL', cell: (row) => row.protocol, wide: true },
    {
      title: 'OUTCOME',
      cell: (row) => row.outcome,
      role: ({ outcome }) => (outcome === 'ok' ? undefined : 'bad'),
      wide: rows.every(({ outcome }) => outcome === 'ok'),
    },
    {
      title: 'WAITED',
      cell: ({ waits }) =>
        waits
          .slice(0, isBrief ? 1 : undefined)
          .map(waitText)
          .join(', '),
    },
  ];
  return columns.map((column) => ({ ...column, cell: (row) => inertLine(column.cell(row)) }));
}
