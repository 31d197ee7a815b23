import { expected, KvError } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { SentCopy } from '../../core/repair/repair-messages.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { StoredRecord } from '../../core/version/record.js';
import { pause } from '../../env/pause.js';
import { within } from '../../env/within.js';
import { Backoff } from '../../stdx/backoff.js';
import { memoize } from '../../stdx/memoize.js';
import type { Coordinator } from '../coordinator/coordinator.js';
import { WriteQuorum } from '../coordinator/write-quorum.js';
import { forwardCopies } from '../repair/forward-copies.js';
import { callPartner, type RepairPartner } from '../repair/repair-partner.js';
import type { ReplicaPlan } from '../routing/replica-plan.js';
import { findRoute, newerPlacement, type Route } from '../routing/route.js';
import type { ContextParts, HintSink } from '../services.js';

export interface RestoredRunsParts extends ContextParts<'clock' | 'random'> {
  readonly coordinator: Pick<Coordinator, 'context' | 'restore'>;
  readonly hints: HintSink;
  /** Until when each late replica gets no runs, on the monotonic clock. */
  readonly lateUntilMs: Map<NodeId, number>;
  /** Returns undefined for a node that is not up. */
  readonly partnerOf: (nodeId: NodeId, namespace: number) => RepairPartner | undefined;
}

export interface RestoredRecord {
  readonly key: Uint8Array;
  readonly dataKey: Uint8Array;
  readonly record: StoredRecord;
}

/** How long the other replicas may take after a quorum. Waiting slows the restore, but saves hints. */
const LATE_MS = 2_000;
/** A replica that was later gets single writes for this long, which do not wait for it. */
const AVOIDED_MS = 60_000;

/** Plans that list the same replicas in another order can share a run, unless their keys are moving. */
const replicaSetOf = memoize((plan: ReplicaPlan): unknown =>
  plan.move
    ? plan
    : plan.replicas
        .map(({ nodeId }) => nodeId)
        .sort()
        .join(),
);

/**
 * Writes records from a backup to a quorum in each data centre. Records with the same replicas
 * travel as one run, as in a join. If a run does not reach its quorums, its records become single
 * writes, which follow a changing ring and explain a failure. @throws KvError
 */
export async function writeRestored(
  parts: RestoredRunsParts,
  {
    namespace,
    records,
  }: { readonly namespace: Namespace; readonly records: readonly RestoredRecord[] },
  deadlineMs: number,
): Promise<void> {
  const { coordinator, clock } = parts;
  const plans = coordinator.context.plans();
  const runs = new Map<unknown, RestoredRecord[]>();
  for (const one of records) {
    const set = plans && replicaSetOf(plans.planFor(namespace, tokenOfData(one.dataKey)));
    if (runs.get(set)?.push(one) === undefined) runs.set(set, [one]);
  }
  const write = async (run: readonly RestoredRecord[]): Promise<(KvError | undefined)[]> => {
    const route = routeOfRun(parts, namespace, run);
    const timeoutMs = (deadlineMs - clock.monotonicMs()) / 2;
    if (route !== undefined && (await sendRun(parts, run, { route, timeoutMs }))) return [];
    return await Promise.all(run.map((one) => coordinator.restore(namespace, one, deadlineMs)));
  };
  const failure = (await Promise.all([...runs.values()].map(write))).flat().find(Boolean);
  if (failure !== undefined) throw failure;
}

/** Returns undefined if the records need single writes. Those share messages, so one record is no run. */
function routeOfRun(
  { coordinator, clock, lateUntilMs }: RestoredRunsParts,
  { id, name: namespace }: Namespace,
  run: readonly RestoredRecord[],
): Route | undefined {
  const query = {
    operation: 'write',
    namespace,
    token: tokenOfData(run[0]!.dataKey),
    level: 'each-quorum',
  } as const;
  const route = run.length > 1 ? findRoute(coordinator.context, query) : undefined;
  if (route === undefined || route instanceof KvError) return undefined;
  const isLate = route.plan.replicas.some(
    ({ nodeId }, at) =>
      route.alive[at] === true && clock.monotonicMs() < (lateUntilMs.get(nodeId) ?? 0),
  );
  return !isLate && route.namespace.id === id && route.planCache.view.metadata.opened
    ? route
    : undefined;
}

/** Returns whether the run reached its quorums. If so, the other replicas get hints. */
async function sendRun(
  parts: RestoredRunsParts,
  run: readonly RestoredRecord[],
  { route, timeoutMs }: { readonly route: Route; readonly timeoutMs: number },
): Promise<boolean> {
  const { coordinator, clock, hints, partnerOf } = parts;
  const { replicas, namespace } = route.plan;
  const untilMs = clock.monotonicMs() + Math.min(LATE_MS, timeoutMs);
  const copies = run.map(({ dataKey, record }): SentCopy => ({ dataKey, record: record.encoded }));
  const live = replicas.flatMap(({ nodeId }, replica) => {
    const partner = route.alive[replica] === true ? partnerOf(nodeId, namespace) : undefined;
    return partner === undefined ? [] : [{ partner: restoring(partner), replica }];
  });
  const quorum = new WriteQuorum(route.requirement, replicas.length);
  for (const { replica } of live) quorum.begin(replica, 'pending');
  if (quorum.verdict() !== 'waiting') return false;
  const forwarded = forwardCopies(
    live.map(({ partner }) => partner),
    live.map(() => copies),
  );
  const decided = Promise.withResolvers<void>();
  const sends = live.map(async ({ partner, replica }, at) => {
    const hasRun =
      (await forwarded.get(at)) === true || (await apply(parts, { partner, copies }, untilMs));
    quorum.settle(replica, hasRun ? 'confirmed' : 'failed');
    if (quorum.verdict() !== 'waiting') decided.resolve();
  });
  const all = Promise.all(sends);
  await within(clock, timeoutMs, Promise.race([decided.promise, all]));
  const isStored = quorum.verdict() === 'acknowledged';
  if (isStored) await within(clock, Math.min(LATE_MS, timeoutMs / 2), all);
  for (const [at, { nodeId }] of replicas.entries())
    if (quorum.states[at] === 'pending' && clock.monotonicMs() >= untilMs)
      parts.lateUntilMs.set(nodeId, clock.monotonicMs() + AVOIDED_MS);
  if (!isStored) return false;
  if (newerPlacement(coordinator.context, route) !== undefined) return false;
  const targets = replicas.flatMap(({ nodeId }, at) =>
    quorum.states[at] === 'confirmed' ? [] : nodeId,
  );
  if (targets.length > 0)
    for (const { key, dataKey, record } of run)
      hints.keep({ targets, namespace, token: tokenOfData(dataKey), key, record: record.encoded });
  return true;
}

function restoring(partner: RepairPartner): RepairPartner {
  const call: RepairPartner['call'] = (body) =>
    partner.call(body.kind === 'apply' ? { ...body, restores: true } : body);
  return { ...partner, call };
}

/** Returns whether a replica has stored a run. One whose queue is full gets it again. */
async function apply(
  { clock, random }: RestoredRunsParts,
  { partner, copies }: { readonly partner: RepairPartner; readonly copies: readonly SentCopy[] },
  untilMs: number,
): Promise<boolean> {
  for (const backoff = new Backoff(random); ;) {
    const request = { kind: 'apply', copies, drops: [] } as const;
    const reply = await callPartner(partner, request, 'applied').catch(expected);
    if (!(reply instanceof KvError)) return true;
    if (reply.code !== 'KV_OVERLOADED' || clock.monotonicMs() >= untilMs) return false;
    await pause(clock, backoff.nextMs());
  }
}
