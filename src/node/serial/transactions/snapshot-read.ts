import type { SnapshotRequest } from '../../../core/operations.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import {
  snapshotBytes,
  valuesRefusal,
  type KeyState,
  type PartitionSnapshot,
} from '../../../core/snapshot.js';
import { formatVersion } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import { byteText } from '../../../stdx/byte-text.js';
import { stepDeadlineMs, type CallTask } from './attempt.js';
import type { CallCopies } from './call-copies.js';
import { readersOf, type Participant } from './participants.js';
import { eachPartition, type RunStep } from './resolver.js';
import type { ProposerParts } from '../paxos/round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { TransactionCoordinator } from './transaction-coordinator.js';

interface SnapshotReadParts extends Pick<ProposerParts, 'context'> {
  readonly step: RunStep;
  readonly transactions: TransactionCoordinator;
  readonly copies: CallCopies<PartitionSnapshot>;
  /** Reads keys of one partition. @throws KvError */
  readonly read: (keys: readonly Uint8Array[], keysOnly: boolean) => Promise<PartitionSnapshot>;
}

/**
 * Reads any keys at one instant, and reserves them on request. TRANSACTIONS.md has the argument.
 * @throws KvError
 */
export function readSnapshot(
  parts: SnapshotReadParts,
  task: CallTask,
  request: SnapshotRequest,
): Promise<PartitionSnapshot> {
  const { turn, keys, keysOnly } = request;
  if (turn === undefined) return new SnapshotRead(parts, task, request).run();
  const { age, holdMs } = turn;
  const name = [task.namespace, formatVersion(age), keysOnly, ...keys.map((key) => byteText(key))];
  return parts.copies.run(name.join(), task.deadlineMs, (earlier) => {
    if (earlier !== undefined && holdMs === 0) return Promise.resolve(earlier);
    // After a copy, the keys are reserved already. This may be the function's next run, so it reads again.
    const asked = earlier === undefined ? request : { ...request, turn: { age, holdMs: 0 } };
    return new SnapshotRead(parts, task, asked).run();
  });
}

class SnapshotRead {
  readonly #parts: SnapshotReadParts;
  readonly #task: CallTask;
  readonly #request: SnapshotRequest;
  readonly #participants: readonly Participant[];
  readonly #read = new Map<Participant, PartitionSnapshot>();
  #bytes = 0;

  constructor(parts: SnapshotReadParts, task: CallTask, request: SnapshotRequest) {
    this.#parts = parts;
    this.#task = task;
    this.#request = request;
    this.#participants = readersOf(request.keys);
  }

  /** @throws KvError */
  async run(): Promise<PartitionSnapshot> {
    const { read, transactions, context } = this.#parts;
    const { keysOnly, turn } = this.#request;
    const participants = this.#participants;
    const age = turn?.age ?? context.hlc.issue('order');
    const isReserving = turn !== undefined && turn.holdMs > 0;
    if (isReserving) await transactions.checkQuorums(this.#task, participants);
    await eachPartition(participants, async (participant) => {
      const reading = isReserving
        ? this.#reserve(participant, turn)
        : read(participant.reads, keysOnly);
      this.#note(participant, await reading);
    });
    if (participants.length > 1 && !(await this.isUnchanged())) {
      const onRead = this.#note.bind(this);
      const call = { participants, age, turn: turn?.age, keysOnly, write: undefined, onRead };
      await transactions.run({ ...call, ...this.#task });
    }
    return this.#joined();
  }

  /** Reads the versions again. If they are the same, all keys had them between the two passes. */
  async isUnchanged(): Promise<boolean> {
    let changes = 0;
    await eachPartition(this.#participants, async (participant) => {
      if (changes > 0) return;
      const { entries } = await this.#parts.read(participant.reads, true);
      const isEqual = ({ found, version }: KeyState, at: number): boolean =>
        found === entries[at]!.found && isSame(version, entries[at]!.version);
      if (this.#read.get(participant)?.entries.every(isEqual) !== true) changes += 1;
    });
    return changes === 0;
  }

  async #reserve(
    { partition, reads }: Participant,
    { age, holdMs }: NonNullable<SnapshotRequest['turn']>,
  ): Promise<PartitionSnapshot> {
    const { hlc, router, clock } = this.#parts.context;
    const { keysOnly } = this.#request;
    const none = { conditions: [], writes: [], ranks: [], call: undefined, fromMs: undefined };
    const result = await this.#parts.step(
      { ...this.#task, partition, deadlineMs: stepDeadlineMs(this.#task, clock.monotonicMs()) },
      {
        kind: 'intend',
        attempt: hlc.issue('order'),
        age,
        holdMs: Math.min(holdMs, SERIAL_LIMITS.turnMs),
        coordinator: router.ownId,
        decider: undefined,
        mayWound: this.#participants.length > 1,
        part: { reads, keysOnly, turn: age, passedMs: 0, ...none },
      },
    );
    assert(result.kind === 'held' && result.snapshot !== undefined, 'a reservation reads its keys');
    return result.snapshot;
  }

  /** Checks the size as the values arrive, so that a small request cannot gather far too much. */
  #note(participant: Participant, snapshot: PartitionSnapshot): void {
    const before = this.#read.get(participant);
    this.#bytes += snapshotBytes(snapshot) - (before === undefined ? 0 : snapshotBytes(before));
    const refusal = valuesRefusal(this.#bytes);
    if (refusal !== undefined) throw refusal;
    this.#read.set(participant, snapshot);
  }

  #joined(): PartitionSnapshot {
    const entries = Array.from<KeyState>({ length: this.#request.keys.length });
    let nowMs = Infinity;
    let purgedUntilMs = 0;
    let defaultTtlMs: number | undefined;
    for (const [{ ranks }, part] of this.#read) {
      for (const [at, rank] of ranks.entries()) entries[rank] = part.entries[at]!;
      nowMs = Math.min(nowMs, part.nowMs);
      purgedUntilMs = Math.max(purgedUntilMs, part.purgedUntilMs ?? 0);
      ({ defaultTtlMs } = part);
    }
    return { nowMs, defaultTtlMs, purgedUntilMs, entries };
  }
}
