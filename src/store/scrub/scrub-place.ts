import { DATA_KEYS } from '../../core/version/data-key.js';
import type { BatchOperation } from '../../env/storage.js';
import { concatBytes, readU48be, writeU48be } from '../../stdx/bytes.js';
import { keyAfter, takeEntries, type BackgroundStore } from '../background-store.js';
import { SCRUB_KEY, SCRUB_LOG_KEY, seal, unseal } from '../system-keys.js';
import type { LogPlace } from './log-pass.js';

/** The scrub's position in its pass over the index. */
export interface ScrubPlace {
  /** The next key to read, or undefined after the last. */
  readonly next: Uint8Array | undefined;
  readonly beganAtMs: number;
  readonly records: number;
  /** The end time and record count of the last full pass. Both are 0 until one finishes. */
  readonly endedAtMs: number;
  readonly endedRecords: number;
}

type Store = Pick<BackgroundStore, 'scan'>;

const U48 = 6;
/** Each of the two stored values starts with four numbers. */
const HEADER = 4 * U48;
const NO_KEY = new Uint8Array(0);
const LOG_DONE: LogPlace = { next: 1, last: 0, totalBytes: 0 };

/** Returns the starting position of a pass, keeping the results of the previous one. */
export function placeAtStart(
  beganAtMs: number,
  last: Pick<ScrubPlace, 'endedAtMs' | 'endedRecords'> = { endedAtMs: 0, endedRecords: 0 },
): ScrubPlace {
  const { endedAtMs, endedRecords } = last;
  return { next: DATA_KEYS.gte, beganAtMs, records: 0, endedAtMs, endedRecords };
}

/** Returns the operations that store both positions. */
export function placeOperations(place: ScrubPlace, log: LogPlace): readonly BatchOperation[] {
  const { beganAtMs, records, endedAtMs, endedRecords, next } = place;
  return [
    put(SCRUB_KEY, [beganAtMs, records, endedAtMs, endedRecords], next),
    put(SCRUB_LOG_KEY, [beganAtMs, log.next, log.last, log.totalBytes]),
  ];
}

/**
 * Reads the positions saved by an earlier run. Returns undefined if they are missing or damaged. A
 * pass that was saved without one for the log reads the log whole.
 */
export async function readPlaces(
  store: Store,
): Promise<{ readonly place: ScrubPlace; readonly log: LogPlace | undefined } | undefined> {
  const body = await read(store, SCRUB_KEY);
  if (body === undefined) return undefined;
  const [beganAtMs = 0, records = 0, endedAtMs = 0, endedRecords = 0] = numbersOf(body);
  const key = body.length === HEADER ? undefined : body.slice(HEADER);
  const place = { next: key, beganAtMs, records, endedAtMs, endedRecords };
  const logBody = await read(store, SCRUB_LOG_KEY);
  const [passMs, next = 0, last = 0, totalBytes = 0] = logBody ? numbersOf(logBody) : [];
  if (passMs === beganAtMs) return { place, log: { next, last, totalBytes } };
  return { place, log: key === undefined ? LOG_DONE : undefined };
}

function put(
  key: Uint8Array,
  numbers: readonly number[],
  rest: Uint8Array = NO_KEY,
): BatchOperation {
  const header = new Uint8Array(HEADER);
  for (const [i, number] of numbers.entries()) writeU48be(header, U48 * i, number);
  return { type: 'put', key, value: seal(key, concatBytes(header, rest)) };
}

async function read(store: Store, key: Uint8Array): Promise<Uint8Array | undefined> {
  const [entry] = await takeEntries(store, { gte: key, lt: keyAfter(key), limit: 1 });
  const body = entry && unseal(key, entry.value);
  return body !== undefined && body.length >= HEADER ? body : undefined;
}

function numbersOf(body: Uint8Array): readonly number[] {
  return Array.from({ length: HEADER / U48 }, (_, i) => readU48be(body, U48 * i));
}
