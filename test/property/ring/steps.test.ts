import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { applied, descriptorOf, largeCluster } from '../../../bench/size/large-cluster.js';
import { canonicalJson } from '../../../src/core/metadata/canonical-json.js';
import { clusterViewOf, placeRings } from '../../../src/core/metadata/cluster-view.js';
import { encodeSnapshot } from '../../../src/core/metadata/metadata-codec.js';
import { chooseTokens } from '../../../src/node/metadata/token-choice.js';
import { movesOf } from '../../../src/node/rebalance/plan-preview.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { allSteps } from '../../../src/stdx/steps.js';
import { naiveReplicas } from '../../support/ring/naive-ring.js';

const RUNS = { numRuns: 6 };

/** Clusters that need several batches of members and of ranges, and that one member leaves. */
const leaving = fc
  .tuple(fc.integer({ min: 34, max: 45 }), fc.nat(3), fc.nat(33))
  .map(([size, racks, leaver]) => {
    const state = largeCluster(size, 16);
    const members = state.members.map((one, at) => ({
      ...one,
      rack: `r${at % (racks + 1)}`,
      dc: at % 5 < 2 ? 'dc1' : 'dc2',
    }));
    const { nodeId } = members[leaver]!;
    return applied(
      { ...state, members },
      { kind: 'stage-leave', nodeId, isDead: false },
      { kind: 'begin-plan' },
    );
  });

it('rings built by interleaved steps and lookups match a naive walk', async () => {
  const order = fc.array(fc.nat(2), { maxLength: 60, size: 'max' });
  await fc.assert(
    fc.property(leaving, order, (state, turns) => {
      const view = clusterViewOf(state);
      const tasks = [
        placeRings(view),
        movesOf(view),
        placeRings(clusterViewOf(state, view)),
      ] as const;
      for (const turn of turns) tasks[turn]!.next();
      const staying = state.members.filter((one) => one.state === 'normal');
      const tokens = state.members.flatMap((one) => one.tokens).sort((a, b) => a - b);
      const pieces = tokens.map((token, range) => ({
        range,
        old: naiveReplicas(state.members, token, { dc1: 3, dc2: 3 }),
        next: naiveReplicas(staying, token, { dc1: 3, dc2: 3 }),
      }));
      const now = view.placementOf(state.namespaces[0]!);
      const after = view.planned?.placementOf(state.namespaces[0]!);
      expect(tokens.map((token) => now.replicaSetOf(token))).toEqual(pieces.map(({ old }) => old));
      expect(tokens.map((token) => after?.replicaSetOf(token))).toEqual(
        pieces.map(({ next }) => next),
      );
      const moved = pieces.filter(({ old, next }) => next.some((id) => !old.includes(id)));
      expect(allSteps(movesOf(view)).map((move) => move.pieces)).toEqual([moved]);
    }),
    RUNS,
  );
});

it('a snapshot encoded in steps is the canonical JSON of the state', async () => {
  await fc.assert(
    fc.property(leaving, (state) => {
      const snapshot = { ...state, clusterName: 'é],"minFormat":' };
      expect(utf8Decode(encodeSnapshot(snapshot))).toBe(
        canonicalJson({ format: state.minFormat, snapshot }),
      );
    }),
    RUNS,
  );
});

it('the hash of a ring and the tokens of a new node are those that release 0.3.0 computes', () => {
  const state = largeCluster(60);
  const joiner = { state, settings: state.settings, member: descriptorOf(60), vnodes: 4 };
  expect([
    clusterViewOf(state).ring.hash,
    ...allSteps(chooseTokens(joiner, new SeededRandom(1))),
  ]).toEqual(['2c365b66', 494252032, 558985216, 2367913984, 2542661632]);
});
