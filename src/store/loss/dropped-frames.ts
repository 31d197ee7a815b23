import { SlotMap, type SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT, slotOf } from '../../core/ring/token.js';
import { decodeStateKey } from '../../core/serial/state-format.js';
import { DATA_KEY_HEADER, decodeDataKey } from '../../core/version/data-key.js';
import type { Clock } from '../../env/clock.js';
import type { Disk } from '../../env/storage.js';
import { equalBytes, utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { frameEntries, type Frame } from '../log/frame.js';
import { isDataKey } from '../log/record-keys.js';
import { CEILING_KEY, EXPIRED_KEY, seal, unseal } from '../system-keys.js';

export interface DroppedFramesEnv {
  readonly disk: Pick<Disk, 'readFile' | 'replaceFile'>;
  readonly clock: Pick<Clock, 'wallMs'>;
}

type Slots = readonly (readonly [namespace: number, slot: number])[] | 'all';

interface Note {
  /** When the first frame was dropped, in Unix ms. */
  readonly atMs: number;
  readonly slots: Slots;
  /** Whether the store has yet to use up the batch number of the latest dropped frame. */
  readonly owesBatch: boolean;
  /** Set if the data directory is a copy, which lacks whatever its original wrote later. */
  readonly isCopy?: boolean;
  /** In a copy, the slots that dropped frames account for, if there were any. */
  readonly frameSlots?: Slots | undefined;
}

/** Stored outside the log, because it must be durable before the log is truncated. */
const FILE = 'dropped';
const SEAL = utf8Encode(FILE);

/**
 * The slots that may lack an acknowledged write, because startup dropped the last frame of the log.
 *
 * A node cannot tell a frame that a crash tore, and that it never acknowledged, from one that was
 * damaged after its sync. Only the other owners know, so it must compare these slots with them.
 */
export class DroppedFrames {
  readonly #env: DroppedFramesEnv;
  #note: Note | undefined;
  /** By namespace; 1 marks a slot that is still to be compared. */
  readonly #slots = new Map<number, SlotMap>();

  private constructor(env: DroppedFramesEnv, note: Note | undefined) {
    this.#env = env;
    this.#adopt(note);
  }

  #adopt(note: Note | undefined): void {
    this.#note = note;
    this.#slots.clear();
    if (note === undefined || note.slots === 'all') return;
    for (const [namespace, slot] of note.slots)
      this.#slotsOf(namespace).set({ from: slot, to: slot + 1 }, 1);
  }

  static async read(env: DroppedFramesEnv): Promise<DroppedFrames> {
    return new DroppedFrames(env, await readNote(env));
  }

  /** When a frame was dropped, in Unix ms. Undefined if none was, or after `forget`. */
  get atMs(): number | undefined {
    return this.#note?.atMs;
  }

  get isCopy(): boolean {
    return this.#note?.isCopy === true;
  }

  /** Durably notes that the directory is a copy, so that all slots are compared. @throws KvError */
  async noteCopy(): Promise<void> {
    await this.#replace({ slots: 'all', isCopy: true, frameSlots: frameSlotsOf(this.#note) });
  }

  /** Durably notes that all slots come from a backup. Trusting a copy does not undo it. @throws KvError */
  async noteRestore(): Promise<void> {
    await this.#replace({ slots: 'all' });
  }

  /** Undoes `noteCopy`. The slots of dropped frames are still compared. @throws KvError */
  async trustCopy(): Promise<void> {
    const slots = frameSlotsOf(this.#note);
    await (slots === undefined ? this.forget() : this.#replace({ slots }));
  }

  async #replace(fields: Omit<Note, 'atMs' | 'owesBatch'>): Promise<void> {
    const note = { atMs: this.#env.clock.wallMs(), owesBatch: false, ...fields };
    this.#adopt(note);
    await writeNote(this.#env, note);
  }

  /** Whether any of these slots is still to be compared. */
  touches(namespace: number, runs: readonly SlotRun[]): boolean {
    if (this.#note === undefined) return false;
    const slots = this.#slotsOf(namespace);
    return runs.some((run) => slots.within(run).some(({ value }) => value !== 0));
  }

  /** Records a repair among all owners. A restart before `forget` repeats the comparison. */
  markCompared(namespace: number, runs: readonly SlotRun[]): void {
    if (this.#note !== undefined) for (const run of runs) this.#slotsOf(namespace).set(run, 0);
  }

  /**
   * Writes one batch in place of the dropped one. A peer that has seen its number would otherwise
   * take this disk for an old image.
   * @throws KvError KV_STORE_FAILED
   */
  async replaceBatch(writeBatch: () => Promise<void>): Promise<void> {
    if (this.#note?.owesBatch !== true) return;
    await writeBatch();
    await writeNote(this.#env, { ...this.#note, owesBatch: false });
  }

  /** Deletes the note, once every slot has been compared with the other owners. @throws KvError KV_STORE_FAILED */
  async forget(): Promise<void> {
    if (this.#note !== undefined) await this.#env.disk.replaceFile(FILE, new Uint8Array(0));
    this.#note = undefined;
  }

  #slotsOf(namespace: number): SlotMap {
    return this.#slots.getOrInsertComputed(
      namespace,
      () => new SlotMap([{ from: 0, to: SLOT_COUNT, value: Number(this.#note?.slots === 'all') }]),
    );
  }
}

/**
 * Durably notes the slots of a frame that is about to be dropped, or all slots if its keys are
 * unreadable.
 * @throws KvError KV_STORE_FAILED
 */
export async function noteDroppedFrame(
  env: DroppedFramesEnv,
  frame: Frame | 'unreadable',
): Promise<void> {
  const note = await readNote(env);
  const earlier = frameSlotsOf(note) ?? [];
  const added = frame === 'unreadable' ? 'all' : slotsIn(frame);
  const slots: Slots = earlier === 'all' || added === 'all' ? 'all' : [...earlier, ...added];
  const fields = note?.isCopy === true ? { ...note, frameSlots: slots } : { slots };
  await writeNote(env, { atMs: note?.atMs ?? env.clock.wallMs(), ...fields, owesBatch: true });
}

function frameSlotsOf(note: Note | undefined): Slots | undefined {
  return note?.isCopy === true ? note.frameSlots : note?.slots;
}

function slotsIn(frame: Frame): Slots {
  const slots: [number, number][] = [];
  for (const { operation } of frameEntries(frame)) {
    if (operation.kind === 'drop') continue;
    const { key } = operation;
    // Every slot relies on the clock ceiling for Paxos promises, and on the watermark for expiries.
    if (equalBytes(key, CEILING_KEY) || equalBytes(key, EXPIRED_KEY)) return 'all';
    const isRecord = isDataKey(key) && key.length >= DATA_KEY_HEADER;
    const address = isRecord ? decodeDataKey(key) : decodeStateKey(key);
    if (address !== undefined) slots.push([address.namespace, slotOf(address.token)]);
  }
  return slots;
}

async function readNote({ disk, clock }: DroppedFramesEnv): Promise<Note | undefined> {
  const file = await disk.readFile(FILE);
  if (file === undefined || file.length === 0) return undefined;
  const body = unseal(SEAL, file);
  if (body === undefined) return { atMs: clock.wallMs(), slots: 'all', owesBatch: false };
  // The checksum shows that `writeNote` wrote it.
  return JSON.parse(utf8Decode(body)) as Note;
}

async function writeNote({ disk }: DroppedFramesEnv, note: Note): Promise<void> {
  await disk.replaceFile(FILE, seal(SEAL, utf8Encode(JSON.stringify(note))));
}
