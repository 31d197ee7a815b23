import type { GetResult } from '../../client/get-result.js';
import type { ScanEntry } from '../../client/scan-entry.js';
import { formatVersion, type Version } from '../../core/version/version.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { isInGroup } from './spread-groups.js';
import { isRange, passes, type Test } from './transfer.js';

export interface Entry {
  readonly value: string;
  readonly version: Version;
}

/** A client, the scope of a transaction, or a snapshot. */
export interface Reader {
  get(key: string): Promise<GetResult>;
  scan(options: {
    prefix: string;
    limit?: number;
    reverse?: boolean;
  }): AsyncIterable<ScanEntry<Version | undefined>>;
}

/** What a caller has read, and takes for one moment. */
export class Reading {
  /** Undefined for a key that was asked for, and has no value. */
  readonly entries = new Map<string, Entry | undefined>();
  /** Each tells whether a scan would have shown a key. */
  readonly ranges: ((key: string) => boolean)[] = [];
  /** The keys that a second read has found different. */
  readonly changed: string[] = [];

  note(key: string, { value, version }: Partial<Pick<GetResult, 'value' | 'version'>>): void {
    if (isInGroup(key)) return;
    const entry = value && version && { value: utf8Decode(value), version };
    const isKnown = this.entries.has(key) || this.ranges.some((has) => has(key));
    if (isKnown && describeEntry(this.entries.get(key)) !== describeEntry(entry))
      this.changed.push(key);
    else this.entries.set(key, entry);
  }

  /** Returns the keys that it has found, with their values. @throws KvError */
  async scan(reader: Reader, options: Parameters<Reader['scan']>[0]): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    for await (const entry of reader.scan(options)) {
      this.note(entry.keyText(), entry);
      found.set(entry.keyText(), entry.text());
    }
    const last = found.size === options.limit ? [...found.keys()].at(-1) : undefined;
    const has = (key: string): boolean =>
      key.startsWith(options.prefix) &&
      (last === undefined || (options.reverse === true ? key >= last : key <= last));
    for (const key of this.entries.keys()) if (has(key) && !found.has(key)) this.note(key, {});
    this.ranges.push(has);
    return found;
  }

  /** Reads as little as a test needs, and returns whether it passes. @throws KvError */
  async test(reader: Reader, test: Test): Promise<boolean> {
    const { key } = test;
    const limit = test.kind === 'fewer' ? test.than : 1;
    if (isRange(test)) return passes(test, await this.scan(reader, { prefix: key, limit }));
    this.note(key, await reader.get(key));
    return this.passes(test);
  }

  /** Whether the test of one key passes on what was read. */
  passes(test: Test): boolean {
    const entry = this.entries.get(test.key);
    return passes(test, new Map(entry && [[test.key, entry.value]]));
  }
}

export function describeEntry(entry: Entry | undefined): string {
  return entry === undefined ? 'missing' : `${entry.value} at ${formatVersion(entry.version)}`;
}
