import { LIMITS } from '../../../core/limits.js';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import type { BareCommit } from '../../../core/serial/serial-messages.js';
import type { Timer } from '../../../env/clock.js';
import { observeReply, type OperationContext } from '../../routing/operation-context.js';
import type { ReplicaPlan } from '../../routing/replica-plan.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** `missed`: the replica answered, but has not applied the commit. */
export type CommitOutcome = 'done' | 'missed' | 'failed';

export interface ListedCommit extends BareCommit {
  /** Called exactly once. */
  readonly done: (outcome: CommitOutcome) => void;
}

interface CommitList extends Pick<ReplicaPlan, 'epoch' | 'namespace'> {
  readonly commits: ListedCommit[];
  readonly sinceMs: number;
}

const NO_KEY = new Uint8Array(0);

/** Collects the commits for each replica, and sends them as one request in the frame of its next offer. */
export class CommitLists {
  readonly #context: OperationContext;
  /** One list for each namespace and epoch. The budget of the commit queue bounds them. */
  readonly #lists = new Map<NodeId, CommitList[]>();
  readonly #waitMs: number;
  #timer: Timer | undefined;

  constructor(context: OperationContext, waitMs: number) {
    this.#context = context;
    this.#waitMs = waitMs;
  }

  add(nodeId: NodeId, { epoch, namespace }: ReplicaPlan, commit: ListedCommit): void {
    const lists = this.#lists.getOrInsertComputed(nodeId, () => []);
    const list = lists.find((one) => one.namespace === namespace && one.epoch === epoch);
    if (list === undefined)
      lists.push({
        epoch,
        namespace,
        commits: [commit],
        sinceMs: this.#context.clock.monotonicMs(),
      });
    else if (list.commits.push(commit) === SERIAL_LIMITS.commitListLength) this.flushTo(nodeId);
    this.#wakeIn(this.#waitMs);
  }

  flushTo(nodeId: NodeId): void {
    for (const list of this.#lists.get(nodeId)?.splice(0) ?? []) this.#send(nodeId, list);
  }

  flush(): void {
    for (const nodeId of this.#lists.keys()) this.flushTo(nodeId);
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #wakeIn(delayMs: number): void {
    this.#timer ??= this.#context.clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#sendOverdue();
    });
  }

  #sendOverdue(): void {
    const nowMs = this.#context.clock.monotonicMs();
    let nextMs = Infinity;
    for (const [nodeId, [oldest]] of this.#lists) {
      const leftMs = (oldest?.sinceMs ?? -Infinity) + this.#waitMs - nowMs;
      if (oldest === undefined) this.#lists.delete(nodeId);
      else if (leftMs < 1) this.flushTo(nodeId);
      else nextMs = Math.min(nextMs, leftMs);
    }
    if (nextMs < Infinity) this.#wakeIn(nextMs);
  }

  #send(nodeId: NodeId, { epoch, namespace, commits }: CommitList): void {
    const body = { kind: 'commits', commits } as const;
    const request = { kind: 'serial', epoch, namespace, key: NO_KEY, body } as const;
    this.#context.router.send(nodeId, { request, remainingMs: LIMITS.requestMs }, (reply) => {
      observeReply(this.#context, reply);
      const result = reply.kind === 'serial' && reply.body.kind === 'committed' && reply.body;
      for (const [at, { done }] of commits.entries())
        if (result === false) done('failed');
        else done(result.missed.includes(at) ? 'missed' : 'done');
    });
  }
}
