import { describe, expect, it } from 'vitest';
import { DEFAULT_NAMESPACE } from '../../../../src/core/metadata/namespaces.js';
import { asBackupParts, compareCopies } from '../../../../src/core/repair/compare-copies.js';
import { highestCutOffs, isPurgeable, purgeAges } from '../../../../src/core/repair/cut-offs.js';
import { purgePolicyOf } from '../../../../src/core/repair/purge-policy.js';
import { ballotAt } from '../../../../src/core/serial/paxos-rules.js';
import { DEFAULT_SETTINGS, NEW_CLUSTER_SETTINGS } from '../../../../src/core/settings.js';

const HOUR_MS = 3_600_000;
const GRACE_MS = DEFAULT_SETTINGS.graceMs;
const EARLY_MS = 3 * HOUR_MS + 20_000;
const NOW_MS = 1_000 * HOUR_MS;
const NOW = { versionMs: NOW_MS, wallMs: NOW_MS };

const value = (ms: number, expiresAtMs?: number) => ({
  version: ballotAt(ms),
  tombstone: false,
  expiresAtMs,
  checksum: 0,
  sizeBytes: 1,
});
const tombstone = (ms: number, expiresAtMs?: number) => ({
  ...value(ms, expiresAtMs),
  tombstone: true,
});

describe('a record is purgeable', () => {
  const cutOffs = { deletedMs: 100, expiredMs: 200 };

  it.each([
    ['a delete at the delete cut-off', tombstone(100), true],
    ['a delete between the cut-offs', tombstone(101), false],
    ['a value without an expiry', value(1), false],
    ['an expired value that was swept', tombstone(150, 200), true],
    ['an expired value that was not', value(150, 200), true],
    ['an old value that has just expired', tombstone(1, 201), false],
    ['a value whose version is after its expiry', tombstone(201, 150), false],
  ])('or not: %s', (_, record, expected) => {
    expect(isPurgeable(record, cutOffs)).toBe(expected);
  });

  it('by its version alone before the first early purge', () => {
    const before = { deletedMs: 100, expiredMs: 0 };
    expect(isPurgeable(tombstone(100, 500), before)).toBe(true);
    expect(isPurgeable(value(50, 60), before)).toBe(false);
  });

  it('only once it was swept, while versions lead the clocks', () => {
    const leading = { deletedMs: 900, expiredMs: 200 };
    expect(isPurgeable(value(800, 300), leading)).toBe(false);
    expect(isPurgeable(tombstone(800, 300), leading)).toBe(true);
  });
});

describe('the age of a purge', () => {
  it.each([
    ['in lww mode', {}, [GRACE_MS, EARLY_MS]],
    ['in siblings mode', { mode: 'siblings' }, [GRACE_MS, undefined]],
    ['with a feed', { changesMs: HOUR_MS }, [GRACE_MS, GRACE_MS]],
    [
      'with a feed that outlasts the grace',
      { changesMs: 2 * GRACE_MS },
      [2 * GRACE_MS, 2 * GRACE_MS],
    ],
    ['with its own grace', { graceMs: 4 * HOUR_MS }, [4 * HOUR_MS, EARLY_MS]],
    ['with a grace that a hint could outlive', { graceMs: 3 * HOUR_MS + 1 }, [EARLY_MS, EARLY_MS]],
  ] as const)('%s', (_, options, [deletedMs, expiredMs]) => {
    const namespace = { ...DEFAULT_NAMESPACE, ...options };
    expect(purgeAges(NEW_CLUSTER_SETTINGS, namespace)).toEqual({ deletedMs, expiredMs });
    expect(purgePolicyOf(NEW_CLUSTER_SETTINGS).forgottenAgeMs).toBeLessThanOrEqual(
      expiredMs ?? deletedMs,
    );
  });

  it('is the grace period without the early purge', () => {
    expect(highestCutOffs(DEFAULT_SETTINGS, DEFAULT_NAMESPACE, NOW)).toEqual({
      deletedMs: NOW_MS - GRACE_MS,
      expiredMs: NOW_MS - GRACE_MS,
    });
  });

  it('counts by the wall clock for expired values', () => {
    const leading = { versionMs: 2 * NOW_MS, wallMs: NOW_MS };
    const { expiredMs } = highestCutOffs(NEW_CLUSTER_SETTINGS, DEFAULT_NAMESPACE, leading);
    expect(expiredMs).toBe(NOW_MS - EARLY_MS);
  });

  it('stays below a cancelled restore for one grace period', () => {
    const expiredMsOf = (cancelledRestoreMs: number): number =>
      highestCutOffs(NEW_CLUSTER_SETTINGS, { ...DEFAULT_NAMESPACE, cancelledRestoreMs }, NOW)
        .expiredMs;
    expect(expiredMsOf(NOW_MS - 24 * HOUR_MS)).toBe(NOW_MS - 24 * HOUR_MS - 1);
    expect(expiredMsOf(NOW_MS - GRACE_MS - HOUR_MS)).toBe(NOW_MS - EARLY_MS);
  });
});

describe('a comparison after an early purge', () => {
  const cutOffs = { deletedMs: 100, expiredMs: 200 };
  const dataKey = Uint8Array.of(1);
  const list = (watermarkMs: number, digest?: ReturnType<typeof value>) => ({
    watermarkMs,
    unreadable: new Set<string>(),
    copies: digest === undefined ? [] : [{ dataKey, digest }],
  });
  const kindsOf = (lists: Parameters<typeof compareCopies>[0]) =>
    compareCopies(lists, cutOffs).map(({ kind }) => kind);

  it('sends a kept delete to a new owner', () => {
    expect(kindsOf([list(200, tombstone(150)), list(0)])).toEqual(['send']);
  });

  it('does not take an owner that has purged before another swept for one that lost data', () => {
    expect(kindsOf([list(200, value(150, 160)), list(200)])).toEqual([]);
  });

  it('drops the older value of an owner that missed the expired one', () => {
    expect(kindsOf([list(200), list(0, value(50))])).toEqual(['drop']);
  });

  it('drops it too from the part of a backup that was sealed before the purge', () => {
    const lists = [list(200), list(60, value(50))];
    expect(kindsOf(lists)).toEqual(['send']);
    expect(kindsOf(asBackupParts(lists))).toEqual(['drop']);
  });
});
