import type { IndirectReason } from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import { isSame } from '../../core/serial/paxos-rules.js';
import type { DirectPlan } from './direct-quorums.js';

type Read = Extract<ClientResult, { readonly kind: 'read' }>;

/**
 * What a replica has done with its part. A `late` one still counts if it replies, but is not relied
 * on. A `superseded` one has a newer version, so it needs no hint.
 */
type PartState = 'unsent' | 'pending' | 'late' | 'served' | 'superseded' | 'failed';

/**
 * The quorum rule of a direct operation. A write succeeds once enough replicas have stored it. A
 * read succeeds once enough have replied, if no two replies differ. It sends nothing, and has no clock.
 */
export class PartTally {
  /** By replica. */
  readonly states: PartState[];
  /** The replies so far agree with this one. It has the value, if any has. */
  read: Read | undefined;
  readonly #request: ClientRequest;
  readonly #plan: DirectPlan;
  #reason: IndirectReason | undefined;
  #isApplied = false;

  constructor(request: ClientRequest, plan: DirectPlan) {
    this.#request = request;
    this.#plan = plan;
    this.states = plan.nodes.map(() => 'unsent');
  }

  /** Whether some replica has stored the write, or may still store it. */
  get mayHaveApplied(): boolean {
    if (!isWrite(this.#request)) return false;
    return this.#isApplied || this.count('pending') + this.count('late') > 0;
  }

  get lacksValue(): boolean {
    const { read } = this;
    return this.#request.kind === 'get' && read?.found !== false && read?.value === undefined;
  }

  /** Counts a reply. Returns why the replica has not served its part, if it has not. */
  record(replica: number, result: ClientResult | KvError): IndirectReason | undefined {
    if (result instanceof KvError) {
      this.#isApplied ||= result.outcome === 'unknown';
      return this.#fail(replica, 'down');
    }
    const { direct, coordinator } = result;
    if (direct?.declined !== undefined) return this.#fail(replica, direct.declined);
    this.#isApplied = true;
    // Two addresses may lead to one node, whose replies must not count twice.
    if (!direct || coordinator !== this.#plan.nodes[replica]!.name)
      return this.#fail(replica, 'down');
    this.states[replica] = result.kind === 'read' ? this.#compare(result) : 'served';
    return undefined;
  }

  /** Returns the result of the replies so far, which may be a reason to ask a coordinator. */
  verdict(): 'agreed' | IndirectReason | undefined {
    const { needed } = this.#plan;
    const served = this.count('served');
    if (!isWrite(this.#request))
      return this.#reason ?? (served >= needed && !this.lacksValue ? 'agreed' : undefined);
    if (served >= needed) return 'agreed';
    if (this.#reason === undefined) return undefined;
    // A write that no replica has stored waits for all replies, which may prove that none will.
    const pending = this.count('pending');
    return pending === 0 || (served > 0 && served + pending < needed) ? this.#reason : undefined;
  }

  replicasIn(wanted: PartState): number[] {
    const replicas: number[] = [];
    for (let replica = 0; replica < this.states.length; replica++)
      if (this.states[replica] === wanted) replicas.push(replica);
    return replicas;
  }

  count(wanted: PartState): number {
    let count = 0;
    for (const state of this.states) if (state === wanted) count += 1;
    return count;
  }

  #fail(replica: number, reason: IndirectReason): IndirectReason {
    this.#reason ??= reason;
    this.states[replica] = reason === 'differ' ? 'superseded' : 'failed';
    return reason;
  }

  #compare(read: Read): PartState {
    if (this.read !== undefined && !agree(this.read, read)) {
      this.#reason = 'differ';
      return 'failed';
    }
    if (this.read?.value === undefined) this.read = read;
    return 'served';
  }
}

function agree(a: Read, b: Read): boolean {
  return (
    isSame(a.version, b.version) &&
    a.direct?.checksum === b.direct?.checksum &&
    isSame(a.direct?.vote, b.direct?.vote)
  );
}
