import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { PageReply, PageRequest, PageRequestBody } from '../../core/scan/scan-messages.js';
import { tokenOfData } from '../../core/version/data-key.js';
import { within } from '../../env/within.js';
import { assert } from '../../stdx/assert.js';
import { dataBound } from '../../store/api/access.js';
import type { Page } from '../pages/merge-pages.js';
import { hasToken, isBelow, lower, slotsOf, startOfToken } from '../pages/scan-range.js';
import { withShadows } from '../pages/shadows.js';
import type { RepairReplica } from '../repair/repair-replica.js';
import type { OperationContext } from '../routing/operation-context.js';
import type { ReplicaPlanCache } from '../routing/replica-plan-cache.js';
import type { SerialCoordinator } from '../serial/serial-coordinator.js';
import type { PeerDirectory } from '../services.js';
import { planPage, type PagePlan } from './page-plan.js';
import { readPage, readPageAtCut, type AskReplicas, type PageQuery } from './read-page.js';
import { SerialPage } from './serial-page.js';
import { WideRead } from './wide-read.js';

export interface PageGatherParts {
  readonly context: OperationContext;
  readonly peers: PeerDirectory;
  /** The local replica, called without going through the network. */
  readonly local: Pick<RepairReplica, 'handle'>;
  readonly serial: { readonly coordinator: SerialCoordinator };
}

interface GatherTask {
  readonly namespace: Namespace;
  readonly level: string;
  readonly body: PageQuery;
  /** Where the page ends at the latest, if it turns out to be sparse. */
  readonly wideLt: Uint8Array;
  /** Counts the wide reads of all scans on this node, which are limited together. */
  readonly wideReads: { running: number };
  /** The nodes that take no part in the page's snapshot. */
  readonly absent?: ReadonlyMap<NodeId, KvError> | undefined;
  readonly deadlineMs: number;
}

interface Round extends PagePlan {
  readonly epoch: number;
}

/** Collects one page from enough replicas for its level, replacing those that fail or are late. */
export class PageGather {
  readonly #parts: PageGatherParts;
  readonly #task: GatherTask;
  #failed: Map<NodeId, KvError>;
  /** The requests without a reply. */
  readonly #pending = new Set<{ readonly nodeId: NodeId; readonly sentMs: number }>();
  /** The lowest sequence that each replica of a serial namespace has reported. */
  readonly #sequences = new Map<NodeId, number>();
  #hasPeerReply = false;

  constructor(parts: PageGatherParts, task: GatherTask) {
    this.#parts = parts;
    this.#task = task;
    this.#failed = new Map(task.absent);
  }

