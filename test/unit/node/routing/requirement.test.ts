import { describe, expect, it } from 'vitest';
import {
  CONSISTENCY_LEVELS,
  parseLevel,
  type CountedLevel,
} from '../../../../src/core/consistency-level.js';
import { KvError } from '../../../../src/core/errors.js';
import { makeReplicaPlan, type ReplicaPlan } from '../../../../src/node/routing/replica-plan.js';
import {
  neededIn,
  requirementOf,
  type RequirementUse,
} from '../../../../src/node/routing/requirement.js';

function planOver(...dcs: readonly string[]): ReplicaPlan {
  const replicas = dcs.map((dc, i) => ({ nodeId: `node-${i}`, dc }));
  return makeReplicaPlan({ epoch: 3, namespace: 1, replicas });
}

/** The groups as text: `2 of 0,1,2`. */
function needs(level: CountedLevel, plan: ReplicaPlan, localDc = 'a'): readonly string[] | string {
  const requirement = requirementOf(level, plan, { localDc, use: 'read' });
  if (requirement instanceof KvError) return requirement.code;
  return requirement.groups.map(({ needed, members }) => `${needed} of ${members.join()}`);
}

describe('consistency levels', () => {
  it('are parsed by name', () => {
    const refused = new Set(['serial', 'local-serial']);
    for (const level of CONSISTENCY_LEVELS) {
      const parsed = parseLevel(level);
      if (refused.has(level)) expect(parsed).toMatchObject({ code: 'KV_LEVEL_NOT_HERE' });
      else expect(parsed).toBe(level);
    }
  });

  it('suggest the closest match for an unknown name', () => {
    expect(parseLevel('qourum')).toMatchObject({
      code: 'KV_LEVEL_UNKNOWN',
      message: expect.stringContaining('did you mean quorum?') as unknown,
    });
    expect(parseLevel('xxxxxxxx')).toMatchObject({
      code: 'KV_LEVEL_UNKNOWN',
      message: expect.not.stringContaining('did you mean') as unknown,
    });
    expect(parseLevel('toString')).toMatchObject({ code: 'KV_LEVEL_UNKNOWN' });
  });

  it('truncate a long unknown name in the error', () => {
    const unknown = parseLevel('q'.repeat(4 * 1024 * 1024));
    expect(unknown).toMatchObject({ code: 'KV_LEVEL_UNKNOWN' });
    expect(String(unknown).length).toBeLessThan(250);
  });

  it('require the expected counts of three replicas in one data centre', () => {
    const plan = planOver('a', 'a', 'a');
    const expected = {
      any: ['1 of 0,1,2'],
      one: ['1 of 0,1,2'],
      two: ['2 of 0,1,2'],
      three: ['3 of 0,1,2'],
      quorum: ['2 of 0,1,2'],
      all: ['3 of 0,1,2'],
      'local-one': ['1 of 0,1,2'],
      'local-quorum': ['2 of 0,1,2'],
      'each-quorum': ['2 of 0,1,2'],
    } as const satisfies Record<CountedLevel, readonly string[]>;
    for (const level of Object.keys(expected) as CountedLevel[])
      expect(needs(level, plan), level).toEqual(expected[level]);
  });

  it('require the expected counts across two data centres', () => {
    const plan = planOver('a', 'b', 'a', 'b', 'a');
    expect(needs('quorum', plan)).toEqual(['3 of 0,1,2,3,4']);
    expect(needs('all', plan)).toEqual(['5 of 0,1,2,3,4']);
    expect(needs('local-one', plan, 'b')).toEqual(['1 of 1,3']);
    expect(needs('local-quorum', plan, 'b')).toEqual(['2 of 1,3']);
    expect(needs('local-quorum', plan, 'a')).toEqual(['2 of 0,2,4']);
    expect(needs('each-quorum', plan)).toEqual(['2 of 0,2,4', '2 of 1,3']);
  });

  it('are unreachable if they need more replicas than exist', () => {
    expect(needs('three', planOver('a', 'a'))).toBe('KV_LEVEL_UNREACHABLE');
    expect(needs('two', planOver('a'))).toBe('KV_LEVEL_UNREACHABLE');
    expect(needs('local-one', planOver('a'), 'b')).toBe('KV_LEVEL_UNREACHABLE');
    for (const level of ['one', 'quorum', 'all', 'local-quorum', 'each-quorum'] as const)
      expect(needs(level, planOver()), level).toBe('KV_LEVEL_UNREACHABLE');
  });

  it('have overlapping read and write quorums at any replication factor', () => {
    for (let copies = 1; copies <= 9; copies++) {
      const plan = planOver(...Array.from({ length: copies }, () => 'a'));
      const requirement = requirementOf('quorum', plan, { localDc: 'a', use: 'write' });
      if (requirement instanceof KvError) throw requirement;
      const needed = requirement.groups[0]?.needed ?? 0;
      expect(2 * needed).toBeGreaterThan(copies);
      expect(needed).toBeLessThanOrEqual(copies);
    }
  });
});

