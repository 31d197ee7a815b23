import fc from 'fast-check';
import { expect, it } from 'vitest';
import type {
  ClusterMetadata,
  MetadataChange,
} from '../../../src/core/metadata/cluster-metadata.js';
import {
  decodeEntry,
  decodeSnapshot,
  encodeEntry,
  encodeSnapshot,
} from '../../../src/core/metadata/metadata-codec.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import type { NodeReport } from '../../../src/core/views/node-views.js';
import { clusterViewOf } from '../../../src/node/metadata/cluster-view.js';
import { decideHealing, type HealFacts } from '../../../src/node/rebalance/heal-decision.js';
import { after, clusterOf, idOf, nextEntry, nodeOf } from '../../support/metadata/states.js';

const AFTER_MS = 1_800_000;
/** Each of these alone must keep healing from acting. */
const HAZARDS = [
  ...(['off', 'maintenance', 'staged', 'plan', 'cancelled', 'one replica', 'site'] as const),
  ...(['second machine', 'half a machine', 'unsteady', 'refused', 'no reports'] as const),
  ...(['seen', 'heartbeat', 'recent', 'all restarted', 'silent', 'not ready', 'release'] as const),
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
      release: shows('release') ? '2' : '1',
      loadBytes: 2 ** 30,
      diskFreeBytes: has('unknown disk') ? undefined : has('full disk') ? 1 : 2 ** 50,
      recovery: shows('recovering') ? {} : undefined,
      damage: { rotten: 1, unhealed: Number(shows('corrupt')), unreadable: 0 },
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
    downMs: AFTER_MS,
    steadyMs: has('unsteady') ? 1_000 : AFTER_MS,
    works: (id) => down.every(({ nodeId }) => nodeId !== id),
    refuses: () => has('refused'),
    reports: has('no reports') ? undefined : new Map(reports),
  };
}

it('removes the dead machine exactly if no hazard is present, and the replicas stay apart', () => {
  const cases = fc.record({
    racks: fc.array(fc.nat(3), { minLength: 3, maxLength: 6 }),
    hazards: fc.subarray(HAZARDS, { maxLength: 2 }),
    hasDeciderRestarted: fc.boolean(),
  });
  const examples = HAZARDS.map((one): [Case] => [
    { racks: [0, 0, 0, 0, 0], hazards: [one], hasDeciderRestarted: false },
  ]);
  const spread = (racks: readonly number[]): number => Math.min(3, new Set(racks).size);
  fc.assert(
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