  /** @throws KvError */
  async run(): Promise<Page> {
    // Each turn either rules out a node or uses up a replan.
    for (let replans = 0; replans <= LIMITS.replans;) {
      const round = this.#plan(this.#failed);
      if (this.#remainingMs() <= 0)
        throw new KvError('KV_READ_TIMEOUT', 'the replicas did not deliver a page in time');
      let gathered = await this.#gatherWithHedge(round);
      if (gathered !== undefined && this.#mayWiden(round, gathered))
        gathered = await this.#widen(round, gathered);
      if (this.#placement().plans.view.metadata.placementEpoch > round.epoch) {
        replans += 1;
        this.#failed = new Map(this.#task.absent);
      } else if (gathered !== undefined) return gathered;
    }
    throw new KvError('KV_EPOCH_CHANGED', 'the placement kept changing during the scan; retry');
  }

  /** Whether only the local replica has replied. */
  isAlone(): boolean {
    return !this.#hasPeerReply;
  }

  /** @throws KvError if the other nodes cannot meet the level */
  #plan(failed: ReadonlyMap<NodeId, KvError>): Round {
    const { router } = this.#parts.context;
    const { level, body } = this.#task;
    const { plans, namespace } = this.#placement();
    const plan = planPage({ plans, router, namespace, level, failed }, slotsOf(body));
    return { epoch: plans.view.metadata.epoch, ...plan };
  }

  /** Gathers the page a second time if a node is late, and returns the first that is complete. */
  async #gatherWithHedge(round: Round): Promise<Page | undefined> {
    const { clock, hedging } = this.#parts.context;
    const first = this.#gather(round);
    const ending = first.then((page) => ({ page }));
    const late = new Map<NodeId, KvError>();
    while (late.size === 0) {
      const ended = await within(clock, LIMITS.silentReplicaMs, ending);
      if (ended !== undefined) return ended.page;
      for (const nodeId of this.#markLate()) late.set(nodeId, noReply());
    }
    const spare = this.#planWithout(late);
    if (spare === undefined || !hedging.take()) return await first;
    const second = this.#gather(spare);
    const page = await Promise.race([orElse(first, second), orElse(second, first)]);
    if (page !== undefined && [...this.#pending].some(({ nodeId }) => late.has(nodeId)))
      hedging.countWin();
    return page;
  }

  #markLate(): readonly NodeId[] {
    const { clock, router } = this.#parts.context;
    const nowMs = clock.monotonicMs();
    const late = [...this.#pending]
      .filter(({ nodeId, sentMs }) => nowMs - sentMs >= router.monitor.delayMs(nodeId, 'page'))
      .map(({ nodeId }) => nodeId);
    for (const nodeId of late) router.monitor.markLate(nodeId, 'page');
    return late;
  }

  /** Returns undefined if the page needs one of the late nodes. */
  #planWithout(late: ReadonlyMap<NodeId, KvError>): Round | undefined {
    try {
      return this.#plan(new Map([...this.#failed, ...late]));
    } catch (error) {
      if (error instanceof KvError) return undefined;
      throw error;
    }
  }

  #placement(): { readonly plans: ReplicaPlanCache; readonly namespace: Namespace } {
    const { id, name } = this.#task.namespace;
    const plans = this.#parts.context.plans();
    assert(plans !== undefined, 'only a node with metadata admits scans');
    const namespace = plans.view.metadata.namespaces.find((one) => one.id === id);
    if (namespace !== undefined) return { plans, namespace };
    throw new KvError('KV_NAMESPACE_UNKNOWN', `namespace ${name} was dropped during the scan`);
  }

  /** Returns undefined if a replica failed. */
  async #gather(round: Round): Promise<Page | undefined> {
    const { namespace, body } = this.#task;
    const lt = lower(body.lt, dataBound(namespace.id, round.endSlot * SLOT_SIZE));
    return await this.#read({ ...body, lt }, (query, allowsDigests = false) =>
      this.#sendToAll(round, query, allowsDigests),
    );
  }

  /** Whether the page is nearly empty, and ended only because its plan did. */
  #mayWiden({ endSlot }: Round, { copies, until }: Page): boolean {
    const { namespace, body, wideLt, wideReads } = this.#task;
    const isCutByPlan =
      this.#placement().plans.view.metadata.members.length > SCAN_LIMITS.nodes &&
      isBelow(until, wideLt) &&
      !isBelow(until, dataBound(namespace.id, endSlot * SLOT_SIZE));
    if (!isCutByPlan || wideReads.running >= SCAN_LIMITS.wideReads) return false;
    const values = body.content === 'values' ? copies : [];
    const bytes = values.reduce((sum, { record }) => sum + record.encodedBytes, 0);
    const share = Math.max(copies.length / body.limit, bytes / SCAN_LIMITS.pageBytes);
    return share < SCAN_LIMITS.sparseShare;
  }

  /** Continues a page with all prompt nodes of its data centres. If that fails, it stays as it is. */
  async #widen({ epoch, runs }: Round, page: Page): Promise<Page> {
    const { clock, router } = this.#parts.context;
    const { level, body, wideLt, wideReads } = this.#task;
    const { plans, namespace } = this.#placement();
    const startMs = clock.monotonicMs();
    const timeMs = this.#remainingMs();
    const dcs = new Set([...runs.keys()].map((id) => router.monitor.dcOf(id)));
    const lateForMs = (id: NodeId): number | undefined =>
      router.monitor.lateForMs(id, 'page', startMs);
    const prompt = plans.view.metadata.members
      .filter(
        ({ nodeId, dc }) => dcs.has(dc) && !this.#failed.has(nodeId) && router.isAlive(nodeId),
      )
      .map(({ nodeId }) => nodeId)
      .filter((id) => (lateForMs(id) ?? 0) < LIMITS.silentReplicaMs);
    const timeoutOf = (nodeId: NodeId): number =>
      Math.min(
        timeMs / 8,
        lateForMs(nodeId) === undefined ? SCAN_LIMITS.wideReplyMs : LIMITS.silentReplicaMs,
      );
    const call = (nodeId: NodeId, request: PageRequestBody): Promise<PageReply | undefined> =>
      this.#call(nodeId, { epoch, namespace: namespace.id, body: request }, timeoutOf(nodeId));
    const wide = new WideRead({ clock, plans, namespace, level, call, nodes: new Set(prompt) });
    // A serial page takes three queries, and each gets another quarter of the time.
    let quarters = namespace.mode === 'serial' ? 0 : 1;
    wideReads.running += 1;
    const more = await this.#read({ ...body, gte: page.until, lt: wideLt }, (request) =>
      wide.query(request, startMs + (timeMs * Math.min(3, ++quarters)) / 4),
    ).finally(() => (wideReads.running -= 1));
    if (more === undefined) return page;
    // Only the first partition of a page may be split.
    const until = startOfToken(more.until);
    return {
      copies: page.copies.concat(more.copies.filter(({ dataKey }) => isBelow(dataKey, until))),
      until,
      restMs: Math.max(page.restMs, more.restMs),
      clockMs: Math.max(page.clockMs, more.clockMs),
    };
  }

  async #read(body: PageQuery, query: AskReplicas): Promise<Page | undefined> {
    const { namespace, deadlineMs } = this.#task;
    if (namespace.mode !== 'serial') return await readPage(query, body);
    if (body.snapshot !== undefined) return await readPageAtCut(query, body);
    const spareMs = this.#remainingMs() / 2;
    const parts = {
      namespace: namespace.id,
      coordinator: this.#parts.serial.coordinator,
      query,
      deadlineMs,
      hasTime: () => this.#remainingMs() > spareMs,
    };
    return await new SerialPage(parts, body).read();
  }

  async #sendToAll(
    { epoch, runs, digestRuns }: Round,
    query: PageQuery,
    allowsDigests: boolean,
  ): Promise<readonly PageReply[] | undefined> {
    const { id: namespace, defaultLevel } = this.#task.namespace;
    // Operators read at `all` to check and heal records, so that level must see every value.
    const takesDigests = allowsDigests && (this.#task.level || defaultLevel) !== 'all';
    const runsOf = (nodeId: NodeId): readonly SlotRun[] => runs.get(nodeId) ?? [];
    const ask = (nodeId: NodeId, keys?: readonly Uint8Array[]): Promise<PageReply | undefined> => {
      const digests = takesDigests ? digestRuns.get(nodeId) : undefined;
      const body = { runs: runsOf(nodeId), digestRuns: digests, keys, ...query };
      return this.#call(nodeId, { epoch, namespace, body });
    };
    const nodes = [...runs.keys()];
    const replies = await Promise.all(nodes.map((nodeId) => ask(nodeId)));
    if (!replies.every((reply) => reply !== undefined)) return undefined;
    const completed = await withShadows(new Map(nodes.map((id, at) => [id, replies[at]!])), {
      range: query,
      replicasOf: (key) => nodes.filter((id) => hasToken(runsOf(id), tokenOfData(key))),
      lookUp: ask,
    });
    return completed && [...completed.values()];
  }

  /**
   * Requests a page from one node. Returns undefined if the node failed, and rules it out for this
   * page. The default timeout leaves time to ask another replica.
   */
  async #call(
    nodeId: NodeId,
    { body, ...asked }: PageRequest,
    timeoutMs = this.#remainingMs() / 2,
  ): Promise<PageReply | undefined> {
    const { clock, router } = this.#parts.context;
    const request = { ...asked, body: { ...body, sequence: this.#sequences.get(nodeId) } };
    const requested = { nodeId, sentMs: clock.monotonicMs() };
    this.#pending.add(requested);
    try {
      const reply = await within(clock, timeoutMs, this.#send(nodeId, request, timeoutMs));
      if (reply === undefined) throw noReply();
      if (reply.kind !== 'paged')
        throw new KvError('KV_INTERNAL', `unexpected reply: ${reply.kind}`);
      router.monitor.recordPage(nodeId, clock.monotonicMs() - requested.sentMs);
      if (
        reply.sequence !== undefined &&
        reply.sequence < (this.#sequences.get(nodeId) ?? Infinity)
      )
        this.#sequences.set(nodeId, reply.sequence);
      this.#hasPeerReply ||= nodeId !== router.ownId;
      return reply;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (error.code === 'KV_READ_TIMEOUT' || error.code === 'KV_UNREACHABLE')
        router.monitor.markLate(nodeId, 'page');
      this.#failed.set(nodeId, error);
      return undefined;
    } finally {
      this.#pending.delete(requested);
    }
  }

  async #send(nodeId: NodeId, request: PageRequest, timeoutMs: number): Promise<RepairReply> {
    const { context, peers, local } = this.#parts;
    if (nodeId === context.router.ownId) return await local.handle(request, timeoutMs);
    const link = peers.linkTo(nodeId);
    if (link === undefined) throw new KvError('KV_UNREACHABLE', 'not connected');
    return await link.repair(request, timeoutMs);
  }

  #remainingMs(): number {
    return this.#task.deadlineMs - this.#parts.context.clock.monotonicMs();
  }
}

function noReply(): KvError {
  return new KvError('KV_READ_TIMEOUT', 'no reply in time');
}

async function orElse(
  one: Promise<Page | undefined>,
  other: Promise<Page | undefined>,
): Promise<Page | undefined> {
  return (await one) ?? (await other);
}
