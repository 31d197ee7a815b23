import {
  observersOf,
  seenBy,
  type GossipNodeView,
  type GossipView,
} from '../../core/views/gossip-views.js';
import { cannotDial } from '../../core/views/link-failures.js';
import { clipText, padText, textWidth } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatAge, formatLatency, UNKNOWN } from '../../stdx/figures.js';
import { livenessMark, stateMark, stateRole, stateText } from '../node/render-node-state.js';
import { document, flow } from '../output/lines.js';
import { fewOf, isTooLong, renderLongTable } from '../output/many-rows.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import type { Column } from '../output/table.js';
import { brokenLinkLines, renderGossipGroups } from './gossip-groups.js';

const BAR = 8;
/** A full bar represents this multiple of the suspicion threshold. */
const FULL = 4;
/** Smaller clock offsets are not reported. */
const CLOCK_NOTE_MS = 100;

/** Renders one node's gossip state and how many peers agree with it. */
export function renderGossip(view: GossipView, options: RenderOptions): string {
  return document([
    ...headLines(view, options),
    ...renderLongTable(
      { columns: columns(view), rank: disputeRank, first: 'the most doubtful' },
      view.nodes,
      options,
    ),
    ...noteLines(view, options),
    ...brokenLinkLines(view, options),
  ]);
}

/** Ranks disputed nodes first, then those that are down, then the rest by suspicion. */
function disputeRank({ upIn, askedIn, phi = 0 }: GossipNodeView): number {
  if (upIn === askedIn) return phi / (1 + phi);
  return upIn === 0 ? 1 : 2;
}

function headLines(view: GossipView, { width, paint }: RenderOptions): readonly string[] {
  const { hash, agreed, asked } = view.ring;
  const agreement = `ring ${hash.slice(0, 8)} (${agreed} of ${asked} agree)`;
  return flow(
    [
      `view of ${view.viewedFrom}`,
      `round ${view.round} every ${formatDuration(view.intervalMs)}, fanout ${view.fanout}`,
      agreed < asked ? paint('warn', agreement) : agreement,
    ],
    width,
    '  ',
  );
}

function columns({ suspectPhi }: GossipView): readonly Column<GossipNodeView>[] {
  return [
    {
      title: '  NODE',
      cell: ({ name, state, self }) => `${self ? '*' : stateMark(state)} ${name}`,
    },
    {
      title: 'STATE',
      cell: ({ state, forMs }) => stateText(state, forMs),
      role: ({ state }) => stateRole(state),
    },
    { title: 'BOOT', align: 'right', cell: ({ boot }) => String(boot), drop: 2 },
    { title: 'HEARTBEAT', align: 'right', cell: ({ heartbeat }) => String(heartbeat), drop: 3 },
    {
      title: 'AGE',
      align: 'right',
      cell: ({ self, heartbeatAgeMs }) => (self ? 'self' : formatAge(heartbeatAgeMs)),
    },
    {
      title: `PHI (suspect ${suspectPhi.toFixed(1)})`,
      cell: ({ phi }) => (phi === undefined ? UNKNOWN : phiText(phi, suspectPhi)),
      role: ({ phi }) => (phi !== undefined && phi >= suspectPhi ? 'bad' : undefined),
    },
    {
      title: 'RTT',
      align: 'right',
      cell: ({ roundTripMs }) => formatLatency(roundTripMs),
      drop: 1,
    },
    { title: 'UP IN', align: 'right', cell: ({ upIn, askedIn }) => `${upIn}/${askedIn}` },
    { title: 'VERSION', cell: ({ release }) => release, drop: 4 },
    {
      title: 'CLOCK',
      align: 'right',
      cell: ({ clockOffsetMs }) => signed(clockOffsetMs),
      wide: true,
    },
    { title: 'REASON', cell: ({ reason }) => reason || UNKNOWN, wide: true },
    { title: 'ID', cell: ({ nodeId }) => nodeId, wide: true },
  ];
}

