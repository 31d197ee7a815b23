import { expected, KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { partitionText } from '../../core/quote-bytes.js';
import { unfinishedMsOf } from '../../core/serial/lock-table.js';
import { pause } from '../../env/pause.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { ContextParts } from '../services.js';
import type { Register } from './paxos/registers.js';
import type { RangeStateParts } from './handover/range-state.js';
import type { SerialCoordinator } from './serial-coordinator.js';
import { SERIAL_LIMITS } from './serial-limits.js';

interface BarrierParts
  extends
    ContextParts<'clock' | 'random'>,
    Pick<RangeStateParts, 'registers' | 'gate' | 'state' | 'acceptor'> {
  readonly coordinator: Pick<SerialCoordinator, 'settle' | 'endIntents'>;
}

/** The version time at which a backup or a snapshot cuts some serial namespaces. */
export interface Cut {
  readonly cutMs: number;
  readonly namespaces: readonly Pick<Namespace, 'id' | 'name'>[];
  /** Leaves out some of the unfinished registers. */
  readonly matters?: (register: Register) => boolean;
}

export interface BarrierState {
  /** Whether the replica has nothing unfinished from before the cut. */
  readonly isPassed: boolean;
  /** Counts the changes that left something unfinished. */
  readonly changes: number;
  /** What held the barrier up last, worded to follow the node's name. */
  readonly obstacle: string;
}

/** Traffic finishes most proposals and intents within `waitMs`, and a settle would compete with it. */
const TIMES = { pollMs: 10, waitMs: 200 };

/**
 * Finishes a replica's proposals and intents from before a backup's cut, and notices later ones.
 * Clients never wait for it. node/backup/CUT.md has the argument.
 */
export class CutBarrier {
  readonly #parts: BarrierParts;
  readonly #cut: Cut;
  readonly #watcher = (register: Register): void => {
    if (!this.isUnfinished(register)) return;
    this.#changes += 1;
    this.#latest = register;
  };
  #isFenced = false;
  #changes = 0;
  #latest: Register | undefined;
  #failure: { readonly register: Register | undefined; readonly error: KvError } | undefined;

  constructor(parts: BarrierParts, cut: Cut) {
    this.#parts = parts;
    this.#cut = cut;
    parts.registers.watchers.add(this.#watcher);
  }

  close(): void {
    this.#parts.registers.watchers.delete(this.#watcher);
  }

  state(): BarrierState {
    const [first] = this.#unfinished();
    const register = first ?? this.#latest;
    const name = this.#cut.namespaces.find(({ id }) => id === register?.address.namespace)?.name;
    const where = register && name ? ` in ${partitionText(name, register.address.partition)}` : '';
    const failure = this.#failure;
    const cause = failure && failure.register === register ? ` (${failure.error.code})` : '';
    return {
      isPassed: this.#isFenced && first === undefined,
      changes: this.#changes,
      obstacle: `could not finish the transactions${where}${cause}`,
    };
  }

  /** Works until the barrier is passed, or the signal aborts. */
  async pass(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#parts;
    // Jitter keeps the owners of a partition from competing to finish it.
    const nextMs = (): number => clock.monotonicMs() + TIMES.waitMs * (1 + random.nextFloat());
    for (let dueMs = nextMs(); !signal.aborted;) {
      if (!this.#isFenced) await this.#attempt(undefined, () => this.#fence());
      if (this.#isFenced && this.#unfinished().length === 0) return;
      await pause(clock, TIMES.pollMs, signal);
      if (clock.monotonicMs() < dueMs) continue;
      await eachAtOnce(this.#unfinished(), SERIAL_LIMITS.settlesAtOnce, async (register) => {
        if (!signal.aborted) await this.#attempt(register, () => this.#finish(register));
      });
      dueMs = nextMs();
    }
  }

  /** Whether a register has, or may have, an open proposal or an intent from before the cut. */
  isUnfinished(register: Register): boolean {
    const { address, open, lockTable, damagedBelow } = register;
    const { cutMs, namespaces, matters } = this.#cut;
    const oldestMs = Math.min(
      unfinishedMsOf(lockTable) ?? Infinity,
      unfinishedMsOf(open?.proposal.lockTable, open?.proposal.version) ?? Infinity,
    );
    if (oldestMs > cutMs && damagedBelow === undefined) return false;
    return namespaces.some(({ id }) => id === address.namespace) && matters?.(register) !== false;
  }

  #unfinished(): readonly Register[] {
    return [...this.#parts.registers.unfinished()].filter((register) =>
      this.isUnfinished(register),
    );
  }

  async #fence(): Promise<void> {
    const { acceptor, gate, state } = this.#parts;
    await acceptor.open();
    const ids = this.#cut.namespaces.map(({ id }) => id);
    gate.fenceNamespaces(ids, this.#cut.cutMs + 1);
    // Accepts that were admitted earlier are durable, and visible, once this write is.
    await state.write({ operations: [], priority: 'live' });
    this.#isFenced = true;
  }

  async #finish(register: Register): Promise<void> {
    const { coordinator } = this.#parts;
    const { namespace, partition } = register.address;
    if (this.isUnfinished(register) && register.lastLockTable !== undefined)
      await coordinator.endIntents(namespace, partition);
    if (this.isUnfinished(register)) await coordinator.settle(namespace, partition);
  }

  /** A failure is only noted, because the work is repeated until the backup gives up. */
  async #attempt(register: Register | undefined, work: () => Promise<void>): Promise<void> {
    const error = await work().catch(expected);
    if (error instanceof KvError) this.#failure = { register, error };
  }
}
