import type { WatchTick } from '../../core/views/event-views.js';
import { observersOf, type GossipView } from '../../core/views/gossip-views.js';
import type { LivenessState } from '../../core/views/node-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import type { GossipResponse, WatchTick as TickMessage } from '../../generated/kv/v1/admin.js';
import { livenessOf, shownStateOf } from './report-message.js';
import { required } from './required.js';
import { ringFromMessage } from './ring-message.js';
import { eventFromMessage, statusFromMessage } from './status-message.js';

/** Converts a gossip view to its message. Protobuf needs a wrapper around an optional map. */
export function gossipToMessage(view: GossipView): GossipResponse {
  return {
    ...view,
    groups: view.groups ?? [],
    observers: view.observers.map(({ node, sees }) => ({
      node,
      sees: sees === undefined ? undefined : { liveness: sees },
    })),
  };
}

/** Parses a `Gossip` response. @throws BadFrame if it is invalid */
export function gossipFromMessage(message: GossipResponse): GossipView {
  const { groups, ...rest } = message;
  const view: GossipView = {
    ...rest,
    ring: required(message.ring),
    nodes: message.nodes.map((node) => ({
      ...node,
      liveness: livenessOf(node.liveness),
      state: shownStateOf(node.state),
    })),
    observers: message.observers.map(({ node, sees }) => ({
      node,
      sees: sees === undefined ? undefined : livenessByNode(sees.liveness),
    })),
  };
  if (groups.length === 0) return view;
  const grouped = { ...view, groups };
  if (view.nodes.length > VIEW_LIMITS.matrixMembers) return grouped;
  return { ...grouped, observers: observersOf(grouped) };
}

/** Converts a watch tick to its message. */
export function tickToMessage(tick: WatchTick): TickMessage {
  return { ...tick, gossip: gossipToMessage(tick.gossip) };
}

/** Parses a watch tick. @throws BadFrame if it is invalid */
export function tickFromMessage(message: TickMessage): WatchTick {
  return {
    status: statusFromMessage(required(message.status)),
    ring: ringFromMessage(required(message.ring)),
    gossip: gossipFromMessage(required(message.gossip)),
    activity: message.activity,
    events: message.events.map(eventFromMessage),
  };
}

function livenessByNode(sees: Readonly<Record<string, string>>): Record<string, LivenessState> {
  return Object.fromEntries(Object.entries(sees).map(([name, text]) => [name, livenessOf(text)]));
}
