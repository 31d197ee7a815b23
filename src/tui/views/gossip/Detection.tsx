import { Box } from 'ink';
import type { ReactNode } from 'react';
import { GOSSIP_LIMITS, scaledMs } from '../../../core/gossip-limits.js';
import type { WatchTick } from '../../../core/views/event-views.js';
import type { GossipNodeView, ProbeView } from '../../../core/views/gossip-views.js';
import { VIEW_LIMITS } from '../../../core/views/view-limits.js';
import { formatAge } from '../../../stdx/figures.js';
import { countOf } from '../../../stdx/wording.js';
import { seenAs } from '../../state/gossip-history.js';
import { bodyArea, MIN_WIDE_COLUMNS } from '../../state/layout.js';
import { shownEvents } from '../../state/rows.js';
import { elapsedMs, shownFacts } from '../../state/state.js';
import { formatClock, formatInterval } from '../../text/format.js';
import { span, type Span } from '../../text/span.js';
import { wrap } from '../../text/wrap.js';
import { Fitting, Line, Stack } from '../../widgets/Boxes.js';
import { EventList } from '../../widgets/EventList.js';
import { Rule } from '../../widgets/Rule.js';
import { Text, useGlyphs, Word } from '../../widgets/Text.js';
import { stateSpan } from '../node-state.js';
import type { ViewProps } from '../view.js';
import { Contacts } from './Contacts.js';
import { LIVENESS, Timeline } from './Timeline.js';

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

interface DetectionProps extends ViewProps {
  readonly peer: GossipNodeView;
  readonly rows: number;
}

/** Explains how the viewed node judges a peer, above its history and the latest contacts. */
export function Detection(props: DetectionProps): ReactNode {
  const { state, tick, peer } = props;
  const { to } = useGlyphs();
  const { width } = bodyArea(state);
  // The steps, the chart and the list all count these, so they agree.
  const probes = (tick.activity?.probes ?? []).filter(
    (one) => one.peer === peer.name && (peer.liveness === 'up' || one.ageMs < peer.heartbeatAgeMs),
  );
  const lesson = wrap(lessonOf(tick, peer), width - 1);
  const rows = props.rows - 2 - lesson.length;
  const right = width < MIN_WIDE_COLUMNS ? 0 : Math.min(60, Math.floor(width * 0.43));
  const events = shownEvents(state).filter(({ kind }) => kind === 'gossip');
  const title = (
    <Text>
      <Text role="bold">{peer.name}</Text>{' '}
      <Word {...stateSpan(peer.state, peer.forMs + elapsedMs(state))} />
      {causeOf(tick, peer)}
    </Text>
  );
  return (
    <>
      <Rule title={title} />
      <Fitting columnGap={1} paddingRight={0}>
        {stepsOf(props, probes).map((step, at) => (
          <Text key={at}>
            {at > 0 && <Text role="dim">{to} </Text>}
            <Word {...step} />
          </Text>
        ))}
      </Fitting>
      {rows >= 0 &&
        lesson.map((text) => (
          <Line key={text} role="dim">
            {text}
          </Line>
        ))}
      {rows >= 4 && (
        <Box columnGap={1}>
          <Stack width={width - right - 1}>
            <Timeline
              peer={peer}
              samples={shownFacts(state).gossip}
              probes={probes}
              suspectPhi={suspectPhiIn(tick)}
              rows={rows}
              width={width - right}
              below={(left) => <EventList events={events} rows={left} width={width - right - 1} />}
            />
          </Stack>
          {right > 0 && (
            <Contacts state={state} tick={tick} probes={probes} rows={rows} width={right} />
          )}
        </Box>
      )}
    </>
  );
}

/** The steps explain a verdict, so the time of day takes the place of its reason. */
function causeOf({ status }: WatchTick, peer: GossipNodeView): string {
  if (peer.liveness === 'down' && !hasLeft(peer))
    return `, since ${formatClock(status.atMs - peer.forMs)}`;
  return peer.liveness === 'up' || peer.reason === '' ? '' : `: ${peer.reason}`;
}

/** The steps from a heartbeat to a verdict. Those that the peer has not reached are dim. */
function stepsOf(
  { state, tick, peer }: DetectionProps,
  rounds: readonly ProbeView[],
): readonly Span[] {
  const { name, liveness, heartbeatAgeMs } = peer;
  const isUp = liveness === 'up';
  const isDown = liveness === 'down';
  const failed = rounds.filter(({ alive }) => !alive).length;
  const age = formatAge(heartbeatAgeMs + elapsedMs(state));
  const last = shownFacts(state).gossip.at(-1);
  const count = (seen: typeof liveness): number => (last ? seenAs(last, name, seen).length : 0);
  const all = LIVENESS.reduce((sum, seen) => sum + count(seen), 0);
  const spread = isDown && state.size.columns >= MIN_WIDE_COLUMNS ? spreadText(tick, name) : '';
  const verdict = `down in ${count('down')} of ${all}${spread}`;
  // A node keeps only its latest rounds, so those of an old verdict may be gone.
  const kept = tick.activity?.probes ?? [];
  const isCut =
    kept.length >= GOSSIP_LIMITS.keptContacts && kept.every(({ ageMs }) => ageMs < heartbeatAgeMs);
  const isKnown = !isCut && failed >= (isDown ? GOSSIP_LIMITS.failedProbeRounds : 1);
  const probes = isKnown ? `${countOf(failed, 'probe round')} failed` : 'probed';
  // The age goes on growing, so beside the later steps it would read as the time that they took.
  const silence = isUp ? `silent ${age}` : hasLeft(peer) ? 'left' : 'fell silent';
  return [
    isUp && !isLate(peer) ? span(`heard ${age} ago`, 'ok') : span(silence, 'warn'),
    ...(isUp || hasLeft(peer)
      ? [span('not suspected', 'dim')]
      : [span('suspect', 'warn'), span(probes, 'warn')]),
    span(verdict, count('down') > 0 ? 'bad' : 'dim'),
  ];
}

/** Whether the peer was marked down without a silence before it. */
function hasLeft(peer: GossipNodeView): boolean {
  return peer.liveness === 'down' && peer.hasLeft === true;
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
    return `Peers help to probe it. It is down after ${GOSSIP_LIMITS.failedProbeRounds} failed rounds and ${silence} of silence.`;
  return isLate(peer)
    ? 'Its heartbeat is late. When phi crosses the line, it becomes a suspect.'
    : 'Gossip carries its heartbeats. Phi rises with silence, and falls at each one.';
}
