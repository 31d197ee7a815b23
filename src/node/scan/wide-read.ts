import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { forgottenMembers } from '../../core/rebalance/forgotten.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { PagedCopy, PageReply, PageRequestBody } from '../../core/scan/scan-messages.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import { inForeground } from '../../pacing/incremental.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { Steps } from '../../stdx/steps.js';
import { dataBound } from '../../store/api/access.js';
import { higher, isBelow, lower, slotsOf, startOfToken } from '../pages/scan-range.js';
import { findUnavailable } from '../routing/explain.js';
import { endOfRange, quorumsOf, type PagePlanOptions } from './page-plan.js';
import type { PageQuery } from './read-page.js';

interface WideReadParts extends Pick<PagePlanOptions, 'plans' | 'namespace' | 'level'> {
  readonly clock: Clock;
  /** The nodes that may be asked. */
  readonly nodes: ReadonlySet<NodeId>;
  /** Returns undefined if the node failed. */
  readonly call: (nodeId: NodeId, body: PageRequestBody) => Promise<PageReply | undefined>;
}

interface HeldCopy extends PagedCopy {
  readonly nodeId: NodeId;
}

const RANGES_A_TURN = 2_048;

/**
 * Reads a sparse stretch of the ring with one request to each owner, and no plan for each range.
 *
 * A node gets one run, from its first range to the end. Replicas of every release accept that, since
 * they check only the start of a run. The run spans ranges of other nodes, so we drop the leftovers
 * that it finds there. The result ends at the first range whose replies do not meet the level.
 */
export class WideRead {
  readonly #parts: WideReadParts;
  /** The first slot of each node that has answered every query, ascending. */
  readonly #starts = new Map<NodeId, number>();
  /** The stretch in which those nodes are known to meet the level. */
  #covered: SlotRun | undefined;

  constructor(parts: WideReadParts) {
    this.#parts = parts;
  }

