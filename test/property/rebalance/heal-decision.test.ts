import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type {
  ClusterMetadata,
  MetadataChange,
} from '../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import {
  decodeEntry,
  decodeSnapshot,
  encodeEntry,
  encodeSnapshot,
} from '../../../src/core/metadata/metadata-codec.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import { packLease } from '../../../src/core/metadata/restart-lease.js';
import type { NodeReport } from '../../../src/core/views/node-views.js';
import { decideHealing, type HealFacts } from '../../../src/node/rebalance/heal-decision.js';
import { after, clusterOf, idOf, nextEntry, nodeOf } from '../../support/metadata/states.js';

const AFTER_MS = 1_800_000;
/** Each of these alone must keep healing from acting. */
const HAZARDS = [
  ...(['off', 'maintenance', 'staged', 'plan', 'cancelled', 'one replica', 'site'] as const),
  ...(['second machine', 'half a machine', 'unsteady', 'refused', 'no reports'] as const),
  ...(['seen', 'heartbeat', 'recent', 'all restarted', 'silent', 'not ready'] as const),
  ...(['recovering', 'corrupt', 'full disk', 'unknown disk'] as const),
];

interface Case {
  /** The rack of each machine. Each has two nodes, and the last machine is dead. */
  readonly racks: readonly number[];
  readonly hazards: readonly (typeof HAZARDS)[number][];
  readonly hasDeciderRestarted: boolean;
}

function stateOf({ racks, hazards }: Case): ClusterMetadata {
  const has = hazards.includes.bind(hazards);
  const nodes = racks.flatMap((rack, at) => {
    const dc = has('site') && at === racks.length - 1 ? 'dc2' : 'dc1';
    return [1, 2].map((n) => nodeOf(2 * at + n, { host: `m${at}`, rack: `r${rack}`, dc }));
  });
  const nodeId = idOf(nodes.length);
  let state = after(clusterOf(nodes), { kind: 'open' });
  const apply = (...changes: readonly MetadataChange[]): void => {
    state = changes.reduce(after, state);
  };
  apply({ kind: 'set-healing', afterMs: has('off') ? undefined : AFTER_MS });
  if (has('maintenance')) apply({ kind: 'maintain', nodeId, on: true });
  if (has('one replica')) {
    const namespace = { ...DEFAULT_NAMESPACE, name: 'single', replication: { dc1: 1 } };
    apply({ kind: 'create-namespace', namespace });
  }
  if (has('cancelled')) {
    apply({ kind: 'stage-leave', nodeId, isDead: true }, { kind: 'begin-plan' });
    apply({ kind: 'step-plan', plan: state.epoch, to: 'cancelled' });
  }
  if (has('staged') || has('plan')) apply({ kind: 'stage-leave', nodeId: idOf(2), isDead: false });
  if (has('plan')) apply({ kind: 'begin-plan' });
  return state;
}

function factsOf(given: Case): HealFacts {
  const has = given.hazards.includes.bind(given.hazards);
  const view = clusterViewOf(stateOf(given));
  const { members } = view.metadata;
  const down = members.slice(has('second machine') ? -4 : has('half a machine') ? -1 : -2);
  const reports = members.slice(0, -down.length).flatMap(({ nodeId, name }, at) => {
    const shows: typeof has = (hazard) => at === 1 && has(hazard);
    const isNew = has('all restarted') || (at === 0 && given.hasDeciderRestarted);
    const report = {
      nodeId,
      name,
      uptimeMs: isNew ? AFTER_MS : 9 * AFTER_MS,
      ready: !shows('not ready'),
      release: '1',
      loadBytes: 2 ** 30,
      diskFreeBytes: has('unknown disk') ? undefined : has('full disk') ? 1 : 2 ** 50,
      recovery: has('recovering') ? {} : undefined,
      damage: { rotten: 1, unhealed: Number(has('corrupt')), unreadable: 0 },
      sightings: down.map((one) => ({
        nodeId: one.nodeId,
        liveness: shows('seen') ? 'suspect' : 'down',
        forMs: AFTER_MS - Number(isNew || shows('recent')),
        heartbeatAgeMs: AFTER_MS - Number(shows('heartbeat')),
      })),
    } as unknown as NodeReport;
    return shows('silent') ? [] : [[nodeId, report] as const];
  });
  return {
    view,
    down,
    wallMs: 0,
    downMs: AFTER_MS,
    steadyMs: has('unsteady') ? 1_000 : AFTER_MS,
    works: (id) => down.every(({ nodeId }) => nodeId !== id),
    refuses: () => has('refused'),
    reports: has('no reports') ? undefined : new Map(reports),
  };
}

