import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { LIMITS } from '../../../../src/core/limits.js';
import type { Turn } from '../../../../src/core/operations.js';
import {
  runOptimistically,
  type OptimisticCommit,
  type OptimisticRun,
} from '../../../../src/core/retry/optimistic-loop.js';
import { keptAgeOf } from '../../../../src/core/serial/turn-age.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';

const [FLAG, BUSY, OWN] = [utf8Encode('flag'), utf8Encode('busy'), utf8Encode('own')];
const CONFLICT = new KvError('KV_CONDITION_FAILED', 'changed', {
  condition: { index: 0, key: BUSY, found: false, value: undefined, version: undefined },
});

const NODE_AHEAD_MS = 6_000;

/** A caller with a timeout of a second, whose keys hold their own names. */
function stage() {
  const time = { nowMs: 0 };
  const reads: { keys: string[]; turn: Turn | undefined; timeoutMs: number }[] = [];
  const givenBack: OptimisticCommit[] = [];
  const caller = {
    clock: { monotonicMs: () => time.nowMs, wallMs: () => time.nowMs },
    random: new SeededRandom(1),
    time: () => ({ timeoutMs: 1_000, deadlineMs: 1_000 }),
    giveBack: async (commit: OptimisticCommit) => givenBack.push(commit),
  };
  const read = (run: OptimisticRun, mayWrite = true) =>
    run.read([FLAG, BUSY, OWN], mayWrite, async ({ keys, turn }, timeoutMs) => {
      reads.push({ keys: keys.map((key) => utf8Decode(key)), turn, timeoutMs });
      const none = { found: false, version: undefined, expiresAtMs: undefined };
      return {
        nowMs: NODE_AHEAD_MS + time.nowMs,
        defaultTtlMs: undefined,
        entries: keys.map((value) => ({ value, ...none })),
      };
    });
  return { time, reads, givenBack, caller, read };
}

it('reserves the written and conflicting keys first, and all keys if that does not help', async () => {
  const { time, reads, givenBack, caller, read } = stage();
  const end = await runOptimistically(caller, async (run) => {
    expect(await read(run)).toMatchObject({
      entries: [FLAG, BUSY, OWN].map((value) => ({ value })),
    });
    time.nowMs += 10;
    const commit = run.commitOf({ conditions: [], writes: [{ kind: 'delete', key: OWN }] });
    return run.number < 3 ? CONFLICT : commit;
  });
  const [first, age] = reads.slice(1).map(({ turn }) => turn?.age);
  expect(reads).toEqual([
    { keys: ['flag', 'busy', 'own'], turn: undefined, timeoutMs: 1_000 },
    {
      keys: ['busy', 'own', 'flag'],
      turn: { age: first, holdMs: 420, reserved: 2 },
      timeoutMs: 890,
    },
    { keys: ['busy', 'flag', 'own'], turn: { age, holdMs: 540, reserved: 3 }, timeoutMs: 880 },
  ]);
  expect(end).toMatchObject({ turn: age, isOptimistic: true, conditions: { length: 3 } });
  expect(givenBack).toEqual([]);
});

it("keeps the node's time of the first turn that it has lost", async () => {
  const { time, reads, caller, read } = stage();
  await runOptimistically(caller, async (run) => {
    await read(run);
    time.nowMs += 10;
    run.commitOf({ conditions: [], writes: [] });
    return run.number < 4 ? CONFLICT : 'done';
  });
  const keptMs = NODE_AHEAD_MS + 10 - LIMITS.clientTotalMs;
  const ages = reads.slice(1).map(({ turn }) => turn && keptAgeOf(turn.age)?.ms);
  expect(ages).toEqual([undefined, keptMs, keptMs]);
});

it.each([true, false])(
  'a run that throws gives back the turn that it took: %s',
  async (mayWrite) => {
    const { givenBack, caller, read } = stage();
    const loop = runOptimistically(caller, async (run) => {
      if (run.number === 1) return CONFLICT;
      await read(run, mayWrite);
      throw new RangeError('no funds');
    });
    await expect(loop).rejects.toThrow(RangeError);
    expect(givenBack).toMatchObject(mayWrite ? [{ conditions: { length: 3 }, writes: [] }] : []);
  },
);

it('starts no run in the time that it keeps for the commit', async () => {
  const { time, caller } = stage();
  const end = await runOptimistically(caller, async () => {
    time.nowMs += 300;
    return CONFLICT;
  });
  expect(end).toMatchObject({ code: 'KV_CONTENDED', outcome: 'not_applied' });
  expect(time.nowMs).toBe(900);
});

it('does not run again after a failed condition whose earlier copy may apply', async () => {
  const unknown = new KvError('KV_CONDITION_FAILED', 'changed', { outcome: 'unknown' });
  expect(await runOptimistically(stage().caller, async () => unknown)).toBe(unknown);
});
