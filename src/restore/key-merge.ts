import { isSame } from '../core/serial/paxos-rules.js';
import { setOf } from '../core/siblings/set-codec.js';
import { covers, EMPTY_SET, reconcileSets, type SiblingSet } from '../core/siblings/sibling-set.js';
import { compareHeads } from '../core/version/reconcile.js';
import type { RecordHead, StoredRecord } from '../core/version/record.js';
import type { Version } from '../core/version/version.js';
import { headOfEvent, type KeyEvent } from './log-events.js';
import type { PartitionCut } from './partition-cut.js';

/** A node that owned the key when the backup was taken, and whose log is in the backup. */
interface KeyOwner {
  readonly source: number;
  readonly watermarkMs: number;
  /** False while the node is still receiving the range. */
  readonly isComplete: boolean;
}

interface KeyMergeParts {
  readonly owners: readonly KeyOwner[];
  /** The number of owners that together hold every write that a quorum acknowledged. */
  readonly needed: number;
  /** A hint up to this version may be older than a tombstone that was purged. */
  readonly staleHintMs: number;
  readonly cut: PartitionCut | undefined;
  /** Makes the copies of other nodes count too, and returns their watermarks. */
  readonly formerWatermarkOf: ((source: number) => number) | undefined;
}

interface Copy {
  readonly event: KeyEvent;
  readonly head: RecordHead;
}

/**
 * Reduces the events of one key to what the cluster would have served after a full repair. Memory
 * does not grow with the length of the key's history. Records on nodes that no longer own the key
 * are ignored, because those nodes miss its deletes. Across a plan they count, unless purged.
 */
export class KeyMerge {
  #parts: KeyMergeParts;
  /** The record that each owner holds at the end of its log. */
  readonly #held: (KeyEvent | undefined)[];
  /** The last event of each other node. */
  #former: Map<number, KeyEvent> | undefined;
  /** The newest record from a hint or proposal. */
  #pending: Copy | undefined;
  #hintedSet = EMPTY_SET;

  constructor(parts: KeyMergeParts) {
    this.#parts = parts;
    this.#held = parts.owners.map(() => undefined);
  }

  /** Adds an event. Each node's events must arrive in log order. */
  add(event: KeyEvent): void {
    const { owners, cut, staleHintMs } = this.#parts;
    if (event.kind === 'hinted' || event.kind === 'proposed') {
      const head = headOfEvent(event);
      const applies =
        event.kind === 'hinted' ? head.version.ms > staleHintMs : cut?.completes(event.version);
      if (applies === true) this.#pending = newerOf(this.#pending, { event, head });
      return;
    }
    if (event.kind === 'stored' && cut?.excludes(headOfEvent(event).version, event.source) === true)
      return;
    const owner = owners.findIndex(({ source }) => source === event.source);
    if (owner >= 0) this.#held[owner] = event.kind === 'removed' ? undefined : event;
    else if (this.#parts.formerWatermarkOf) (this.#former ??= new Map()).set(event.source, event);
  }

  /** Call it after the last event. It makes an owner of each other node that still holds the key. */
  end(): void {
    const { formerWatermarkOf } = this.#parts;
    if (this.#former === undefined || formerWatermarkOf === undefined) return;
    const owners = [...this.#parts.owners];
    const latestMs = Math.max(0, ...owners.map(({ watermarkMs }) => watermarkMs));
    let { needed } = this.#parts;
    for (const [source, event] of this.#former) {
      if (event.kind === 'removed') continue;
      // A node that has missed a purge may also have missed the delete, so it confirms nothing.
      const watermarkMs = formerWatermarkOf(source) < latestMs ? 0 : formerWatermarkOf(source);
      owners.push({ source, watermarkMs, isComplete: false });
      this.#held.push(event);
      if (event.kind === 'corrupt') needed += 1;
    }
    this.#parts = { ...this.#parts, owners, needed };
  }

  /** Adds the hint of a `siblings` key. */
  addHintedSet(record: StoredRecord): void {
    if (record.version.ms > this.#parts.staleHintMs)
      this.#hintedSet = reconcileSets(this.#hintedSet, setOf(record));
  }

  /** Whether a corrupt record may hold an acknowledged write that no intact record has. */
  isUnreadable(): boolean {
    const { owners, needed } = this.#parts;
    const held = this.#held;
    const hasDuplicate = ({ version }: KeyEvent): boolean =>
      held.some((one) => one?.kind === 'stored' && isSame(headOfEvent(one).version, version));
    if (held.every((one) => one?.kind !== 'corrupt' || hasDuplicate(one))) return false;
    return (
      owners.filter(({ isComplete }, at) => isComplete && held[at]?.kind !== 'corrupt').length <
      needed
    );
  }

  /** Returns the winning record, which may be a tombstone. */
  winner(): Copy | undefined {
    let winner = this.#pending;
    for (const [at, event] of this.#held.entries()) {
      if (event?.kind !== 'stored') continue;
      const head = headOfEvent(event);
      const isPurged = this.#anyConfirmed(
        head.version,
        (owner) => this.#held[owner] === undefined && this.#hasPurgedFurther(owner, at),
      );
      if (!isPurged) winner = newerOf(winner, { event, head });
    }
    return winner;
  }

  /** Returns the union of the sibling sets. */
  async union(load: (event: KeyEvent) => Promise<StoredRecord>): Promise<SiblingSet> {
    const sets = await Promise.all(
      this.#held.map(async (event) =>
        event?.kind === 'stored' ? setOf(await load(event)) : EMPTY_SET,
      ),
    );
    const { clock, values, receipts } = sets.reduce(reconcileSets, this.#hintedSet);
    const isPurged = (dot: Version): boolean =>
      !this.#anyConfirmed(dot, (owner) => covers(sets[owner]!.clock, dot)) &&
      this.#anyConfirmed(dot, (owner) => this.#held[owner]?.kind !== 'corrupt');
    return { clock, receipts, values: values.filter(({ dot }) => !isPurged(dot)) };
  }

  /** A part that was sealed before another's last purge may lack the tombstone too. */
  #hasPurgedFurther(owner: number, than: number): boolean {
    const { owners } = this.#parts;
    return owners[owner]!.watermarkMs > owners[than]!.watermarkMs;
  }

  /**
   * Tests the owners whose watermark covers a version. As in repair, a write is dead if one of them
   * lacks it and none holds it: it was deleted, and the tombstone was purged.
   */
  #anyConfirmed({ ms }: Version, passes: (owner: number) => boolean): boolean {
    return this.#parts.owners.some(({ watermarkMs }, at) => ms <= watermarkMs && passes(at));
  }
}

function newerOf(a: Copy | undefined, b: Copy): Copy {
  return a !== undefined && compareHeads(a.head, b.head) >= 0 ? a : b;
}
