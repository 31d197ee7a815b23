import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareVersions } from '../../../src/core/version/version.js';
import { checkHistory } from '../../../src/sim/check/check-history.js';
import {
  byKey,
  settledWrites,
  type CompletedRead,
  type KeyHistory,
} from '../../../src/sim/check/key-history.js';
import { linearize } from '../../../src/sim/check/linearizability/linearize.js';
import {
  isEligible,
  registerHistory,
} from '../../../src/sim/check/linearizability/register-history.js';
import { registerModel } from '../../../src/sim/check/linearizability/register-model.js';
import { lostWrites } from '../../../src/sim/check/lost-writes.js';
import { versionsBack } from '../../../src/sim/check/versions-back.js';
import type { HistoryOperation, Violation } from '../../../src/sim/workload/history.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SimulatedRegister, type RegisterRun } from '../../support/sim/simulated-register.js';
import { isLinearizableByBruteForce } from './brute-force.js';

const shares = fc.constantFrom(0, 0.1, 0.4);

function histories(
  run: Pick<RegisterRun, 'operations' | 'readers'>,
  writers: fc.Arbitrary<number>,
): fc.Arbitrary<readonly HistoryOperation[]> {
  return fc
    .record({
      seed: fc.nat(),
      writers,
      unknown: shares,
      deletes: shares,
      expiring: shares,
      weak: shares,
    })
    .map(({ seed, ...rest }) => new SimulatedRegister({ ...run, ...rest }, new Prng(seed)).play());
}

/** Histories in which some reads return the result of another read. */
function spoiled(
  correct: fc.Arbitrary<readonly HistoryOperation[]>,
): fc.Arbitrary<readonly HistoryOperation[]> {
  return fc
    .tuple(correct, fc.nat(), fc.integer({ min: 1, max: 3 }))
    .map(([history, seed, times]) => {
      const prng = new Prng(seed);
      const responded = [...history];
      const gets = history.filter(({ kind }) => kind === 'get');
      if (gets.length === 0) return history;
      for (let i = 0; i < times; i += 1) {
        const target = gets[prng.int(gets.length)]!;
        const source = gets[prng.int(gets.length)]!;
        if (target.end !== undefined && source.end !== undefined)
          responded[target.id] = { ...target, end: { ...target.end, result: source.end.result } };
      }
      return responded;
    });
}

/** Returns the ids of the operations that exposed the violations. */
function seenIn(violations: Iterable<Violation>): ReadonlySet<number> {
  return new Set([...violations].flatMap(({ operations }) => operations.slice(-1)));
}

/** Oracle for the lost-write rule that compares every pair of operations. */
function naiveLostWrites(key: KeyHistory): ReadonlySet<number> {
  const lost = key.reads.filter((read) => read.strong && missesAWrite(read, key));
  return new Set(lost.map(({ operation }) => operation.id));
}

function missesAWrite(read: CompletedRead, key: KeyHistory): boolean {
  const { operation, end, result } = read;
  const explanations = key.writes.filter((write) => {
    // Another rule covers reads of values that have not been written yet.
    if (operation.kind === 'get' && result.found) return write.operation.value === result.value;
    if (write.outcome === 'not_applied' || write.operation.startAt >= end.at) return false;
    if (result.found) return write.operation.kind === 'put';
    return write.operation.kind === 'delete' || write.expiresFromMs <= end.highestWallMs;
  });
  return settledWrites(key)
    .filter((write) => write.end.at < operation.startAt)
    .some(
      (write) =>
        result.version === undefined ||
        compareVersions(result.version, write.version) < 0 ||
        explanations.every(({ settledAt }) => settledAt < write.operation.startAt),
    );
}

function naiveVersionsBack(key: KeyHistory): ReadonlySet<number> {
  const reads = key.reads
    .filter(({ strong }) => strong)
    .map(({ operation, end, result }) => ({
      operation,
      end,
      version: result.version,
      found: result.found,
    }));
  const writes = settledWrites(key);
  // A miss without a version inherits the highest version seen before it. No later operation may go
  // below that.
  const shown = reads.map((read) => {
    const before = [...reads, ...writes].filter(({ end }) => end.at < read.operation.startAt);
    const versions = [read, ...before].flatMap(({ version }) => version ?? []);
    const min = read.version ?? versions.sort(compareVersions).at(-1);
    return { ...read, version: min };
  });
  const back = [
    ...reads.filter((read) =>
      shown.some(
        (earlier) =>
          earlier.end.at < read.operation.startAt &&
          earlier.version !== undefined &&
          (read.version === undefined ||
            compareVersions(read.version, earlier.version) < 0 ||
            (compareVersions(read.version, earlier.version) === 0 && read.found && !earlier.found)),
      ),
    ),
    ...writes.filter((write) =>
      [...shown, ...writes].some(
        (earlier) =>
          earlier.end.at < write.operation.startAt &&
          earlier.version !== undefined &&
          compareVersions(write.version, earlier.version) < 0,
      ),
    ),
  ];
  return new Set(back.map(({ operation }) => operation.id));
}

const oneKey = (history: readonly HistoryOperation[]): KeyHistory => byKey(history)[0]!;

describe('the history checker', () => {
  it('finds no violation in a correct store', async () => {
    const correct = histories({ operations: 150, readers: 4 }, fc.integer({ min: 1, max: 4 }));
    await fc.assert(
      fc.property(correct, (history) => {
        const { violations, linearized } = checkHistory(history);
        expect(violations).toEqual([]);
        expect(linearized.undecided).toBe(0);
      }),
      { numRuns: 500 },
    );
  });

  it('finds the same lost writes and version regressions as a pairwise comparison', async () => {
    const correct = histories({ operations: 40, readers: 3 }, fc.integer({ min: 1, max: 3 }));
    await fc.assert(
      fc.property(spoiled(correct), (history) => {
        const key = oneKey(history);
        expect(seenIn(lostWrites(key))).toEqual(naiveLostWrites(key));
        expect(seenIn(versionsBack(key))).toEqual(naiveVersionsBack(key));
      }),
      { numRuns: 1000 },
    );
  });

  it('agrees with a brute-force search on whether a key is linearizable', async () => {
    const correct = histories({ operations: 6, readers: 2 }, fc.constant(1));
    await fc.assert(
      fc.property(spoiled(correct), (history) => {
        const key = oneKey(history);
        fc.pre(isEligible(key));
        const register = registerHistory(key);
        const model = registerModel(register.contents);
        const expected = isLinearizableByBruteForce(model, register);
        const { kind } = linearize(model, register, 100_000);
        expect(kind).toBe(expected ? 'linearizable' : 'not-linearizable');
      }),
      { numRuns: 500 },
    );
  });
});
