import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { EndpointDelta } from '../../../src/core/messages.js';
import {
  beat,
  mergeEndpoints,
  newEndpoint,
  stateFact,
  versionOf,
  type EndpointState,
} from '../../../src/node/membership/endpoint-state.js';
import { EndpointTable } from '../../../src/node/membership/endpoint-table.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  makeDigests,
} from '../../../src/node/membership/gossip.js';
import { gossipBytes } from '../../../src/node/membership/gossip-size.js';

const NODE = '00000000000000aa';

/**
 * Any state of one endpoint, reachable or not. The properties must hold regardless of its history.
 */
const anyState = fc
  .record({
    boot: fc.integer({ min: 1, max: 3 }),
    nonce: fc.constantFrom('a', 'b'),
    heartbeat: fc.integer({ min: 0, max: 6 }),
    facts: fc.uniqueArray(
      fc.record({
        name: fc.constantFrom('epoch', 'address', 'status', 'sequence'),
        value: fc.constantFrom('x', 'y'),
        version: fc.integer({ min: 1, max: 6 }),
      }),
      { selector: (fact) => fact.name, maxLength: 4 },
    ),
  })
  // Merging with an empty state puts the facts in canonical order.
  .map((parts): EndpointState =>
    mergeEndpoints(newEndpoint({ nodeId: NODE, boot: 0, nonce: '' }), { nodeId: NODE, ...parts }),
  );

describe('merging endpoint states', () => {
  it('is commutative', async () => {
    await fc.assert(
      fc.property(anyState, anyState, (a, b) => {
        expect(mergeEndpoints(a, b)).toEqual(mergeEndpoints(b, a));
      }),
    );
  });

  it('is associative', async () => {
    await fc.assert(
      fc.property(anyState, anyState, anyState, (a, b, c) => {
        const left = mergeEndpoints(mergeEndpoints(a, b), c);
        expect(left).toEqual(mergeEndpoints(a, mergeEndpoints(b, c)));
      }),
    );
  });

  it('is idempotent and returns the same object if nothing changed', async () => {
    await fc.assert(
      fc.property(anyState, anyState, (a, b) => {
        const both = mergeEndpoints(a, b);
        expect(mergeEndpoints(both, a)).toBe(both);
        expect(mergeEndpoints(both, b)).toBe(both);
      }),
    );
  });
});

/**
 * A change that an endpoint makes to its own state. A restart drops the facts and resets the
 * version to 1.
 */
type OwnStep = 'beat' | 'restart' | { readonly name: string; readonly value: string };

const ownStep: fc.Arbitrary<OwnStep> = fc.oneof(
  fc.constant('beat' as const),
  { weight: 1, arbitrary: fc.constant('restart' as const) },
  {
    weight: 4,
    arbitrary: fc.record({
      name: fc.constantFrom('epoch', 'address', 'status', 'sequence'),
      value: fc.string({ maxLength: 40 }),
    }),
  },
);

function after(own: EndpointState, step: OwnStep): EndpointState {
  if (step === 'beat') return beat(own);
  if (step === 'restart') return beat(newEndpoint({ ...own, boot: own.boot + 1 }));
  return stateFact(own, step.name, step.value);
}

/** Returns the part of a state that a peer at `version` can know. */
function upTo(state: EndpointState, version: number): EndpointState {
  return {
    ...state,
    heartbeat: state.heartbeat <= version ? state.heartbeat : 0,
    facts: state.facts.filter((fact) => fact.version <= version),
  };
}

/**
 * Whether `known` is a valid view of the owner's state `moment` up to `version`. It must contain
 * everything up to that version. Facts that the owner updated later may be stale or missing.
 */
function isStateOf(known: EndpointState, moment: EndpointState, version: number): boolean {
  const cut = upTo(moment, version);
  const restated = new Set(
    moment.facts.filter((fact) => fact.version > version).map((fact) => fact.name),
  );
  const held = upTo(known, version).facts.filter((fact) => !restated.has(fact.name));
  const heartbeat = moment.heartbeat > version || known.heartbeat === cut.heartbeat;
  return heartbeat && textOf(held) === textOf(cut.facts);
}

function textOf(facts: EndpointState['facts']): string {
  return facts
    .map(({ name, value, version }) => JSON.stringify([name, value, version]))
    .sort()
    .join();
}

const IDS = ['01', '02', '03', '04'].map((tail) => tail.padStart(16, '0'));

function tables(): EndpointTable[] {
  return IDS.map((nodeId) => {
    const table = new EndpointTable(beat(newEndpoint({ nodeId, boot: 1, nonce: 'n' })));
    table.admitOnly(new Set(IDS));
    return table;
  });
}

