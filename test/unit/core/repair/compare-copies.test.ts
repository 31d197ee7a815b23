import { describe, expect, it } from 'vitest';
import type { RecordDigest } from '../../../../src/core/messages.js';
import { compareCopies, type ReplicaList } from '../../../../src/core/repair/compare-copies.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';

interface Shape {
  readonly ms: number;
  readonly tombstone?: boolean;
  readonly checksum?: number;
}

function digest({ ms, tombstone = false, checksum = 1 }: Shape): RecordDigest {
  const version = { ms, logical: 0, writerHi: 0, writerLo: 1 };
  return { version, tombstone, checksum, expiresAtMs: undefined, sizeBytes: 1 };
}

function list(
  copies: Readonly<Record<string, Shape>>,
  watermarkMs = 0,
  unreadable: readonly string[] = [],
): ReplicaList {
  const keys = Object.keys(copies).sort();
  return {
    copies: keys.map((key) => ({ dataKey: utf8Encode(key), digest: digest(copies[key]!) })),
    unreadable: new Set(unreadable.map((key) => utf8Encode(key).toHex())),
    watermarkMs,
  };
}

/** `k: send 9 from 0 to 1,2` or `k: drop from 1`. */
function tasks(...lists: readonly ReplicaList[]): readonly string[] {
  const purgedUpToMs = Math.max(...lists.map(({ watermarkMs }) => watermarkMs));
  return compareCopies(lists, { deletedMs: purgedUpToMs, expiredMs: 0 }).map((task) =>
    task.kind === 'send'
      ? `${utf8Decode(task.dataKey)}: send ${task.digest.version.ms} from ${task.holder} to ${task.to.join()}`
      : `${utf8Decode(task.dataKey)}: drop from ${task.from.map(({ replica }) => replica).join()}`,
  );
}

describe('records above every watermark', () => {
  it('need no repair if they are equal', () => {
    expect(tasks(list({ a: { ms: 1 } }), list({ a: { ms: 1 } }))).toEqual([]);
    expect(tasks(list({}), list({}))).toEqual([]);
  });

  it('are sent, per key, to replicas with an older version or none', () => {
    expect(
      tasks(
        list({ a: { ms: 1 }, c: { ms: 5 } }),
        list({ a: { ms: 2 }, b: { ms: 3 } }),
        list({ a: { ms: 1 }, c: { ms: 5, tombstone: true } }),
      ),
    ).toEqual(['a: send 2 from 1 to 0,2', 'b: send 3 from 1 to 0,2', 'c: send 5 from 2 to 0,1']);
  });

  it('with equal versions are ordered by content, regardless of replica order', () => {
    const [one, other] = [list({ a: { ms: 1, checksum: 7 } }), list({ a: { ms: 1, checksum: 9 } })];
    expect(tasks(one, other)).toEqual(['a: send 1 from 1 to 0']);
    expect(tasks(other, one)).toEqual(['a: send 1 from 0 to 1']);
  });
});

describe('with a purge watermark, repair', () => {
  it('drops records at or below it that a complete replica lacks, because they were deleted', () => {
    expect(tasks(list({}, 10), list({ a: { ms: 9 } }))).toEqual(['a: drop from 1']);
    expect(tasks(list({}, 10), list({ a: { ms: 10 } }), list({ a: { ms: 3 } }))).toEqual([
      'a: drop from 1,2',
    ]);
  });

  it('sends records above it', () => {
    expect(tasks(list({}, 10), list({ a: { ms: 11 } }))).toEqual(['a: send 11 from 1 to 0']);
  });

  it('restores records below it that a complete replica still holds', () => {
    expect(tasks(list({ a: { ms: 9 } }, 10), list({}, 10))).toEqual(['a: send 9 from 0 to 1']);
    expect(tasks(list({ a: { ms: 9 } }, 10), list({}))).toEqual(['a: send 9 from 0 to 1']);
  });

  it('ignores tombstones below it and still drops the records they cover', () => {
    const tombstone = { a: { ms: 9, tombstone: true } };
    expect(tasks(list({}, 10), list(tombstone))).toEqual([]);
    expect(tasks(list({}, 10), list(tombstone), list({ a: { ms: 8 } }))).toEqual([
      'a: drop from 2',
    ]);
  });

  it('sends tombstones above it', () => {
    expect(tasks(list({}, 10), list({ a: { ms: 12, tombstone: true } }))).toEqual([
      'a: send 12 from 1 to 0',
    ]);
  });
});

describe('an unreadable record', () => {
  it('is never overwritten, because it may be the newest version', () => {
    const hidden = list({}, 0, ['a']);
    expect(tasks(list({ a: { ms: 5 } }), hidden, list({}))).toEqual(['a: send 5 from 0 to 2']);
    expect(tasks(list({ a: { ms: 5 } }), hidden, list({ a: { ms: 5 } }))).toEqual([]);
  });

  it('is not evidence that the key was deleted', () => {
    expect(tasks(list({ a: { ms: 5 } }), list({}, 10, ['a']))).toEqual([]);
  });
});
