import { randomInt } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import type { Call, Key, Mode, Path } from './history.js';

/** A new key then takes its place, so the time to check a history grows linearly with its calls. */
const CALLS_PER_KEY = 64;
/** Keys in use at a time: for each row of the mix, and shared by the paths of each mode. */
const OWN_KEYS = 200;
const SHARED_KEYS = 4;
const SHARED_PERCENT = 10;
const WRITE_PERCENT = 30;
/** Of the writes. */
const DELETE_PERCENT = 10;
/** Of the calls on an account. The others transfer to it from a key in another partition. */
const ACCOUNT_GET_PERCENT = 30;

const MIX: readonly (readonly [Path, Mode, percent: number])[] = [
  ['library', 'lww', 40],
  ['library', 'serial', 10],
  ['library', 'siblings', 15],
  ['router', 'lww', 15],
  ['router', 'serial', 5],
  ['router', 'siblings', 5],
  ['redis', 'serial', 10],
];
const ROWS = MIX.flatMap((row) => Array.from({ length: row[2] }, () => row));

/** Chooses the calls, and keeps their history by key. */
export class Workload {
  #count = 0;
  readonly #inUse = new Map<string, Key>();
  /** Keys that get no more calls. */
  #retired: Key[] = [];
  /** Finished keys leave the heap. Marking a million calls would take both cores from the nodes. */
  readonly #packed: Buffer[] = [];

  /** Returns all keys. Call it when the load has ended. */
  keys(): Key[] {
    for (const bytes of this.#packed.splice(0)) this.#retired.push(deserialize(bytes) as Key);
    return [...this.#retired, ...this.#inUse.values()];
  }

  /** `transferPercent` of the library's and the router's serial calls are about transfers. */
  next(transferPercent: number): readonly [Key, Call] {
    const [path, mode] = ROWS[randomInt(ROWS.length)]!;
    const isShared = chance(SHARED_PERCENT);
    const index = randomInt(isShared ? SHARED_KEYS : OWN_KEYS);
    if (mode === 'serial' && path !== 'redis' && chance(transferPercent)) {
      const account = this.#keyAt(`account-${isShared ? 'shared' : path}-${index}`, mode);
      return [account, beginCall(account, path, chance(ACCOUNT_GET_PERCENT) ? 'get' : 'transfer')];
    }
    const key = this.#keyAt(`${mode}-${isShared ? 'shared' : path}-${index}`, mode);
    return [key, beginCall(key, path, kindFor(key, mode === 'serial' && index % 2 === 0))];
  }

  #keyAt(place: string, mode: Mode): Key {
    const used = this.#inUse.get(place);
    if (used !== undefined && used.calls.length < CALLS_PER_KEY) return used;
    if (used !== undefined) this.#retire(used);
    const key = { name: `${place}.${this.#count++}`, mode, calls: [] };
    this.#inUse.set(place, key);
    return key;
  }

  #retire(key: Key): void {
    const pending = [key];
    for (const one of this.#retired)
      if (one.calls.some(({ endMs }) => endMs === Infinity)) pending.push(one);
      else this.#packed.push(serialize(one));
    this.#retired = pending;
  }
}

/** Adds a pending call to the history of a key. */
export function beginCall(key: Key, path: Path, kind: Call['kind']): Call {
  const call: Call = {
    path,
    kind,
    value: kind === 'put' ? `${key.name}#${key.calls.length}` : undefined,
    basis: kind === 'get' ? undefined : key.lastRead?.call,
    startMs: performance.now(),
    endMs: Infinity,
    outcome: 'unknown',
    seen: [],
  };
  key.calls.push(call);
  return call;
}

function kindFor({ mode, lastRead }: Key, isCounter: boolean): Call['kind'] {
  if (!chance(WRITE_PERCENT)) return 'get';
  if (isCounter) return 'add';
  const canDelete = mode !== 'siblings' || lastRead !== undefined;
  return canDelete && chance(DELETE_PERCENT) ? 'delete' : 'put';
}

function chance(percent: number): boolean {
  return randomInt(100) < percent;
}
