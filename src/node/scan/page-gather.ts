import { KvError } from '../../core/errors.js';
import { FEATURES, waitsForUpgrade } from '../../core/features.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import type { PageQuestion, PageReply } from '../../core/scan/scan-messages.js';
import { decodeDataKey } from '../../core/version/data-key.js';
import { assert } from '../../stdx/assert.js';
import type { OperationContext } from '../coordinator/operation-context.js';
import type { ReplicaPlanCache } from '../coordinator/replica-plan-cache.js';
import type { RepairReplica } from '../repair/repair-replica.js';
import type { SerialServices } from '../serial/wire-serial.js';
import type { PeerDirectory } from '../services.js';
import { dataBound } from '../store/data-range.js';
import { copiesOf, mergeCopies, type Copy } from './merge-pages.js';
import { firstKeys } from './open-keys.js';
import { planPage, type PagePlan } from './page-plan.js';
import { isBelow, lower, slotsOf } from './scan-range.js';
import type { PageRequest } from './scan-replica.js';
import { within } from './within.js';

export interface PageGatherParts {
  readonly context: OperationContext;
  readonly peers: PeerDirectory;
  /** The local replica, called without going through the network. */
  readonly local: Pick<RepairReplica, 'answer'>;
  readonly serial: Pick<SerialServices, 'coordinator'>;
}

interface GatherTask {
  readonly namespace: Namespace;
  readonly level: string;
  readonly question: Omit<PageQuestion, 'runs'>;
  readonly deadlineMs: number;
}

/** The winning record of every matching key below `until`. */
export interface Gathered extends Pick<PageReply, 'until' | 'restMs' | 'clockMs'> {
  readonly copies: readonly Copy[];
}

interface Round extends PagePlan {
  readonly epoch: number;
}

/**
 * Collects one page from enough replicas for its level, replacing those that fail. The page ends
 * where the shortest reply ends: beyond that, a replica may hold a tombstone that it has not sent.
 */
export class PageGather {
  readonly #parts: PageGatherParts;
  readonly #task: GatherTask;
  readonly #failed = new Map<NodeId, KvError>();

  constructor(parts: PageGatherParts, task: GatherTask) {
    this.#parts = parts;
    this.#task = task;
  }

  /** @throws KvError */
  async run(): Promise<Gathered> {
    const { router } = this.#parts.context;
    const { level, question } = this.#task;
    // Each turn either rules out a node or uses up a replan.
    for (let replans = 0; replans <= LIMITS.replans;) {
      const { plans, namespace } = this.#placement();
      const { epoch } = plans.view.metadata;
      const plan = planPage(
        { plans, router, namespace, level, failed: this.#failed },
        slotsOf(question),
      );
      if (this.#remainingMs() <= 0)
        throw new KvError('KV_READ_TIMEOUT', 'the replicas did not deliver a page in time');
      const gathered = await this.#gather({ epoch, ...plan });
      if (this.#placement().plans.view.metadata.placementEpoch > epoch) {
        replans += 1;
        this.#failed.clear();
      } else if (gathered !== undefined) return gathered;
    }
    throw new KvError('KV_EPOCH_CHANGED', 'the placement kept changing during the scan; retry');
  }

  #placement(): { readonly plans: ReplicaPlanCache; readonly namespace: Namespace } {
    const { id, name } = this.#task.namespace;
    const plans = this.#parts.context.plans();
    assert(plans !== undefined, 'only a node with metadata admits scans');
    const namespace = plans.view.metadata.namespaces.find((one) => one.id === id);
    if (namespace !== undefined) return { plans, namespace };
    throw new KvError('KV_NAMESPACE_UNKNOWN', `namespace ${name} was dropped during the scan`);
  }

  /**
   * Returns undefined if a replica failed. Open proposals are listed before any record is read,
   * and by the same replicas; SERIAL.md gives the reason.
   */
  async #gather(round: Round): Promise<Gathered | undefined> {
    const { namespace, question } = this.#task;
    const lt = lower(question.lt, dataBound(namespace.id, round.endSlot * SLOT_SIZE));
    const listed =
      namespace.mode === 'serial'
        ? await this.#askAll(round, { ...question, lt, content: 'open' })
        : [];
    if (listed === undefined) return undefined;
    const open = firstKeys(
      listed.flatMap(({ copies }) => copies.map(({ dataKey }) => dataKey)),
      coveredBy(listed, lt),
    );
    const replies = await this.#askAll(round, { ...question, lt: open.until });
    if (replies === undefined) return undefined;
    const until = coveredBy(replies, open.until);
    const decided = await Promise.all(
      open.keys.filter((key) => isBelow(key, until)).map((key) => this.#readDecided(key)),
    );
    return {
      copies: replies.map((reply) => copiesOf(reply, until)).reduce(mergeCopies, decided.flat()),
      until,
      restMs: Math.max(0, ...replies.map(({ restMs }) => restMs)),
      clockMs: Math.max(0, ...replies.map(({ clockMs }) => clockMs)),
    };
  }

  async #askAll(
    { epoch, runs }: Round,
    question: GatherTask['question'],
  ): Promise<readonly PageReply[] | undefined> {
    const namespace = this.#task.namespace.id;
    const replies = await Promise.all(
      [...runs].map(([nodeId, own]) =>
        this.#ask(nodeId, { epoch, namespace, question: { runs: own, ...question } }),
      ),
    );
    return replies.every((reply) => reply !== undefined) ? replies : undefined;
  }

