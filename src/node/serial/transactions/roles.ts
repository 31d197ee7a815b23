import { transactionBytes } from '../../../core/transaction.js';
import type { Clock } from '../../../env/clock.js';
import { compareBytes } from '../../../stdx/bytes.js';
import type { Write } from '../paxos/commands.js';
import { nameOf } from '../paxos/registers.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { rangesIn } from './locks.js';
import type { Participant } from './participants.js';

/** Who does what in one attempt. Every other participant stores an intent. */
export interface Roles {
  readonly decider: Participant;
  /** The decider runs their parts on loans. */
  readonly borrowed: readonly Participant[];
  /** These would get another role if they were known to be busy, so they may decline their intents. */
  readonly quiet: ReadonlySet<Participant>;
}

interface Call {
  readonly namespace: number;
  readonly participants: readonly Participant[];
  readonly turn?: Write['turn'];
  readonly write?: Pick<Write, 'isOptimistic'> | undefined;
}

const NOBODY: ReadonlySet<Participant> = new Set();

/** Chooses roles by how often each partition has lately taken part in this node's transactions. */
export class RoleChooser {
  readonly #clock: Clock;
  /** This period and the one before. */
  #uses = [new Map<string, number>(), new Map<string, number>()] as const;
  #sinceMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts one use of each participant. */
  count({ namespace, participants }: Call): void {
    const nowMs = this.#clock.monotonicMs();
    const { periodMs, partitions } = SERIAL_LIMITS.uses;
    if (nowMs - this.#sinceMs >= periodMs || this.#uses[0].size >= partitions)
      [this.#uses, this.#sinceMs] = [[new Map(), this.#uses[0]], nowMs];
    const [recent] = this.#uses;
    for (const participant of participants) {
      const name = nameOf({ namespace, partition: participant.partition });
      const uses = (recent.get(name) ?? 0) + 1;
      if (uses > 1 || recent.size < partitions) recent.set(name, uses);
    }
  }

  /**
   * In a large cluster, one node sees too few calls to tell that a partition is busy. Its line can. If it is
   * being borrowed, the other coordinators have found a busier one, and this one follows them.
   */
  noteBusy(namespace: number, partition: Uint8Array, borrower: Uint8Array | undefined): void {
    const { busy } = SERIAL_LIMITS.uses;
    const [recent] = this.#uses;
    const raise = (name: string, uses: number): unknown =>
      recent.set(name, Math.max(recent.get(name) ?? 0, uses));
    raise(nameOf({ namespace, partition }), busy);
    if (borrower !== undefined) raise(nameOf({ namespace, partition: borrower }), 4 * busy);
  }

  /** Returns the busiest participant and those that are not busy, or else only the first. */
  rankingOf(call: Call): { readonly busiest: Participant; readonly quiet: readonly Participant[] } {
    const { participants } = call;
    const busy = this.#busyOf(call);
    const busiest = busiestOf(busy);
    if (busiest === undefined) return { busiest: participants[0]!, quiet: [] };
    return { busiest, quiet: participants.filter((one) => !busy.has(one)) };
  }

  /**
   * The decider locks nothing, so it is the busiest participant, and one that writes if it can be. If only
   * one writes, it decides, because the others then have no writes to resolve. A busy decider borrows the
   * other busy participants, as many as fit.
   */
  rolesOf(call: Call, mayBorrow: boolean): Roles {
    const { participants } = call;
    const busy = this.#busyOf(call);
    const writers = participants.filter(({ writes }) => writes.length > 0);
    const decider =
      writers.length === 1
        ? writers[0]!
        : (busiestOf(busy, ({ writes }) => writes.length > 0) ??
          busiestOf(busy) ??
          participants[0]!);
    // Such commits rarely share a batch, and a loan for one call costs more than an intent.
    const isOptimistic = call.write?.isOptimistic === true;
    const isWide = isOptimistic && busy.size > SERIAL_LIMITS.optimisticBusy;
    if (!mayBorrow || writers.length === 0 || isWide)
      return { decider, borrowed: [], quiet: NOBODY };
    // A turn has reserved the keys that its call tests, and only the call's own step ends a reservation.
    const mayLend = (one: Participant): boolean =>
      call.turn === undefined || one.conditions.length === 0;
    // Of the functions that read and write a key, one in a batch can commit. The batch would only wait for that loan.
    const isExclusive = ({ conditions, writes }: Participant): boolean =>
      isOptimistic && conditions.length > 0 && writes.length > 0;
    const quiet = new Set(participants.filter((one) => !busy.has(one) && mayLend(one)));
    const borrowed: Participant[] = [];
    let { keys, bytes }: Record<'keys' | 'bytes', number> = SERIAL_LIMITS.borrowed;
    for (const one of busy.has(decider) ? busy.keys() : []) {
      const ownKeys = Math.max(1, one.ranks.length);
      const ownBytes = transactionBytes(one);
      if (
        one === decider ||
        !mayLend(one) ||
        isExclusive(one) ||
        ownKeys > keys ||
        ownBytes > bytes ||
        rangesIn(one).length > 0
      )
        continue;
      borrowed.push(one);
      keys -= ownKeys;
      bytes -= ownBytes;
    }
    return { decider, borrowed, quiet };
  }

  /** Returns a weight for each busy participant, which is usually its uses. */
  #busyOf({ namespace, participants }: Call): ReadonlyMap<Participant, number> {
    const [recent, earlier] = this.#uses;
    const busy = new Map<Participant, number>();
    for (const participant of participants) {
      const name = nameOf({ namespace, partition: participant.partition });
      const uses = (recent.get(name) ?? 0) + (earlier.get(name) ?? 0);
      if (uses >= SERIAL_LIMITS.uses.busy) busy.set(participant, uses);
    }
    // A node coordinates all calls whose first key it owns, but few others. So any key with more uses is far busier.
    const first = participants[0]!;
    const firstUses = busy.get(first) ?? Infinity;
    if (busy.values().some((uses) => uses > firstUses)) busy.set(first, 0);
    return busy;
  }
}

/** Deciders that borrow each other abort each other. So among those that are about equally busy, the name decides. */
function busiestOf(
  busy: ReadonlyMap<Participant, number>,
  counts: (one: Participant) => boolean = () => true,
): Participant | undefined {
  const candidates = [...busy].filter(([one]) => counts(one));
  const most = Math.max(0, ...candidates.map(([, uses]) => uses));
  return candidates
    .filter(([, uses]) => SERIAL_LIMITS.uses.alike * uses >= most)
    .map(([one]) => one)
    .sort((a, b) => compareBytes(a.partition, b.partition))[0];
}
