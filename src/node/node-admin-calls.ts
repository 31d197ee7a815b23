import type { ServedAdminCalls } from '../core/admin-calls.js';
import { LIMITS } from '../core/limits.js';
import type { DescribeQuery, DescribeView } from '../core/views/describe-views.js';
import { tickIntervalMs } from '../core/views/event-views.js';
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';
import type { KvNode } from './node.js';

/** Runs a call on a node: directly in the gRPC server, and across the network in the simulator. */
export type OnNode = <T>(timeoutMs: number, call: (node: KvNode) => Promise<T>) => Promise<T>;

/** What the omitted calls serve is outside the node, and exists only in a real process. */
type NodeAdminCalls = Omit<
  ServedAdminCalls,
  'audit' | 'changeAudit' | 'diagnostics' | 'slow' | 'profile'
>;

/** The share of a call's time that the voters get. The rest is for reporting that they are silent. */
const SYNC_SHARE = 0.8;

/** Serves `Describe`. @throws KvError */
export async function describeNode(
  node: KvNode,
  timeoutMs: number,
  query?: DescribeQuery,
): Promise<DescribeView> {
  if (query?.sync === true) await node.syncWithVoters(timeoutMs * SYNC_SHARE);
  return node.admin.describe();
}

/** Binds each admin method to the service that implements it. */
export function nodeAdminCalls(on: OnNode, clock: Clock): NodeAdminCalls {
  const calls: NodeAdminCalls = {
    describe: (ms, query) => on(ms, (node) => describeNode(node, ms, query)),
    status: (ms, query) => on(ms, ({ admin }) => admin.status(query)),
    ring: (options, ms) => on(ms, ({ admin }) => admin.ring(options)),
    owners: (key, query, ms) => on(ms, ({ admin }) => admin.owners(key, query)),
    gossip: (ms, complete) => on(ms, ({ admin }) => admin.gossip(complete)),
    node: (name, ms) => on(ms, ({ admin }) => admin.node(name)),
    events: (query, ms) => on(ms, async ({ admin }) => admin.events(query)),
    repair: (call, ms) => on(ms, ({ admin }) => admin.repair(call)),
    hints: (action, target, ms) => on(ms, ({ admin }) => admin.hints(action, target)),
    storage: (ms) => on(ms, ({ admin }) => admin.upkeep.view()),
    tombstones: (ms) => on(ms, ({ admin }) => admin.upkeep.tombstones()),
    storageJob: (request, ms) => on(ms, async ({ admin }) => admin.upkeep.job(request)),
    namespaces: (ms) => on(ms, async ({ admin }) => admin.namespaces.view()),
    changeNamespace: (change, ms, by) =>
      on(ms, ({ admin }) => admin.namespaces.change(change, ms, by)),
    settings: (call, ms, by) => on(ms, ({ admin }) => admin.settings.call(call, ms, by)),
    topology: (ms) => on(ms, ({ admin }) => admin.topology.view()),
    changeTopology: (change, ms, by) =>
      on(ms, ({ admin }) => admin.topology.change(change, ms, by)),
    drain: (drained, ms) => on(ms, async ({ admin }) => admin.drain(drained)),
    endSnapshot: ({ id }, ms) => on(ms, ({ snapshots }) => snapshots.cancel(id, ms)),
    hot: (query, ms) => on(ms, ({ admin }) => admin.hot.view(query)),
    latency: (query, ms) => on(ms, ({ latency }) => latency.view(query)),
    reportRouter: (report, ms) => on(ms, async ({ admin }) => admin.reportRouter(report)),
    backup: (call, ms, by) => on(ms, async ({ backups }) => await backups.call(call, ms, by)),
    restore: {
      mark: (mark, ms) => on(ms, ({ restore }) => restore.mark(mark, ms)),
      change: (change, ms, by) => on(ms, ({ restore }) => restore.change(change, ms, by)),
      load: (batch, ms) => on(ms, ({ restore }) => restore.load(batch, ms)),
      listIds: (query, ms) => on(ms, ({ restore }) => restore.listIds(query, ms)),
    },
    tick: (afterEvent, ms, complete) =>
      on(ms, async ({ admin, events }) => {
        const lastEvent = events.sequence();
        // A sequence number beyond the latest predates a restart, which reset the counter.
        const seen = afterEvent !== undefined && afterEvent > lastEvent ? 0 : afterEvent;
        const tick = await admin.tick(seen ?? lastEvent, complete);
        return { tick, lastEvent: tick.events.at(-1)?.sequence ?? lastEvent };
      }),
    // A slow reader gets fewer snapshots but every event.
    async *watch({ intervalMs, complete }, signal) {
      let seen: number | undefined;
      while (!signal.aborted) {
        const beganMs = clock.monotonicMs();
        const { tick, lastEvent } = await calls.tick(seen, LIMITS.requestMs, complete);
        seen = lastEvent;
        yield tick;
        const everyMs = tickIntervalMs(intervalMs, tick.status.nodes.length);
        await pause(clock, everyMs - (clock.monotonicMs() - beganMs), signal);
      }
    },
  };
  return calls;
}