  async #ask(nodeId: NodeId, request: PageRequest): Promise<PageReply | undefined> {
    const { clock, router } = this.#parts.context;
    // Leave time to ask another replica.
    const timeoutMs = this.#remainingMs() / 2;
    try {
      const reply = await within(clock, timeoutMs, this.#send(nodeId, request, timeoutMs));
      if (reply === undefined) throw new KvError('KV_READ_TIMEOUT', 'no reply in time');
      if (reply.kind !== 'paged')
        throw new KvError('KV_INTERNAL', `unexpected reply: ${reply.kind}`);
      return reply;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (error.code === 'KV_READ_TIMEOUT' || error.code === 'KV_UNREACHABLE')
        router.noteSilence(nodeId);
      this.#failed.set(nodeId, error);
      return undefined;
    }
  }

  async #send(nodeId: NodeId, request: PageRequest, timeoutMs: number): Promise<RepairReply> {
    const { context, peers, local } = this.#parts;
    if (nodeId === context.router.ownId) return await local.answer(request, timeoutMs);
    const link = peers.linkTo(nodeId);
    if (link?.remote() === undefined) await link?.control({ kind: 'probe' }, timeoutMs);
    const hello = link?.remote();
    if (link === undefined || hello === undefined)
      throw new KvError('KV_UNREACHABLE', 'not connected');
    // An older node would close the connection, and with it any repair in progress.
    if (hello.format < FEATURES.scan.format) throw waitsForUpgrade([hello.name], 'scan');
    return await link.repair(request, timeoutMs);
  }

  #readDecided(dataKey: Uint8Array): Promise<readonly Copy[]> {
    const query = { deadlineMs: this.#task.deadlineMs, ...decodeDataKey(dataKey) };
    return new Promise((resolve, reject) => {
      this.#parts.serial.coordinator.readRecord(query, (result) => {
        if (result instanceof KvError) reject(result);
        else resolve(result.record === undefined ? [] : [{ dataKey, record: result.record }]);
      });
    });
  }

  #remainingMs(): number {
    return this.#task.deadlineMs - this.#parts.context.clock.monotonicMs();
  }
}

function coveredBy(replies: readonly PageReply[], lt: Uint8Array): Uint8Array {
  return replies.map(({ until }) => until).reduce(lower, lt);
}
