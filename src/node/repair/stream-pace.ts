import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { BUDGET, PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { repairReplyBytes } from '../../core/repair/repair-size.js';
import { Pacer, type PacerEnv } from '../../pacing/pacer.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { LinkWindow } from './link-window.js';
import type { RepairPace } from './repair-pace.js';

/** `signal` ends the waits of the group's repair, and `checkpoint` then throws. */
export interface PacedGroup extends PacerEnv {
  readonly pace: RepairPace;
  readonly nodeIds: readonly NodeId[];
  readonly isFar: boolean;
  readonly signal: AbortSignal;
  readonly checkpoint: () => void;
}

export function streamLimit(env: PacerEnv, rate: () => number): Pacer {
  return new Pacer(env, () => ({ bytesPerSecond: rate(), burstMs: PACE.source.burstMs }));
}

/** Applies limits to the records that a repair fetches and to its bulk copies, and sizes their pages. */
export function paceOfRepair(group: PacedGroup, single: Pacer, bulk: Pacer) {
  const passing = (pacer: Pacer) => (bytes: number) =>
    pacer.pass(bytes, group.signal).then(group.checkpoint);
  return {
    pace: passing(single),
    bulkPace: passing(bulk),
    pageBytes: () => pageBytesOf(group, bulk.bytesPerSecond),
    fetchBytes: () => pageBytesOf(group, Infinity),
    minRecordBytes: () => (hasSmallPages(group) ? PACE.pages.recordBytes : 0),
  };
}

/** A plan's groups share one limit, and fetch no page while another waits to be `stored`. */
export function paceOfPlan(group: PacedGroup, limit: Pacer, stored: LinkWindow) {
  const { pace, minRecordBytes } = paceOfRepair(group, limit, limit);
  const bulkPace = (bytes: number) => pace(bytes).then(() => stored.drained());
  // Many groups fetch their pages at once.
  const pageBytes = (): number => pageBytesOf(group, limit.bytesPerSecond / 4);
  return { pace, bulkPace, pageBytes, fetchBytes: pageBytes, minRecordBytes };
}

/** Small pages would starve a copy between data centres. */
function hasSmallPages({ isFar, background, pace, nodeIds }: PacedGroup): boolean {
  return !isFar && (background?.isYielding === true || Boolean(pace.slowest(nodeIds)?.why));
}

function pageBytesOf(group: PacedGroup, rate: number): number {
  const { isFar, background, pace, nodeIds } = group;
  const { perSecond, minBytes, turnBytes, nearBytes } = PACE.pages;
  const wanted = Math.max(minBytes, Math.ceil(rate / perSecond));
  if (!hasSmallPages(group)) return Math.min(wanted, isFar ? REPAIR_LIMITS.batchBytes : nearBytes);
  const share = Math.min(background?.shareOf('streaming') ?? 1, pace.slowest(nodeIds)?.share ?? 1);
  const turns = background?.turnsIn(share, BUDGET.pageTurns) ?? 1;
  return Math.min(wanted, nearBytes, Math.floor(turnBytes * turns));
}

/** Limits the pages that this node serves to all receivers together. It rejects with KV_OVERLOADED. */
export function sourceLimit(
  env: PacerEnv,
): (read: () => Promise<RepairReply>) => Promise<RepairReply> {
  const limit = new Pacer(env, PACE.source);
  const turns = new Semaphore(REPAIR_LIMITS.sourcePages);
  const full = () => new KvError('KV_OVERLOADED', 'too many streams are waiting for this node');
  const paid = (page: RepairReply) => limit.pass(repairReplyBytes(page)).then(() => page);
  return (read) => turns.run(() => read().then(paid), full);
}
