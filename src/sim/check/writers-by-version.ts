import { formatVersion } from '../../core/version/version.js';
import type { HistoryVersion } from '../workload/history.js';
import type { AttemptedWrite, KeyHistory } from './key-history.js';

export type WritersByVersion = ReadonlyMap<string, readonly AttemptedWrite[]>;

/**
 * Maps each formatted version to the writes known to have used it. The sources are client
 * timestamps, acknowledgements and reads. A version has several writers only if it was issued
 * twice.
 */
export function writersByVersion({ reads, writes }: KeyHistory): WritersByVersion {
  const puts = new Map(writes.map((write) => [write.operation.value, write]));
  const writers = new Map<string, AttemptedWrite[]>();
  const add = (version: HistoryVersion | undefined, write: AttemptedWrite | undefined): void => {
    if (version === undefined || write === undefined) return;
    const name = formatVersion(version);
    const known = writers.get(name);
    if (known === undefined) writers.set(name, [write]);
    else if (!known.includes(write)) known.push(write);
  };
  for (const write of writes) {
    add(write.operation.stamped, write);
    add(write.version, write);
  }
  for (const { result } of reads) {
    const name = result.version === undefined ? undefined : formatVersion(result.version);
    // A version reported by a writer takes precedence over a read.
    if (name !== undefined && result.value !== undefined && !writers.has(name))
      add(result.version, puts.get(result.value));
  }
  return writers;
}
