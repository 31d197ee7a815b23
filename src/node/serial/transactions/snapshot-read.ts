import type { SnapshotRequest } from '../../../core/operations.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import {
  snapshotBytes,
  valuesRefusal,
  type KeyState,
  type PartitionSnapshot,
} from '../../../core/snapshot.js';
import { formatVersion } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import type { CallTask } from './attempt.js';
import type { CallCopies } from './call-copies.js';
import { readersOf, type Participant } from './participants.js';
import { eachPartition, type Resolver, type RunStep } from './resolver.js';
import { hasFeature } from '../../routing/operation-context.js';
import type { ProposerParts } from '../paxos/round.js';
import type { PartitionCalls } from '../snapshots/key-read.js';
import type { TransactionCoordinator } from './transaction-coordinator.js';
import { takeTurn } from './turns.js';

interface SnapshotReadParts extends Pick<ProposerParts, 'context'>, Pick<PartitionCalls, 'read'> {
  readonly step: RunStep;
  readonly resolver: Resolver;
  readonly transactions: TransactionCoordinator;
  readonly copies: CallCopies<PartitionSnapshot>;
  /** Reads all the keys from their replicas, which needs the feature `snapshots`. @throws KvError */
  readonly readUnlocked: () => Promise<PartitionSnapshot>;
}

/** Until the upgrade is finished: the reads after which busy keys are reserved, and for how long at first. */
const UNFINISHED = { reads: 2, holdMs: 10 };

/**
 * Reads any keys at one moment, and reserves them on request. SNAPSHOTS.md has the argument.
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
  #participants: readonly Participant[] = [];
  readonly #read = new Map<Participant, PartitionSnapshot>();
  /** A partition that was read after all others. Its instant is that of the snapshot, so it needs no second pass. */
  #last: Participant | undefined;
  #bytes = 0;

  constructor(parts: SnapshotReadParts, task: CallTask, request: SnapshotRequest) {
    this.#parts = parts;
    this.#task = task;
    this.#request = request;
  }

  /** @throws KvError */
  async run(): Promise<PartitionSnapshot> {
    const { context, readUnlocked } = this.#parts;
    const { turn } = this.#request;
    const isFinished = hasFeature(context, 'snapshots');
    if (isFinished && (turn?.holdMs ?? 0) === 0) return await readUnlocked();
    if (await this.#readTwice(turn)) return this.#joined();
    // The turn has lost a reservation. It still holds the others, so its keys are probably at rest now.
    if (isFinished)
      return (await this.#readTwice(undefined)) ? this.#joined() : await readUnlocked();
    // Older replicas keep no replaced records, so only a reservation lets two passes agree on busy keys.
    const age = turn?.age ?? context.hlc.issue('order');
    for (let reads = 1; ; reads++) {
      const holdMs =
        reads < UNFINISHED.reads ? 0 : UNFINISHED.holdMs * 2 ** (reads - UNFINISHED.reads);
      const own = {
        age,
        holdMs: holdMs && Math.max(holdMs + this.#participants.length, turn?.holdMs ?? 0),
      };
      if (await this.#readTwice(own)) return this.#joined();
    }
  }

  /** Reads each partition from its proposer, and returns whether all keys had those states at one instant. */
  async #readTwice(turn: SnapshotRequest['turn']): Promise<boolean> {
    const { read } = this.#parts;
    const { keysOnly } = this.#request;
    const participants = (this.#participants = readersOf(this.#request.keys));
    this.#read.clear();
    this.#bytes = 0;
    const onRead = this.#note.bind(this);
    this.#last = undefined;
    if (turn !== undefined && turn.holdMs > 0)
      this.#last = await takeTurn(this.#parts, this.#task, {
        turn,
        participants,
        keysOnly,
        onRead,
      });
    else
      await eachPartition(participants, async (participant) => {
        onRead(participant, await read(participant.reads, keysOnly));
      });
    return participants.length === 1 || (await this.isUnchanged());
  }

  /** Reads the versions again. If they are the same, all keys had them between the two passes. */
  async isUnchanged(): Promise<boolean> {
    let changes = 0;
    await eachPartition(this.#participants, async (participant) => {
      if (changes > 0 || participant === this.#last) return;
      const { entries } = await this.#parts.read(participant.reads, true);
      const isEqual = ({ found, version }: KeyState, at: number): boolean =>
        found === entries[at]!.found && isSame(version, entries[at]!.version);
      if (this.#read.get(participant)?.entries.every(isEqual) !== true) changes += 1;
    });
    return changes === 0;
  }

  /** Checks the size as the values arrive, so that a small request cannot gather far too much. */
  #note(participant: Participant, snapshot: PartitionSnapshot): void {
    this.#bytes += snapshotBytes(snapshot);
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
