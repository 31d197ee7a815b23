import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type * as FencingModule from '../../../src/core/rebalance/fencing.js';
import type { Owners } from '../../../src/core/rebalance/owners.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { eachTurn } from '../../../src/host/turn.js';
import { UnownedRangeCleaner } from '../../../src/node/cleanup/unowned-range-cleaner.js';
import { GroupRepairs, type GroupRepairOptions } from '../../../src/node/repair/group-repair.js';
import { RepairCycle } from '../../../src/node/repair/repair-cycle.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';
import { keepNoHints } from '../keep-no-hints.js';

/**
 * The owners last passed to `isCovered`. The planted bugs use them to find which node gains a
 * range.
 */
const requested = vi.hoisted((): { owners: Owners | undefined } => ({ owners: undefined }));

vi.mock('../../../src/core/rebalance/fencing.js', async (importOriginal) => {
  const original = await importOriginal<typeof FencingModule>();
  const isCovered: typeof original.isCovered = (owners, facts) => {
    requested.owners = owners;
    return original.isCovered(owners, facts);
  };
  return { ...original, isCovered };
});

/** Old and next owners of a group that a plan moves; undefined for any other repair. */
function movingOwners({ isEnough }: GroupRepairOptions): Owners | undefined {
  requested.owners = undefined;
  isEnough?.([]);
  return requested.owners;
}

/** The id of n3: the old owner that missed writes, and that a buggy move streams from. */
let closest = '';

/** The grace period for tombstones. */
const GRACE_MS = 20_000;
/** Late client writes and clock skew can delay the purge by several more minutes. */
const FORGOTTEN_MS = 600_000;

afterEach(() => {
  vi.restoreAllMocks();
});

/** Expects the scenario to find incorrect keys with the planted bug, and none without it. */
async function expectCaught(
  plant: () => () => void,
  scenario: () => Promise<readonly string[]>,
): Promise<void> {
  const takeOut = plant();
  try {
    expect(await scenario()).not.toEqual([]);
  } finally {
    takeOut();
  }
  expect(await scenario()).toEqual([]);
}

describe('a move loses a write that one of three old owners missed when', () => {
  // Disable hints and repair in both runs. They would deliver the write before the plan starts.
  beforeEach(() => {
    keepNoHints();
    vi.spyOn(RepairCycle.prototype, 'start').mockReturnValue();
  });

  /** Returns the keys written while n3 was down that neither n3 nor n4 has after n4 joins. */
  async function lostKeys(): Promise<readonly string[]> {
    const cluster = await ChangingCluster.of(3);
    await cluster.lose('n3');
    const keys = KEYS.map((key) => `late ${key}`);
    for (const key of keys) await cluster.put('n1', key, 'v');
    await cluster.start('n3');
    await cluster.until(() => cluster.isSettled(3));
    closest = cluster.at('n3').node.nodeId;
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    const third = 'n1';
    const left = keys.filter((key) => {
      const replicas = cluster.replicas('n2', key);
      return replicas.includes(third) && !replicas.includes('n2');
    });
    expect(left.length).toBeGreaterThan(3);
    await cluster.lose(third);
    const lost: string[] = [];
    for (const key of left) if ((await cluster.get('n2', key)) === undefined) lost.push(key);
    return lost;
  }

  it('the new owner streams the range only from the closest replica', async () => {
    /** Set while a move selects its sources, which it does synchronously. */
    let moving: Owners | undefined;
    const takeAny = inMethod(
      GroupRepairs.prototype,
      'run',
      (right) =>
        function (this: GroupRepairs, group, options) {
          moving = movingOwners(options);
          const end = right.call(
            this,
            group,
            moving === undefined ? options : { ...options, isEnough: undefined },
          );
          moving = undefined;
          return end;
        },
    );
    const queryClosest = inMethod(
      GroupRepairs.prototype,
      'partnerOf',
      (right) =>
        function (this: GroupRepairs, nodeId, namespace) {
          if (moving?.old.includes(nodeId) === true && nodeId !== closest) return undefined;
          return right.call(this, nodeId, namespace);
        },
    );
    const plant = (): (() => void) => {
      const takeOut = [takeAny(), queryClosest()];
      return () => {
        for (const one of takeOut) one();
      };
    };
    await expectCaught(plant, lostKeys);
  });

  it('the range counts as moved once it matches one replica', async () => {
    /** Set while a move selects its sources, which it does synchronously. */
    let moving: Owners | undefined;
    const takeNote = inMethod(
      GroupRepairs.prototype,
      'run',
      (right) =>
        function (this: GroupRepairs, group, options) {
          moving = movingOwners(options);
          const end = right.call(this, group, options);
          moving = undefined;
          return end;
        },
    );
    const compareWithOne = inMethod(
      GroupRepairs.prototype,
      'partnerOf',
      (right) =>
        function (this: GroupRepairs, nodeId, namespace) {
          const partner = right.call(this, nodeId, namespace);
          const one = right.call(this, closest, namespace);
          if (partner === undefined || one === undefined || moving?.old.includes(nodeId) !== true)
            return partner;
          return {
            ...partner,
            call: (request) => (request.kind === 'hashes' ? one : partner).call(request),
          };
        },
    );
    const plant = (): (() => void) => {
      const takeOut = [takeNote(), compareWithOne()];
      return () => {
        for (const one of takeOut) one();
      };
    };
    await expectCaught(plant, lostKeys);
  });
});

describe('a move resurrects deleted keys when', () => {
  // Disable the cleaner in both runs. It would remove most unowned data before the node regains the
  // range.
  beforeEach(() => {
    vi.spyOn(UnownedRangeCleaner.prototype, 'start').mockReturnValue();
  });

  /** Returns the keys that moved to n4, were deleted and purged, and reappear when n4 leaves. */
  async function revivedKeys(): Promise<readonly string[]> {
    const cluster = new ChangingCluster(new Scheduler(eachTurn), 1);
    cluster.settings = { ...DEFAULT_SETTINGS, graceMs: GRACE_MS, hintWindowMs: GRACE_MS };
    await cluster.boot(3);
    for (const key of KEYS) await cluster.put('n1', key, 'v');
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    for (const key of KEYS) await cluster.execute('n1', { kind: 'delete', key, level: 'all' });
    const isForgotten = (): boolean =>
      cluster.running().every(({ machine: { name } }) => {
        const keys = cluster.keysOn(name);
        return keys.every((key) => !cluster.replicas('n1', key).includes(name));
      });
    await cluster.until(isForgotten, FORGOTTEN_MS);
    await cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true });
    await cluster.stepped('n1', 'write-both');
    const revived: string[] = [];
    // A quorum read could skip the replica that has the resurrected value.
    for (const key of KEYS)
      if ((await cluster.get('n1', key, 'all')) !== undefined) revived.push(key);
    return revived;
  }

  it('a node regains a range without clearing its old data', async () => {
    const plant = inMethod(UnownedRangeCleaner.prototype, 'clear', () => () => Promise.resolve(0));
    await expectCaught(plant, revivedKeys);
  });
});