  /** Sends no request after `stopMs`. Returns undefined unless it got past the first token. */
  async query(query: PageQuery, stopMs: number): Promise<readonly PageReply[] | undefined> {
    const { clock, namespace } = this.#parts;
    if (this.#covered === undefined) await inForeground(clock, this.#findStarts(slotsOf(query)));
    const asked = this.#starts.size;
    const { held, ...reply } = await this.#collect(query, stopMs);
    if (this.#covered === undefined || this.#starts.size < asked) {
      const wanted = this.#covered ?? slotsOf({ ...query, lt: reply.until });
      this.#covered = { ...wanted, to: await inForeground(clock, this.#findCoveredEnd(wanted)) };
    }
    const until = lower(reply.until, dataBound(namespace.id, this.#covered.to * SLOT_SIZE));
    if (!isBelow(query.gte, until)) return undefined;
    // Merging a list for each node would be quadratic, so list n gets the nth copy of each key.
    const lists: PagedCopy[][] = [[]];
    for (const copy of held.filter((one) => isBelow(one.dataKey, until) && this.#counts(one))) {
      const list = lists.find((one) => one.length === 0 || byKey(one[one.length - 1]!, copy) < 0);
      if (list === undefined) lists.push([copy]);
      else list.push(copy);
    }
    return lists.map((copies) => ({ ...reply, kind: 'paged', copies, until }));
  }

  /**
   * Asks the nodes, and holds about one page of records for each replica. When more arrive it
   * lowers the end of the result, so the later nodes read less.
   */
  async #collect(
    query: PageQuery,
    stopMs: number,
  ): Promise<Omit<PageReply, 'kind' | 'copies'> & { readonly held: readonly HeldCopy[] }> {
    const { clock, plans, namespace, call } = this.#parts;
    const { width } = plans.view.ownerMapOf(namespace).now;
    const maxCopies = width * Math.max(query.limit, SCAN_LIMITS.minRecords);
    const all = { held: [] as HeldCopy[], until: query.lt, restMs: 0, clockMs: 0 };
    const shareOf = ({ dataKey, bytes }: PagedCopy): number =>
      Math.max(1 / maxCopies, (dataKey.length + bytes.length) / (width * SCAN_LIMITS.pageBytes));
    let pages = 0;
    await eachAtOnce([...this.#starts], SCAN_LIMITS.wideRequests, async ([nodeId, from]) => {
      const gte = higher(query.gte, dataBound(namespace.id, from * SLOT_SIZE));
      if (!isBelow(gte, all.until)) return;
      const body = { ...query, gte, lt: all.until };
      const runs = [{ from, to: slotsOf(body).to }];
      const reply =
        clock.monotonicMs() < stopMs ? await call(nodeId, { runs, ...body }) : undefined;
      if (reply === undefined) {
        this.#starts.delete(nodeId);
        return;
      }
      all.until = lower(all.until, startOfToken(reply.until));
      all.restMs = Math.max(all.restMs, reply.restMs);
      all.clockMs = Math.max(all.clockMs, reply.clockMs);
      for (const { dataKey, bytes, length } of reply.copies) {
        // A view would keep the whole reply in memory.
        const copy = { dataKey: new Uint8Array(dataKey), bytes: new Uint8Array(bytes), length };
        all.held.push({ nodeId, ...copy });
        pages += shareOf(copy);
      }
      if (pages <= 2) return;
      pages = 0;
      const count = all.held.sort(byKey).findIndex((copy) => (pages += shareOf(copy)) > 1);
      all.until = lower(all.until, startOfToken(all.held.splice(count)[0]!.dataKey));
    });
    all.held.sort(byKey);
    return all;
  }

  *#findStarts(wanted: SlotRun): Steps<number> {
    const { nodes } = this.#parts;
    return yield* this.#walk(wanted, (slot, owners) => {
      for (const id of owners)
        if (nodes.has(id) && !this.#starts.has(id)) this.#starts.set(id, slot);
      return this.#starts.size < nodes.size;
    });
  }

  /**
   * Returns the first slot at which the nodes that replied do not meet the level. Ranges whose
   * owners are alike in data centre and state share a verdict, so few need a plan.
   */
  *#findCoveredEnd(wanted: SlotRun): Steps<number> {
    const { metadata } = this.#parts.plans.view;
    const forgotten = forgottenMembers(metadata);
    const states = metadata.members.map(
      ({ nodeId, dc }) => `${dc} ${this.#starts.has(nodeId)} ${forgotten.has(nodeId)}`,
    );
    const kinds = new Map(
      metadata.members.map((one, i) => [one.nodeId, states.indexOf(states[i]!)]),
    );
    const met = new Set<string>();
    return yield* this.#walk(wanted, (slot, owners) => {
      const pattern = owners.map((id) => kinds.get(id)).join();
      if (met.has(pattern)) return true;
      met.add(pattern);
      const quorums = quorumsOf(this.#parts, slot * SLOT_SIZE);
      if (quorums instanceof KvError) return false;
      const replied = quorums.plan.replicas.map(({ nodeId }) => this.#starts.has(nodeId));
      return findUnavailable(quorums.requirement, replied) === undefined;
    });
  }

  /** Visits each range with its present and planned owners, and returns the slot where it stopped. */
  *#walk({ from, to }: SlotRun, visit: (slot: number, owners: NodeId[]) => boolean): Steps<number> {
    const map = this.#parts.plans.view.ownerMapOf(this.#parts.namespace);
    const placements = map.planned === undefined ? [map.now] : [map.now, map.planned.placement];
    const ranges = map.pieces();
    for (let slot = from, seen = 1; slot < to; slot = endOfRange(ranges, slot), seen++) {
      const owners: NodeId[] = [];
      for (const placement of placements) {
        const { ring, width } = placement;
        const range = ring.rangeIndexOf(slot * SLOT_SIZE);
        for (let i = 0; i < width; i++)
          owners.push(ring.members[placement.memberAt(range, i)]!.nodeId);
      }
      if (!visit(slot, owners)) return slot;
      if (seen % RANGES_A_TURN === 0) yield;
    }
    return to;
  }

  /** Whether a read of the key would count this node's reply. */
  #counts({ nodeId, dataKey }: HeldCopy): boolean {
    const quorums = quorumsOf(this.#parts, tokenOfData(dataKey));
    if (quorums instanceof KvError) throw quorums;
    const replica = quorums.plan.replicas.findIndex((one) => one.nodeId === nodeId);
    return quorums.requirement.groups.some(({ members }) => members.includes(replica));
  }
}

function byKey(a: PagedCopy, b: PagedCopy): number {
  return compareBytes(a.dataKey, b.dataKey);
}