it('removes the dead machine exactly if no hazard is present, and the replicas stay apart', async () => {
  const cases = fc.record({
    racks: fc.array(fc.nat(3), { minLength: 3, maxLength: 6 }),
    hazards: fc.subarray(HAZARDS, { maxLength: 2 }),
    hasDeciderRestarted: fc.boolean(),
  });
  const examples = HAZARDS.map((one): [Case] => [
    { racks: [0, 0, 0, 0, 0], hazards: [one], hasDeciderRestarted: false },
  ]);
  const spread = (racks: readonly number[]): number => Math.min(3, new Set(racks).size);
  await fc.assert(
    fc.property<[Case]>(cases, (given) => {
      const { racks, hazards } = given;
      const facts = factsOf(given);
      const { entry, shown } = decideHealing(facts);
      const staysApart = racks.length > 3 && spread(racks.slice(0, -1)) === spread(racks);
      expect(entry !== undefined, shown?.message).toBe(hazards.length === 0 && staysApart);
      if (entry === undefined) return;
      const logged = nextEntry(facts.view.metadata, entry);
      const begun = after(facts.view.metadata, entry);
      expect(begun.plan?.changes).toEqual(
        facts.down.map(({ nodeId }) => ({ kind: 'leave', nodeId, isDead: true })),
      );
      expect(decodeEntry(encodeEntry(logged))).toEqual(logged);
      expect(decodeSnapshot(encodeSnapshot(begun))).toEqual(begun);
    }),
    { examples, numRuns: 300 },
  );
});

/** The first machine shares the dead one's rack, and so no range with it. */
function dueFacts(ofFirst: Partial<NodeReport> = {}, change?: MetadataChange): HealFacts {
  const facts = factsOf({ racks: [0, 1, 2, 0], hazards: [], hasDeciderRestarted: false });
  for (const n of [1, 2]) Object.assign(facts.reports?.get(idOf(n)) ?? {}, ofFirst);
  return change ? { ...facts, view: clusterViewOf(after(facts.view.metadata, change)) } : facts;
}

it.each([{ release: '2' }, { damage: { rotten: 0, unhealed: 0, unreadable: 1 } }])(
  'heals although an unrelated machine reports %j',
  (report) => {
    expect(decideHealing(dueFacts(report)).entry?.kind).toBe('begin-healing');
  },
);

it('cancels the plan if a part of the machine returns', () => {
  const facts = dueFacts({}, { kind: 'begin-healing', nodeIds: [idOf(7), idOf(8)] });
  expect(decideHealing(facts).entry).toBeUndefined();
  expect(decideHealing({ ...facts, works: (id) => id !== idOf(8) }).entry?.kind).toBe(
    'end-healing',
  );
});

it.each([
  ['node', 8, 'restart'],
  ['rack', 1, 'restart'],
  ['host', 1, undefined],
])('heeds a restart of the %s of node %i while its lease lasts', (by, position, reason) => {
  const defaultTtlMs = packLease({ endMs: 60_000, phase: 'running', position });
  const namespace = { ...DEFAULT_NAMESPACE, name: `kv-restart.${by}.0.m-1.0`, defaultTtlMs };
  const facts = dueFacts({}, { kind: 'create-namespace', namespace });
  expect(decideHealing(facts).shown?.reason).toBe(reason);
  expect(decideHealing({ ...facts, wallMs: 60_000 }).entry?.kind).toBe('begin-healing');
});
