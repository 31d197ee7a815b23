import { KvError } from '../../core/errors.js';
import type { DataReply } from '../../core/messages.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RangeRequest, SerialReplyBody } from '../../core/serial/serial-messages.js';
import type { OperationContext } from '../routing/operation-context.js';
import { noteOf } from '../serial/paxos/round.js';
import type { Voters } from '../serial/paxos/voters.js';

const NO_KEY = new Uint8Array(0);

/** Sends requests about a namespace's ids to their owners, and remembers which owners have failed. */
export class OwnerCalls {
  readonly #router: OperationContext['router'];
  readonly #namespace: Namespace;
  readonly #epoch: number;
  readonly #remainingMs: number;
  readonly #failures = new Map<NodeId, string>();

  /** @param remainingMs the time for each request */
  constructor({ router, plans }: OperationContext, namespace: Namespace, remainingMs: number) {
    this.#router = router;
    this.#namespace = namespace;
    this.#epoch = plans()?.view.metadata.epoch ?? 0;
    this.#remainingMs = remainingMs;
  }

  /** Returns undefined if the owner has failed. */
  async send<K extends SerialReplyBody['kind']>(
    nodeId: NodeId,
    body: RangeRequest,
    kind: K,
  ): Promise<Extract<SerialReplyBody, { kind: K }> | undefined> {
    const router = this.#router;
    const { id: namespace } = this.#namespace;
    const request = { kind: 'serial', epoch: this.#epoch, namespace, key: NO_KEY, body } as const;
    const reply =
      router.livenessOf(nodeId).state === 'down'
        ? undefined
        : await new Promise<DataReply>((done) =>
            router.send(nodeId, { request, remainingMs: this.#remainingMs }, done),
          );
    // The cast is safe because `kind` discriminates the union.
    if (reply?.kind === 'serial' && reply.body.kind === kind)
      return reply.body as Extract<SerialReplyBody, { kind: K }>;
    this.fail(nodeId, reply ? noteOf(reply) : 'down');
    return undefined;
  }

  fail(nodeId: NodeId, why: string): void {
    this.#failures.set(nodeId, `${this.#router.nameOf(nodeId)}: ${why}`);
  }

  hasFailed(nodeId: NodeId): boolean {
    return this.#failures.has(nodeId);
  }

  /** @throws KvError KV_UNAVAILABLE unless the owners that have not failed are a quorum */
  requireQuorum({ plan, isQuorum }: Voters, done: 'stored' | 'listed'): void {
    if (isQuorum((replica) => !this.hasFailed(plan.replicas[replica]!.nodeId))) return;
    const notes = plan.replicas.flatMap(({ nodeId }) => this.#failures.get(nodeId) ?? []);
    const message = `no quorum has ${done} the ids of ${this.#namespace.name} (${notes.join('; ')})`;
    throw new KvError('KV_UNAVAILABLE', message);
  }
}
