import { KvError } from '../../core/errors.js';
import type { CopyTask, SendTask } from '../../core/repair/compare-copies.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { DroppedCopy, SentCopy } from '../../core/repair/repair-messages.js';
import { sentBytes } from '../../core/repair/repair-size.js';
import { RECORD_OVERHEAD } from '../../core/version/record-codec.js';
import { forwardCopies } from './forward-copies.js';
import type { FullPartners } from './full-partners.js';
import { setIn, withoutPurgedSiblings } from './purged-siblings.js';
import type { RangeRepairResult } from './range-result.js';
import type { RecordFetch } from './record-fetch.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

export interface CopyTasksParts {
  readonly partners: readonly RepairPartner[];
  readonly records: RecordFetch;
  readonly full: FullPartners;
  /** The records are sibling sets. */
  readonly merges?: boolean | undefined;
  /** The slots are moving, so a partner with a full disk fails the repair at once. */
  readonly isMoving?: boolean | undefined;
  readonly fetchBytes?: (() => number) | undefined;
  readonly add: (done: Partial<RangeRepairResult>) => void;
}

/** A task with its record. */
type Fetched = SendTask & SentCopy;

/** Carries out the result of a comparison: drops dead records, and sends the newer ones. */
export class CopyTasks {
  readonly #parts: CopyTasksParts;

  constructor(parts: CopyTasksParts) {
    this.#parts = parts;
  }

  /** @throws KvError */
  async carryOut(tasks: readonly CopyTask[]): Promise<void> {
    const { partners, full, merges = false } = this.#parts;
    await Promise.all(partners.map((partner, at) => this.#drop(partner, dropsOf(tasks, at))));
    const sends = tasks.filter((task) => task.kind === 'send');
    // Only the record of a set tells how old its values are.
    const wanted = sends.filter((task) => merges || task.to.some((to) => full.takes(to, task)));
    for (const [holder, partner] of partners.entries()) {
      let left = wanted.filter((task) => task.holder === holder);
      while (left.length > 0) left = left.slice(await this.#send(partner, left));
    }
    for (const task of sends) if (full.misses(task)) full.hold(task.dataKey, task.digest.version);
  }

  async #drop(partner: RepairPartner, drops: readonly DroppedCopy[]): Promise<void> {
    if (drops.length === 0) return;
    await callPartner(partner, { kind: 'apply', copies: [], drops }, 'applied');
    this.#parts.add({ dropped: drops.length });
  }

  /** Transfers one batch of records to the partners that lack them, and returns how many tasks that handled. */
  async #send(holder: RepairPartner, tasks: readonly SendTask[]): Promise<number> {
    const { partners, records, full, merges = false, fetchBytes, add } = this.#parts;
    const some = firstBatchOf(tasks, fetchBytes?.());
    const found = await records.next(
      holder,
      some.map(({ dataKey }) => dataKey),
    );
    const fetched: Fetched[] = [];
    for (const [at, record] of found.entries()) {
      if (record === undefined) continue;
      const task = { record, ...some[at]! };
      fetched.push(merges ? await this.#withoutDead(task) : task);
    }
    const copiesAt = partners.map((_, replica) =>
      fetched
        .filter((task) => task.to.includes(replica) && full.takes(replica, task))
        .map(({ dataKey, record }) => ({ dataKey, record })),
    );
    const forwarded = forwardCopies(partners, copiesAt);
    await Promise.all(
      copiesAt.map(async (copies, replica) => {
        if (forwarded.has(replica) && (await forwarded.get(replica)) === true)
          add({ sent: copies.length, sentBytes: sentBytes(copies) });
        else await this.#deliver(replica, copies);
      }),
    );
    for (const { dataKey, record } of merges ? fetched.filter((task) => full.misses(task)) : [])
      for (const { dot } of setIn(dataKey, record).values) full.hold(dataKey, dot);
    return found.length;
  }

  /** A set that has lost dead values goes to all partners, because its holders have them too. */
  async #withoutDead(task: Fetched): Promise<Fetched> {
    const { partners, records } = this.#parts;
    const record = await withoutPurgedSiblings(task, task.record, async (replica) => {
      const [held] = await records.next(partners[replica]!, [task.dataKey]);
      return held;
    });
    return record === undefined ? task : { ...task, record, to: [...partners.keys()] };
  }

  async #deliver(replica: number, copies: readonly SentCopy[]): Promise<void> {
    const { partners, full, isMoving = false, add } = this.#parts;
    if (copies.length === 0) return;
    try {
      await callPartner(partners[replica]!, { kind: 'apply', copies, drops: [] }, 'applied');
      add({ sent: copies.length, sentBytes: sentBytes(copies) });
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_DISK_FULL' || isMoving) throw error;
      await this.#deliver(replica, full.refused(replica, copies, error));
    }
  }
}

/** Returns the leading records that fit in one reply, so that the holder reads none in vain. */
function firstBatchOf(tasks: readonly SendTask[], max = Infinity): readonly SendTask[] {
  const some = tasks.slice(0, REPAIR_LIMITS.fetchKeys);
  let bytes = 0;
  const end = some.findIndex(({ digest }) => {
    bytes += digest.sizeBytes + RECORD_OVERHEAD.expiring;
    return bytes > Math.min(max, REPAIR_LIMITS.batchBytes);
  });
  return end < 0 ? some : some.slice(0, Math.max(1, end));
}

function dropsOf(tasks: readonly CopyTask[], replica: number): readonly DroppedCopy[] {
  return tasks.flatMap((task) =>
    task.kind === 'drop'
      ? task.from.flatMap((one) =>
          one.replica === replica ? [{ dataKey: task.dataKey, digest: one.digest }] : [],
        )
      : [],
  );
}
