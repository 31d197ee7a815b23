import { KvError } from '../../core/errors.js';
import { tickIntervalMs, type WatchQuery, type WatchTick } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { PART_METHOD } from '../backup/part-messages.js';
import type { KvNode } from '../node.js';
import type { ClientFacade, ServedAdminCalls } from './grpc/client-facade.js';

export interface AdminFacadeParts {
  readonly node: () => KvNode | undefined;
  readonly starting: () => KvError;
  readonly clock: Clock;
}

/**
 * Builds the client port's admin API and scans. They fail with `starting` until the node exists.
 */
export function adminFacade({
  node,
  starting,
  clock,
}: AdminFacadeParts): Pick<
  ClientFacade,
  'admin' | 'users' | 'tick' | 'forward' | 'security' | 'scan'
> {
  const running = (): KvNode => {
    const found = node();
    if (found === undefined) throw starting();
    return found;
  };
  return {
    admin: adminCalls(running, clock),
    users: () => running().admin.users,
    tick: async (afterEvent, _, complete) => {
      const { admin, events } = running();
      const lastEvent = events.sequence();
      // A sequence number beyond the latest predates a restart, which reset the counter.
      const seen = afterEvent !== undefined && afterEvent > lastEvent ? 0 : afterEvent;
      const tick = await admin.tick(seen ?? lastEvent, complete);
      return { tick, lastEvent: tick.events.at(-1)?.sequence ?? lastEvent };
    },
    scan: async (request, ms) => await running().scan(request, ms),
    security: () => running().security,
    forward: async (name, call, ms) => {
      if (call.method === PART_METHOD)
        throw new KvError('KV_FORBIDDEN', 'only a node may send the steps of a backup');
      return await running().forwarder.forward(name, call, ms);
    },
  };
}

function adminCalls(running: () => KvNode, clock: Clock): ServedAdminCalls {
  return {
    describe: async () => running().admin.describe(),
    status: async (_, query) => await running().admin.status(query),
    ring: async (options) => await running().admin.ring(options),
    owners: async (key, options) => await running().admin.owners(key, options),
    gossip: async (_, complete) => await running().admin.gossip(complete),
    repair: async (call) => await running().admin.repair(call),
    node: async (name) => await running().admin.node(name),
    events: async (options) => running().admin.events(options),
    hints: async (action, target) => await running().admin.hints(action, target),
    storage: async () => await running().admin.upkeep.view(),
    tombstones: async () => await running().admin.upkeep.tombstones(),
    storageJob: async (request) => running().admin.upkeep.job(request),
    namespaces: async () => running().admin.namespaces.view(),
    changeNamespace: async (change, ms, by) =>
      await running().admin.namespaces.change(change, ms, by),
    topology: async () => await running().admin.topology.view(),
    changeTopology: async (order, ms, by) => await running().admin.topology.change(order, ms, by),
    restore: {
      mark: async (mark, ms) => await running().restore.mark(mark, ms),
      change: async (change, ms, by) => await running().restore.change(change, ms, by),
      load: async (batch, ms) => await running().restore.load(batch, ms),
    },
    backup: async (call, ms, by) => await running().backups.call(call, ms, by),
    drain: async (drained) => running().admin.drain(drained),
    watch: (options, signal) => ticks({ node: running, clock, signal }, options),
  };
}

interface Watching {
  readonly node: () => KvNode;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/**
 * Yields one full snapshot per interval, with the events since the last. A slow reader gets fewer
 * snapshots but every event.
 */
async function* ticks(watching: Watching, query: WatchQuery): AsyncIterable<WatchTick> {
  const { node, clock, signal } = watching;
  let seen = node().events.sequence();
  while (!signal.aborted) {
    const beganMs = clock.monotonicMs();
    const tick = await node().admin.tick(seen, query.complete);
    seen = tick.events.at(-1)?.sequence ?? seen;
    yield tick;
    const intervalMs = tickIntervalMs(query.intervalMs, tick.status.nodes.length);
    await pause(clock, intervalMs - (clock.monotonicMs() - beganMs), signal);
  }
}
