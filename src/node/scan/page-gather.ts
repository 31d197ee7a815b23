import { KvError } from '../../core/errors.js';
import { FEATURES, waitsForUpgrade } from '../../core/features.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RepairReply } from '../../core/repair/repair-messages.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import type { PageQuestion, PageReply } from '../../core/scan/scan-messages.js';
import { within } from '../../env/within.js';
import { assert } from '../../stdx/assert.js';
import type { OperationContext } from '../coordinator/operation-context.js';
import type { ReplicaPlanCache } from '../coordinator/replica-plan-cache.js';
import type { RepairReplica } from '../repair/repair-replica.js';
import type { SerialServices } from '../serial/wire-serial.js';
import type { PeerDirectory } from '../services.js';
import { dataBound } from '../store/data-range.js';
import { pageOf, type Page } from './merge-pages.js';
import { planPage, type PagePlan } from './page-plan.js';
import { lower, slotsOf } from './scan-range.js';
import type { PageRequest } from './scan-replica.js';
import { SerialPage } from './serial-page.js';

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

interface Round extends PagePlan {
  readonly epoch: number;
}

/** Collects one page from enough replicas for its level, replacing those that fail. */
export class PageGather {
  readonly #parts: PageGatherParts;
  readonly #task: GatherTask;
  readonly #failed = new Map<NodeId, KvError>();

  constructor(parts: PageGatherParts, task: GatherTask) {
    this.#parts = parts;
    this.#task = task;
  }

  /** @throws KvError */
  async run(): Promise<Page> {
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

  /** Returns undefined if a replica failed. */
  async #gather(round: Round): Promise<Page | undefined> {
    const { namespace, deadlineMs } = this.#task;
    const lt = lower(this.#task.question.lt, dataBound(namespace.id, round.endSlot * SLOT_SIZE));
    const question = { ...this.#task.question, lt };
    if (namespace.mode !== 'serial') {
      const replies = await this.#askAll(round, question);
      return replies && pageOf(replies, lt);
    }
    const spareMs = this.#remainingMs() / 2;
    const parts = {
      namespace: namespace.id,
      coordinator: this.#parts.serial.coordinator,
      ask: (asked: GatherTask['question']) => this.#askAll(round, asked),
      deadlineMs,
      hasTime: () => this.#remainingMs() > spareMs,
    };
    return await new SerialPage(parts, question).read();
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

  #remainingMs(): number {
    return this.#task.deadlineMs - this.#parts.context.clock.monotonicMs();
  }
}
