import type { LogFolder } from '../../env/storage.js';
import { unreadable } from '../read-many.js';
import type { Place } from './index-entry.js';
import { segmentName } from './segment.js';

/** Maximum concurrent log reads per call. Reads share the process's thread pool with syncs. */
const READS_AT_ONCE = 16;

/** Values that follow each other in a segment, and so take one read. */
interface Stretch {
  readonly segment: number;
  readonly position: number;
  /** Indexes of its places. */
  readonly members: number[];
  length: number;
}

/**
 * Reads values in file order into one buffer, and returns a view of it for each place. A value is
 * undefined if it or a neighbour could not be read. Values in the page cache need no thread.
 */
export async function readPlaces(
  files: Pick<LogFolder, 'readInto'>,
  places: readonly Place[],
): Promise<(Uint8Array | undefined)[]> {
  const buffer = new ArrayBuffer(places.reduce((sum, { length }) => sum + length, 0));
  const values = places.map((): Uint8Array | undefined => undefined);
  let waiting: Promise<void>[] = [];
  let usedBytes = 0;
  for (const { segment, position, members, length } of stretchesOf(places)) {
    const content = new Uint8Array(buffer, usedBytes, length);
    usedBytes += length;
    const divide = (foundBytes: number | 'unreadable'): void => {
      if (foundBytes !== length) return;
      for (const at of members) {
        const start = places[at]!.position - position;
        const end = start + places[at]!.length;
        values[at] = members.length === 1 ? content : content.subarray(start, end);
      }
    };
    const found = files.readInto(segmentName(segment), position, content);
    if (!(found instanceof Promise)) divide(found);
    else if (waiting.push(found.catch(unreadable).then(divide)) === READS_AT_ONCE) {
      await Promise.all(waiting);
      waiting = [];
    }
  }
  await Promise.all(waiting);
  return values;
}

function stretchesOf(places: readonly Place[]): readonly Stretch[] {
  const order = [...places.keys()].sort(
    (a, b) => places[a]!.segment - places[b]!.segment || places[a]!.position - places[b]!.position,
  );
  const stretches: Stretch[] = [];
  for (const at of order) {
    const { segment, position, length } = places[at]!;
    const last = stretches.at(-1);
    if (last?.segment === segment && last.position + last.length === position) {
      last.members.push(at);
      last.length += length;
    } else stretches.push({ segment, position, members: [at], length });
  }
  return stretches;
}