interface Meeting {
  readonly from: number;
  readonly to: number;
  readonly rotation: number;
  readonly budgetBytes: number;
  /** How many of the three messages arrive. */
  readonly arrive: number;
}

const meeting = fc.record({
  from: fc.nat(3),
  to: fc.nat(3),
  rotation: fc.nat(10),
  budgetBytes: fc.integer({ min: 260, max: 600 }),
  arrive: fc.nat(3),
});

function meet([a, b]: readonly [EndpointTable, EndpointTable], how: Meeting): number[] {
  const sizes: number[] = [];
  const turn = { rotation: how.rotation, round: 0, budgetBytes: how.budgetBytes };
  const sent = (
    digests: Parameters<typeof gossipBytes>[0],
    deltas: readonly EndpointDelta[],
  ): void => void sizes.push(gossipBytes(digests, deltas));
  const digests = makeDigests(a, turn);
  sent(digests.digests, []);
  if (how.arrive < 1) return sizes;
  const response = replyToDigests(b, { ...digests, from: a.selfId }, turn);
  sent(response.wanted, response.deltas);
  if (how.arrive < 2) return sizes;
  applyDeltas(a, response.deltas, 0);
  const deltas = deltasFor(a, response.wanted, turn);
  sent([], deltas);
  if (how.arrive === 3) applyDeltas(b, deltas, 0);
  return sizes;
}

const history = fc.array(
  fc.oneof(
    fc.record({ kind: fc.constant('own' as const), node: fc.nat(3), step: ownStep }),
    fc.record({ kind: fc.constant('meet' as const), meeting }),
  ),
  // Use long histories, because short ones truncate and lose no messages.
  { maxLength: 60, size: 'max' },
);

describe('reconciliation by digests and deltas', () => {
  it('never skips a version, even if messages are truncated or lost', async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const all = tables();
        // Every state each endpoint has had, by boot.
        const truth = new Map<string, EndpointState[]>();
        const record = (state: EndpointState): void => {
          const key = `${state.nodeId}/${state.boot}`;
          truth.set(key, [...(truth.get(key) ?? []), state]);
        };
        for (const table of all) record(table.self());
        for (const step of steps) {
          if (step.kind === 'own') {
            const table = all[step.node]!;
            table.setSelf(after(table.self(), step.step), 0);
            record(table.self());
          } else if (step.meeting.from !== step.meeting.to) {
            const { from, to } = step.meeting;
            const sizes = meet([all[from]!, all[to]!], step.meeting);
            for (const size of sizes) expect(size).toBeLessThanOrEqual(step.meeting.budgetBytes);
          }
        }
        for (const table of all) {
          for (const known of table.states()) {
            const ever = truth.get(`${known.nodeId}/${known.boot}`) ?? [];
            const version = versionOf(known);
            expect(ever.some((moment) => isStateOf(known, moment, version))).toBe(true);
          }
        }
      }),
      { numRuns: 300 },
    );
  });

  it('converges after enough exchanges between all pairs', async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const all = tables();
        for (const step of steps) {
          if (step.kind === 'own') {
            const table = all[step.node]!;
            table.setSelf(after(table.self(), step.step), 0);
          } else if (step.meeting.from !== step.meeting.to) {
            meet([all[step.meeting.from]!, all[step.meeting.to]!], step.meeting);
          }
        }
        for (let rotation = 0; rotation < 24; rotation++) {
          for (const a of all) {
            for (const b of all) {
              const how = { from: 0, to: 0, rotation, budgetBytes: 500, arrive: 3 };
              if (a !== b) meet([a, b], how);
            }
          }
        }
        for (const owner of all)
          for (const table of all) expect(table.get(owner.selfId)).toEqual(owner.self());
      }),
      { numRuns: 100 },
    );
  });

  it('gives the same table if deltas are reordered or duplicated', async () => {
    await fc.assert(
      fc.property(
        fc.array(anyState, { maxLength: 8 }),
        fc.array(fc.nat(), { minLength: 16, maxLength: 16 }),
        (deltas, places) => {
          const observer = (): EndpointTable => {
            const table = new EndpointTable(newEndpoint({ nodeId: IDS[0]!, boot: 1, nonce: 'n' }));
            table.admitOnly(new Set([NODE]));
            return table;
          };
          const [inOrder, shuffled] = [observer(), observer()];
          applyDeltas(inOrder, deltas, 0);
          const keyed = [...deltas, ...deltas].map((delta, at) => [places[at]!, delta] as const);
          for (const [, delta] of keyed.toSorted(([a], [b]) => a - b))
            applyDeltas(shuffled, [delta], 0);
          expect(shuffled.get(NODE)).toEqual(inOrder.get(NODE));
        },
      ),
    );
  });
});
