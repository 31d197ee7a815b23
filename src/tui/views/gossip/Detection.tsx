import { GOSSIP_LIMITS, scaledMs } from '../../../core/gossip-limits.js';
import { olderHasLeft } from '../../../core/older-sentences.js';
import type { WatchTick } from '../../../core/views/event-views.js';
import type { GossipNodeView } from '../../../core/views/gossip-views.js';
import { VIEW_LIMITS } from '../../../core/views/view-limits.js';
import { formatAge } from '../../../stdx/figures.js';
import { countOf } from '../../../stdx/wording.js';
import { formatInterval } from '../../text/format.js';
import { seenAs } from '../../state/gossip-history.js';
import { MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { clean, clip, joinFitting, pad, span, type Line, type Span } from '../../text/span.js';
import { shownEvents } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import { rule } from '../../widgets/Rule.js';
import { wrapped } from '../../text/wrap.js';
import { eventLines } from '../../widgets/EventList.js';
import { feedLines } from './Contacts.js';
import { LIVENESS, timelineLines } from './Timeline.js';
import { stateSpan } from '../node-state.js';
import type { Section } from '../view.js';

/** A peer that has recovered gives way to one that failed up to this much earlier. */
const RECOVERED_MS = 60_000;

/** The viewed node's threshold, which it raises after a stall of its own. */
export function suspectPhiIn(tick: WatchTick | undefined): number {
  return Number((tick?.activity ?? tick?.gossip)?.suspectPhi.toFixed(1) ?? 1);
}

/** Returns the peer whose state changed last, or is about to. */
export function notablePeer(nodes: readonly GossipNodeView[]): GossipNodeView | undefined {
  // In a large cluster, some heartbeat is always late.
  const isSmall = nodes.length <= VIEW_LIMITS.completeMembers;
  const rank = (node: GossipNodeView): number => {
    if (node.liveness !== 'up') return node.forMs;
    return isSmall && isLate(node) ? 0 : node.forMs + RECOVERED_MS;
  };
  return nodes.filter(({ self }) => !self).sort((a, b) => Math.trunc(rank(a) - rank(b)))[0];
}

function isLate({ phi = 0 }: GossipNodeView): boolean {
  return phi > GOSSIP_LIMITS.suspectPhi / 2;
}

/** Explains how the viewed node judges a peer, above its history and the latest contacts. */
export function detectionLines(state: State, peer: GossipNodeView, section: Section): Line[] {
  const { width, theme } = section;
  const { glyphs } = theme;
  const { tick, gossip: samples } = shownFacts(state);
  if (tick === undefined) return [];
  const title = [
    span(`${clean(peer.name)} `, 'bold'),
    stateSpan(peer.state, peer.forMs + elapsedMs(state)),
    span(peer.liveness === 'up' || peer.reason === '' ? '' : `: ${clean(peer.reason)}`),
  ];
  const steps = stepsOf(state, tick, peer).map((step, at) =>
    at === 0 ? [step] : [span(`${glyphs.to} `, 'dim'), step],
  );
  const lesson = wrapped([span(' ')], span(lessonOf(tick, peer), 'dim'), width);
  const head = [
    rule(width, glyphs, { title: clip(title, width - 6, glyphs.cut) }),
    [span(' '), ...joinFitting(steps, width - 1, 1)],
    ...(lesson.length + 2 > section.rows ? [] : lesson),
  ];
  const rows = section.rows - head.length;
  if (rows < 4) return head;
  const right = width < MIN_WIDE_COLUMNS ? 0 : Math.min(60, Math.floor(width * 0.43));
  const left = { rows, width: width - right, theme };
  const timeline = timelineLines(
    { name: peer.name, samples, suspectPhi: suspectPhiIn(tick) },
    left,
  );
  const events = shownEvents(state).filter(({ kind }) => kind === 'gossip');
  const below = { rows: rows - timeline.length, width: left.width - 1, theme };
  const lines = [...timeline, ...eventLines(events, below)];
  const feed = right === 0 ? [] : feedLines(state, { rows, width: right, theme });
  const beside = (row: number): Line => [
    ...pad(lines[row] ?? [], left.width),
    ...(feed[row] ?? []),
  ];
  return [...head, ...Array.from({ length: rows }, (_, row) => beside(row))];
}

/** The steps from a heartbeat to a verdict. Those that the peer has not reached are dim. */
function stepsOf(state: State, tick: WatchTick, peer: GossipNodeView): readonly Span[] {
  const { name, liveness, heartbeatAgeMs } = peer;
  const [isUp, isDown] = [liveness === 'up', liveness === 'down'];
  const failed = (tick.activity?.probes ?? []).filter(
    (probe) => probe.peer === name && !probe.alive && probe.ageMs < heartbeatAgeMs,
  ).length;
  const age = formatAge(heartbeatAgeMs + elapsedMs(state));
  const last = shownFacts(state).gossip.at(-1);
  const count = (seen: typeof liveness): number => (last ? seenAs(last, name, seen).length : 0);
  const all = LIVENESS.reduce((sum, seen) => sum + count(seen), 0);
  const spread = isDown && state.size.columns >= MIN_WIDE_COLUMNS ? spreadText(tick, name) : '';
  const verdict = `down in ${count('down')} of ${all}${spread}`;
  const probes = failed === 0 ? 'probed' : `${countOf(failed, 'probe')} failed`;
  return [
    isUp && !isLate(peer) ? span(`heard ${age} ago`, 'ok') : span(`silent ${age}`, 'warn'),
    ...(isUp || hasLeft(peer)
      ? [span('not suspected', 'dim')]
      : [span('suspect', 'warn'), span(probes, 'warn')]),
    span(verdict, count('down') > 0 ? 'bad' : 'dim'),
  ];
}

/** Whether the peer was marked down without a silence before it. */
function hasLeft(peer: GossipNodeView): boolean {
  return peer.liveness === 'down' && (peer.hasLeft ?? olderHasLeft(peer.reason));
}

/** Gives the time from the first node's verdict to the last one's. */
function spreadText({ status }: WatchTick, name: string): string {
  const times = status.nodes.flatMap(({ report }) => {
    const seen = report?.sightings.find((one) => one.name === name);
    return seen?.liveness === 'down' ? seen.forMs : [];
  });
  const spreadMs = Math.max(100, Math.max(...times) - Math.min(...times));
  return times.length < 2 ? '' : `, within ${formatAge(spreadMs)}`;
}

function lessonOf({ gossip }: WatchTick, peer: GossipNodeView): string {
  const silence = formatInterval(scaledMs('downAfterMs', gossip.intervalMs));
  if (hasLeft(peer)) return 'Its departure was announced, so no node had to wait for silence.';
  if (peer.liveness === 'down')
    return `Each node reaches its own verdict. A restart or ${GOSSIP_LIMITS.upAfterHeartbeats} new heartbeats undo it.`;
  if (peer.liveness === 'suspect')
    return `Peers help to probe it. It is down after ${GOSSIP_LIMITS.failedProbeRounds} failed probes and ${silence} of silence.`;
  return isLate(peer)
    ? 'Its heartbeat is late. When phi crosses the line, it becomes a suspect.'
    : 'Gossip carries its heartbeats. Phi rises with silence, and falls at each one.';
}