/** `0.31 [#.......]`, with `!` at or above the threshold. */
function phiText(phi: number, suspectPhi: number): string {
  const share = Math.min(1, phi / (FULL * suspectPhi));
  const filled = Math.ceil(share * BAR);
  const bar = '#'.repeat(filled).padEnd(BAR, '.');
  return `${phi.toFixed(2).padStart(5)} [${bar}]${phi >= suspectPhi ? '!' : ''}`;
}

function signed(ms: number | undefined): string {
  if (ms === undefined) return UNKNOWN;
  return `${ms < 0 ? '' : '+'}${formatDuration(ms)}`;
}

function noteLines({ nodes }: GossipView, options: RenderOptions): readonly string[] {
  const { width, paint } = options;
  const notes = [
    ...releaseNotes(nodes),
    ...nodes.flatMap(({ name, clockOffsetMs }) =>
      clockOffsetMs !== undefined && Math.abs(clockOffsetMs) >= CLOCK_NOTE_MS
        ? [`${name} clock offset ${signed(clockOffsetMs)}`]
        : [],
    ),
  ];
  return flow(
    fewOf(
      notes.map((note) => [`${paint('warn', '!')} ${cleanText(note)}`]),
      options,
    ),
    width,
    '     ',
  );
}

/** Lists the nodes that do not run the most common release. */
function releaseNotes(nodes: readonly GossipNodeView[]): readonly string[] {
  const counts = new Map<string, number>();
  for (const { release } of nodes) counts.set(release, (counts.get(release) ?? 0) + 1);
  if (counts.size < 2) return [];
  const [[commonest] = ['']] = [...counts].sort(([, a], [, b]) => b - a);
  return nodes
    .filter(({ release }) => release !== commonest)
    .map(({ name, release }) => `${name} runs ${release}, most run ${commonest}`);
}

const CORNER = 'from\\sees';
/** Maximum name width on a terminal. */
const NAME = 16;

/** Renders the liveness matrix: a row per observer and a column per observed node. */
export function renderGossipMatrix(given: GossipView, options: RenderOptions): string {
  if (isTooLong(given.nodes.length, options)) return renderGossipGroups(given, options);
  const view = { ...given, observers: observersOf(given) };
  const names = view.nodes.map(({ name }) => cleanText(name));
  const max = tableWidth(options) === Infinity ? Infinity : NAME;
  const rowNames = view.observers.map(({ node }) => clipText(cleanText(node), max));
  const first = Math.max(CORNER.length, ...rowNames.map(textWidth)) + 2;
  const cell = Math.max(2, ...names.map((name) => Math.min(max, textWidth(name)))) + 1;
  const room = Math.min(
    names.length,
    Math.max(1, Math.floor((tableWidth(options) - first) / cell)),
  );
  const dial = view.brokenLinks.length === 0 ? '' : '   ! cannot dial';
  const lines = [`view of ${view.viewedFrom}   . up   x down   ? suspect${dial}   blank: no reply`];
  for (let from = 0; from < names.length; from += room)
    lines.push(...block(view, { from, to: from + room, first, cell }, options));
  return document([...lines.map((line) => line.trimEnd()), ...brokenLinkLines(view, options)]);
}

interface Block {
  readonly from: number;
  readonly to: number;
  readonly first: number;
  readonly cell: number;
}

function block(
  view: GossipView,
  { from, to, first, cell }: Block,
  options: RenderOptions,
): readonly string[] {
  const subjects = view.nodes.slice(from, to).map(({ name }) => name);
  const heads = subjects.map((name) => padText(clipText(cleanText(name), cell - 1), cell, 'right'));
  const isBroken = cannotDial(view.brokenLinks);
  const rows = view.observers.map(({ node, sees }) => {
    const marks = subjects.map((name) => {
      if (isBroken(node, name)) return options.paint('bad', '!'.padStart(cell));
      const state = seenBy({ node, sees }, name);
      const mark = livenessMark(state).padStart(cell);
      const role = state === undefined || state === 'up' ? undefined : stateRole(state);
      return role === undefined ? mark : options.paint(role, mark);
    });
    return padText(clipText(cleanText(node), first - 2), first - 1) + marks.join('');
  });
  return options.header ? [CORNER.padEnd(first - 1) + heads.join(''), ...rows] : rows;
}
