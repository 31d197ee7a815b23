import { KvError } from '../../../core/errors.js';
import type { Namespace } from '../../../core/metadata/cluster-metadata.js';
import { quoteBytes } from '../../../core/quote-bytes.js';
import { tokenOf } from '../../../core/ring/token.js';
import { matchesKey } from '../../../core/scan/scan-filter.js';
import type { PageRequestBody } from '../../../core/scan/scan-messages.js';
import { coversKey } from '../../../core/serial/lock-table.js';
import type { Moment } from '../../../core/serial/snapshot-messages.js';
import { encodeDataKey } from '../../../core/version/data-key.js';
import { pause } from '../../../env/pause.js';
import { within } from '../../../env/within.js';
import { byteText } from '../../../stdx/byte-text.js';
import { dataOfToken, hasToken, isBelow } from '../../pages/scan-range.js';
import type { OperationContext } from '../../routing/operation-context.js';
import type { ContextParts } from '../../services.js';
import type { Cut, CutBarrier } from '../cut-barrier.js';
import type { Register, Registers } from '../paxos/registers.js';
import { votersOf } from '../paxos/voters.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';
import { unfinishedWrites, type UnfinishedWrite } from './unfinished-writes.js';

export interface SealParts extends ContextParts<'clock' | 'tasks'> {
  readonly context: Pick<OperationContext, 'plans' | 'hlc'>;
  readonly registers: Registers;
  readonly barrier: (cut: Cut) => CutBarrier;
}

/** The keys of one token that a replica refuses to read. */
type Refusal = Map<string, UnfinishedWrite> | 'all';

/**
 * One replica's part in opening a snapshot of a whole namespace. It finishes the writes up to the
 * cut, and from then on refuses every key that such a write may still change.
 */
export class Seal {
  readonly #parts: SealParts;
  readonly #namespace: Namespace;
  readonly #closed = new AbortController();
  readonly #refused = new Map<number, Refusal>();
  /** The intents from before the opening, whose calls may have been acknowledged. */
  #earlier: readonly UnfinishedWrite[] = [];
  #moment: Moment | undefined;
  #barrier: CutBarrier | undefined;
  #passing: Promise<void> | undefined;
  #isSealed = false;

  constructor(parts: SealParts, namespace: Namespace) {
    this.#parts = parts;
    this.#namespace = namespace;
    this.#earlier = [...parts.registers.unfinished()]
      .filter(({ address }) => address.namespace === namespace.id)
      .flatMap((register) => unfinishedWrites(register, Infinity))
      .filter(({ decider }) => decider !== undefined);
  }

  get isSealed(): boolean {
    return this.#isSealed;
  }

  /** Works on the barrier for a short time, and returns whether it is passed. The last pass seals. */
  async pass(moment: Moment, isLast: boolean): Promise<boolean> {
    if (this.#isSealed) return true;
    const { clock, tasks, registers } = this.#parts;
    this.#moment = moment;
    this.#passing ??= tasks.track('snapshot barrier', this.#work(moment)).finally(() => {
      this.#passing = undefined;
    });
    await within(clock, SNAPSHOT_LIMITS.barrierReplyMs, this.#passing);
    if (this.#closed.signal.aborted || this.#barrier?.state().isPassed !== true) return false;
    if (!isLast || this.isSealed) return true;
    // The cut may be below the version that a lost decider has acknowledged.
    for (const write of this.#earlier) if (this.#isLost(write.decider)) this.#refuse(write);
    for (const register of registers.unfinished()) this.#refuseUnfinished(register);
    registers.watchers.add(this.#watch);
    this.#barrier.close();
    this.#earlier = [];
    return (this.#isSealed = true);
  }

  close(): void {
    this.#closed.abort();
    this.#barrier?.close();
    this.#parts.registers.watchers.delete(this.#watch);
  }

  refusesKey(token: number, key: Uint8Array): boolean {
    const refusal = this.#refused.get(token);
    return refusal === 'all' || (refusal?.values().some((one) => coversKey(one, key)) ?? false);
  }

  /** Returns the error for a page that may have a refused key. */
  refusalOf(page: PageRequestBody): KvError | undefined {
    const namespace = this.#namespace.id;
    for (const [token, refusal] of this.#refused) {
      const all = dataOfToken(namespace, token);
      if (!hasToken(page.runs, token) || !isBelow(all.gte, page.lt) || !isBelow(page.gte, all.lt))
        continue;
      if (refusal === 'all') return new KvError('KV_CORRUPT', 'its Paxos state is unreadable');
      for (const { key, to } of refusal.values()) {
        const dataKey = encodeDataKey({ namespace, token, key });
        const isInside = !isBelow(dataKey, page.gte) && isBelow(dataKey, page.lt);
        if (to !== undefined || (isInside && matchesKey(page, key))) return unfinishedError(key);
      }
    }
    return undefined;
  }

  async #work({ cutMs }: Moment): Promise<void> {
    const { clock, tasks, context, registers, barrier } = this.#parts;
    const signal = AbortSignal.any([this.#closed.signal, tasks.signal]);
    if (this.#barrier === undefined) {
      const matters = (register: Register): boolean => this.#mustFinish(register, cutMs);
      this.#barrier = barrier({ cutMs, namespaces: [this.#namespace], matters });
      context.hlc.observe({ ms: cutMs + 1, logical: 0 });
      if (registers.unsettled.size > 0) await pause(clock, SNAPSHOT_LIMITS.drainMs, signal);
    }
    await this.#barrier.pass(signal);
  }

  /** A write in a lost range, or with a lost decider, cannot be finished. */
  #mustFinish(register: Register, cutMs: number): boolean {
    const isOpen = ({ decider }: UnfinishedWrite): boolean => !this.#isLost(decider);
    return (
      unfinishedWrites(register, cutMs).some(isOpen) && !this.#isLost(register.address.partition)
    );
  }

  #isLost(partition: Uint8Array | undefined): boolean {
    const absent = this.#moment?.absent ?? [];
    if (partition === undefined || absent.length === 0 || this.#closed.signal.aborted) return false;
    const place = { namespace: this.#namespace.id, token: tokenOf(partition) };
    const { plan, isQuorum } = votersOf(this.#parts.context.plans(), place);
    return !isQuorum((replica) => !absent.includes(plan.replicas[replica]!.nodeId));
  }

  /** The replica rejects ballots up to the cut. So it has not voted for one that it commits now. */
  readonly #watch = (register: Register): void => {
    const { head, open, damagedBelow } = register;
    const isLateCommit = open === undefined && (head?.ballot.ms ?? Infinity) <= this.#cutMs;
    if (!isLateCommit || damagedBelow !== undefined) this.#refuseUnfinished(register);
  };

  get #cutMs(): number {
    return this.#moment?.cutMs ?? 0;
  }

  #refuseUnfinished(register: Register): void {
    const { address, damagedBelow } = register;
    if (address.namespace !== this.#namespace.id) return;
    if (damagedBelow !== undefined) this.#refused.set(address.token, 'all');
    for (const write of unfinishedWrites(register, this.#cutMs)) this.#refuse(write);
  }

  #refuse(write: UnfinishedWrite): void {
    const refusal = this.#refused.getOrInsert(tokenOf(write.key), new Map());
    if (refusal !== 'all') refusal.set(byteText(write.key), write);
  }
}

function unfinishedError(key: Uint8Array): KvError {
  return new KvError(
    'KV_UNAVAILABLE',
    `a write to ${quoteBytes(key)} could not be finished when the snapshot opened; open another once all ranges have a quorum`,
  );
}