describe('levels for a moving key', () => {
  const USES = ['read', 'write', 'repair'] as const;

  /** Four replicas: 0 loses the key, 1 and 2 keep it, and 3 gains it. */
  function movingPlan(reads: 'old' | 'next', dcs = ['a', 'a', 'a', 'a']): ReplicaPlan {
    const replicas = dcs.map((dc, i) => ({ nodeId: `node-${i}`, dc }));
    const move = { old: [0, 1, 2], next: [1, 2, 3], reads };
    return makeReplicaPlan({ epoch: 3, namespace: 1, replicas, move });
  }

  /** The groups as text: `old 2 of 0,1,2`. */
  function requiredBy(level: CountedLevel, plan: ReplicaPlan, use: RequirementUse): string {
    const requirement = requirementOf(level, plan, { localDc: 'a', use });
    if (requirement instanceof KvError) return requirement.message;
    return requirement.groups
      .map(({ of, needed, members }) => `${String(of)} ${needed} of ${members.join()}`)
      .join(' and ');
  }

  it('apply to both owner sets for writes and read repair', () => {
    for (const reads of ['old', 'next'] as const)
      for (const use of ['write', 'repair'] as const) {
        const plan = movingPlan(reads);
        expect(requiredBy('quorum', plan, use)).toBe('old 2 of 0,1,2 and next 2 of 1,2,3');
        expect(requiredBy('all', plan, use)).toBe('old 3 of 0,1,2 and next 3 of 1,2,3');
      }
    expect(requiredBy('one', movingPlan('old'), 'write')).toBe(
      'old 1 of 0,1,2 and next 1 of 1,2,3',
    );
  });

  it('apply to both sets for reads, until reads switch to the new owners', () => {
    expect(requiredBy('quorum', movingPlan('old'), 'read')).toBe(
      'old 2 of 0,1,2 and next 2 of 1,2,3',
    );
    expect(requiredBy('quorum', movingPlan('next'), 'read')).toBe('next 2 of 1,2,3');
  });

  it('that need one replica read and repair only the set with complete data', () => {
    for (const level of ['one', 'local-one'] as const)
      for (const use of ['read', 'repair'] as const) {
        expect(requiredBy(level, movingPlan('old'), use)).toBe('old 1 of 0,1,2');
        expect(requiredBy(level, movingPlan('next'), use)).toBe('next 1 of 1,2,3');
      }
  });

  it('need only the remaining old owners when the plan forgets some', () => {
    const { replicas, ...plan } = movingPlan('old');
    const without = (...forgotten: readonly number[]): ReplicaPlan =>
      makeReplicaPlan({
        ...plan,
        replicas: replicas.map((one, i) =>
          forgotten.includes(i) ? { ...one, isForgotten: true } : one,
        ),
      });
    expect(requiredBy('quorum', without(0), 'write')).toBe('old 2 of 0,1,2 and next 2 of 1,2,3');
    expect(requiredBy('all', without(0), 'write')).toBe('old 2 of 0,1,2 and next 3 of 1,2,3');
    expect(requiredBy('quorum', without(0, 1), 'read')).toMatch(/^old 1 of 0,1,2 and next /);
    expect(requiredBy('two', without(0, 1), 'read')).toMatch(/^old 1 of 0,1,2 and /);
    expect(requiredBy('three', without(0), 'write')).toBe('old 2 of 0,1,2 and next 3 of 1,2,3');
  });

  it('always need a next owner, even if all owners are forgotten', () => {
    const { replicas, ...plan } = movingPlan('old');
    const forgotten = replicas.map((one) => ({ ...one, isForgotten: true }));
    expect(requiredBy('quorum', makeReplicaPlan({ ...plan, replicas: forgotten }), 'write')).toBe(
      'old 0 of 0,1,2 and next 1 of 1,2,3',
    );
  });

  it('that need one replica skip an entirely forgotten old set for writes, but not for reads', () => {
    const replicas = [
      { nodeId: 'dead', dc: 'a', isForgotten: true },
      { nodeId: 'new', dc: 'a' },
    ];
    const move = { old: [0], next: [1], reads: 'old' } as const;
    const plan = makeReplicaPlan({ epoch: 3, namespace: 1, replicas, move });
    for (const level of ['one', 'local-one'] as const) {
      expect(requiredBy(level, plan, 'write'), level).toBe('old 0 of 0 and next 1 of 1');
      expect(requiredBy(level, plan, 'read'), level).toBe('old 1 of 0');
    }
  });

  it('are counted in each data centre of each set', () => {
    const plan = movingPlan('old', ['a', 'b', 'a', 'b']);
    expect(requiredBy('each-quorum', plan, 'write')).toBe(
      'old 2 of 0,2 and old 1 of 1 and next 2 of 1,3 and next 1 of 2',
    );
    expect(requiredBy('local-quorum', plan, 'write')).toBe('old 2 of 0,2 and next 1 of 2');
  });

  it('are unreachable if either set is too small', () => {
    const replicas = ['a', 'a', 'a'].map((dc, i) => ({ nodeId: `node-${i}`, dc }));
    const parts = { epoch: 3, namespace: 1, replicas };
    const growing = makeReplicaPlan({
      ...parts,
      move: { old: [0], next: [0, 1, 2], reads: 'next' },
    });
    expect(requiredBy('two', growing, 'write')).toBe(
      'level two needs 2 replicas, but a key has 1 replica until the rebalance finishes; use a lower level, or add nodes',
    );
    expect(requiredBy('two', growing, 'read')).toBe('next 2 of 0,1,2');
    const shrinking = makeReplicaPlan({
      ...parts,
      move: { old: [0, 1, 2], next: [0], reads: 'old' },
    });
    expect(requiredBy('two', shrinking, 'write')).toContain('has 1 replica after the rebalance;');
  });

  it('are the same for every use when nothing moves', () => {
    for (const use of USES)
      expect(requiredBy('quorum', planOver('a', 'a', 'a'), use)).toBe('undefined 2 of 0,1,2');
  });

  it('need as many replicas as the larger set does', () => {
    const call = (plan: ReplicaPlan): number => {
      const requirement = requirementOf('each-quorum', plan, { localDc: 'a', use: 'write' });
      if (requirement instanceof KvError) throw requirement;
      return neededIn(requirement);
    };
    expect(call(movingPlan('old', ['a', 'b', 'a', 'b']))).toBe(3);
    expect(call(movingPlan('next'))).toBe(2);
    expect(call(planOver('a', 'a', 'a', 'b', 'b'))).toBe(4);
  });
});

describe('a replica plan', () => {
  it('is frozen, as are its replicas and its move', () => {
    const plan = planOver('a', 'b');
    expect(Object.isFrozen(plan)).toBe(true);
    expect(plan.replicas.every((replica) => Object.isFrozen(replica))).toBe(true);
    const move = { old: [0], next: [1], reads: 'old' } as const;
    const moving = makeReplicaPlan({ ...plan, move }).move;
    expect(moving).toEqual(move);
    expect(Object.isFrozen(moving)).toBe(true);
  });
});
