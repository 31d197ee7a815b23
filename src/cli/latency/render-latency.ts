import type { LatencyFigures, LatencyView, NodeLatency } from '../../core/latency/latency-views.js';
import { latencyJson } from '../../host/hot-json.js';
import { wrapText } from '../../host/text-width.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { namesText } from '../../stdx/wording.js';
import { figuresOf, type Figure } from '../../wording/figure-columns.js';
import { contendedText } from '../../wording/hot-text.js';
import {
  backgroundText,
  headlineOf,
  LATENCY_FIGURES,
  mainFindings,
  stallText,
} from '../../wording/latency-text.js';
import type { Facts } from '../output/envelope.js';
import { directText } from '../../wording/direct-text.js';
import { figureColumn } from '../output/figure-column.js';
import { adviceLines, document } from '../output/lines.js';
import { renderLongTable } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText, showKey } from '../output/show-key.js';
import type { Column } from '../output/table.js';

/** Builds the JSON of `kv latency`, and the warnings about nodes without measurements. */
export function latencyFacts(view: LatencyView): Facts {
  const { viewedFrom, atMs, ...result } = latencyJson(view);
  const errorOf = (cause: string) => ({
    code: 'KV_UNREACHABLE',
    message: cause === 'unreachable' ? 'no response' : cause,
  });
  const groups = new Map<string, string[]>();
  for (const { node, cause } of result.uncounted) groups.getOrInsert(cause, []).push(node);
  return {
    viewedFrom,
    atMs,
    result,
    warnings: [...groups].map(([cause, nodes]) => {
      const { code, message } = errorOf(cause);
      return { code, message: `no measurements from ${namesText(nodes)}: ${message}` };
    }),
    partial: result.uncounted.map(({ node, cause }) => ({ node, error: errorOf(cause) })),
  };
}

/** Renders the diagnosis, and where each node's time goes. */
export function renderLatency(view: LatencyView, options: RenderOptions): string {
  const blamed = new Set(mainFindings(view).flatMap(({ nodes }) => nodes));
  const rank = ({ node, figures }: NodeLatency): number =>
    (blamed.has(node) ? 1e9 : 0) + Math.max(figures?.readP99Ms ?? 0, figures?.writeP99Ms ?? 0);
  const layout = { columns: columnsOf(view, blamed), rank, first: 'the slowest' };
  const table = renderLongTable(layout, view.nodes, options);
  if (!options.header) return document(table);
  const findings = view.findings.map(({ message }, at) => (at > 0 ? `also: ${message}` : message));
  const contended = contendedText(view.contendedKeys, (key) => showKey(key, options));
  const sentences = [
    headlineOf(view),
    ...findings.map(cleanText),
    ...contended,
    directText(view) ?? [],
  ]
    .flat()
    .flatMap((text) => (options.bounded ? wrapText(text, options.width) : text));
  const advice = adviceLines(
    mainFindings(view).flatMap(({ hints }) => hints),
    options,
  );
  return document([...sentences, '', ...table, ...(advice.length > 0 ? ['', ...advice] : [])]);
}

function columnsOf({ failures }: LatencyView, blamed: ReadonlySet<string>): Column<NodeLatency>[] {
  const { failed, read, write, clients, wait, sync, cache, gc, paused } = LATENCY_FIGURES;
  const numbers = (...list: Figure<LatencyFigures>[]): Column<NodeLatency>[] =>
    figuresOf(list, (row: NodeLatency) => row.figures).map(figureColumn);
  return [
    {
      title: 'NODE',
      cell: (row) => row.node,
      role: (row) => (blamed.has(row.node) ? 'warn' : undefined),
    },
    ...numbers(...(failures ? [failed] : []), read, write, clients),
    {
      title: 'BACKGROUND',
      drop: 3,
      cell: ({ figures }) => (figures ? backgroundText(figures) : UNKNOWN),
    },
    ...numbers(wait, sync, cache),
    ...numbers(gc, paused).map((column) => ({ wide: true, ...column })),
    {
      title: 'LONGEST STALL',
      drop: 2,
      cell: ({ figures }) => (figures ? stallText(figures) : UNKNOWN),
    },
  ];
}
