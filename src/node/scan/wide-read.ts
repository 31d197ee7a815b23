import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { forgottenMembers } from '../../core/rebalance/forgotten.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { PagedCopy, PageReply, PageRequestBody } from '../../core/scan/scan-messages.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Version } from '../../core/version/version.js';
import type { Clock } from '../../env/clock.js';
import { inForeground } from '../../pacing/incremental.js';
import { assert } from '../../stdx/assert.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { Steps } from '../../stdx/steps.js';
import { dataBound } from '../../store/api/access.js';
import { coveredBy } from '../pages/merge-pages.js';
import { higher, isBelow, lower, slotsOf, startOfToken } from '../pages/scan-range.js';
import { withShadows } from '../pages/shadows.js';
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

interface Collected extends Pick<PageReply, 'until' | 'restMs' | 'clockMs'> {
  readonly held: readonly HeldCopy[];
  readonly omitted: ReadonlyMap<NodeId, Version | undefined>;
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
    const { held, omitted, ...reply } = await this.#collect(query, stopMs);
    if (this.#covered === undefined || this.#starts.size < asked) {
      const wanted = this.#covered ?? slotsOf({ ...query, lt: reply.until });
      this.#covered = { ...wanted, to: await inForeground(clock, this.#findCoveredEnd(wanted)) };
    }
    const lt = lower(reply.until, dataBound(namespace.id, this.#covered.to * SLOT_SIZE));
    if (!isBelow(query.gte, lt)) return undefined;
    const counted = held.filter(
      ({ nodeId, dataKey }) => isBelow(dataKey, lt) && this.#countedFor(dataKey).includes(nodeId),
    );
    const byNode = Map.groupBy(counted, ({ nodeId }) => nodeId);
    const pageOf = (id: NodeId) => ({
      copies: byNode.get(id) ?? [],
      until: lt,
      omitted: omitted.get(id),
    });
    const pages = await withShadows(new Map(this.#starts.keys().map((id) => [id, pageOf(id)])), {
      range: query,
      replicasOf: (dataKey) => this.#countedFor(dataKey),
      lookUp: async (nodeId, keys) =>
        clock.monotonicMs() < stopMs ? await this.#ask(nodeId, { ...query, lt, keys }) : undefined,
    });
    if (pages === undefined) return undefined;
    const until = coveredBy([...pages.values()], query);
    if (!isBelow(query.gte, until)) return undefined;
    // Merging a list for each node would be quadratic, so list n gets the nth copy of each key.
    const lists: PagedCopy[][] = [[]];
    for (const copy of [...pages.values()].flatMap(({ copies }) => copies).sort(byKey)) {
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
  async #collect(query: PageQuery, stopMs: number): Promise<Collected> {
    const { clock, plans, namespace } = this.#parts;
    const { width } = plans.view.ownerMapOf(namespace).now;
    const maxCopies = width * Math.max(query.limit, SCAN_LIMITS.minRecords);
    const omitted = new Map<NodeId, Version | undefined>();
    const all = { held: [] as HeldCopy[], omitted, until: query.lt, restMs: 0, clockMs: 0 };
    const shareOf = ({ dataKey, bytes }: PagedCopy): number =>
      Math.max(1 / maxCopies, (dataKey.length + bytes.length) / (width * SCAN_LIMITS.pageBytes));
    let pages = 0;
    await eachAtOnce([...this.#starts], SCAN_LIMITS.wideRequests, async ([nodeId, from]) => {
      if (!isBelow(higher(query.gte, dataBound(namespace.id, from * SLOT_SIZE)), all.until)) return;
      const body = { ...query, lt: all.until };
      const reply = clock.monotonicMs() < stopMs ? await this.#ask(nodeId, body) : undefined;
      if (reply === undefined) {
        this.#starts.delete(nodeId);
        return;
      }
      all.until = lower(all.until, startOfToken(reply.until));
      omitted.set(nodeId, reply.omitted);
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
    return all;
  }

  #ask(nodeId: NodeId, query: PageQuery): Promise<PageReply | undefined> {
    const { namespace, call } = this.#parts;
    const from = this.#starts.get(nodeId);
    assert(from !== undefined, 'only a node with a range is asked');
    const body = { ...query, gte: higher(query.gte, dataBound(namespace.id, from * SLOT_SIZE)) };
    return call(nodeId, { runs: [{ from, to: slotsOf(body).to }], ...body });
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

  /** Returns the nodes whose replies a read of the key would count. */
  #countedFor(dataKey: Uint8Array): readonly NodeId[] {
    const quorums = quorumsOf(this.#parts, tokenOfData(dataKey));
    if (quorums instanceof KvError) throw quorums;
    return quorums.plan.replicas
      .filter((_, at) => quorums.requirement.groups.some(({ members }) => members.includes(at)))
      .map(({ nodeId }) => nodeId);
  }
}

function byKey(a: PagedCopy, b: PagedCopy): number {
  return compareBytes(a.dataKey, b.dataKey);
}
