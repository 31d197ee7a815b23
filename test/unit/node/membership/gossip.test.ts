import { describe, expect, it } from 'vitest';
import { GOSSIP_LIMITS } from '../../../../src/core/gossip-limits.js';
import {
  ControlReply as WireReply,
  ControlRequest as WireRequest,
} from '../../../../src/generated/kv/peer/v1/peer.js';
import { formatAddresses } from '../../../../src/node/membership/address-fact.js';
import {
  beat,
  newEndpoint,
  stateFact,
  type EndpointState,
} from '../../../../src/node/membership/endpoint-state.js';
import { EndpointTable } from '../../../../src/node/membership/endpoint-table.js';
import { deltaBytes, digestBytes } from '../../../../src/node/membership/gossip-size.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  heartbeatsIn,
  makeDigests,
} from '../../../../src/node/membership/gossip.js';

const idOf = (i: number): string => i.toString(16).padStart(16, '0');

/** Builds a realistic endpoint (address, release, epoch, status) that is `beats` heartbeats old. */
function endpoint(i: number, beats = 1): EndpointState {
  let state = beat(newEndpoint({ nodeId: idOf(i), boot: 40, nonce: 'f'.repeat(16) }));
  const ports = {
    host: `node-${i}.storage.example`,
    clientPort: 7401,
    peerPort: 8401,
    httpPort: 9401,
  };
  state = stateFact(state, 'address', formatAddresses(ports));
  state = stateFact(state, 'release', '0.1.0');
  state = stateFact(state, 'epoch', '1044');
  state = stateFact(state, 'status', 'running');
  for (let round = 0; round < beats; round++) state = beat(state);
  return state;
}

/**
 * Builds a table of `size` nodes, each `beats` heartbeats old, with no state for those in
 * `without`.
 */
function table(
  self: number,
  size: number,
  { beats = 1, without = new Set<number>() } = {},
): EndpointTable {
  const made = new EndpointTable(endpoint(self, beats));
  const ids = Array.from({ length: size }, (_, i) => i);
  made.admitOnly(new Set(ids.map(idOf)));
  const known = ids.filter((i) => i !== self && !without.has(i));
  applyDeltas(
    made,
    known.map((i) => endpoint(i, beats)),
    0,
  );
  return made;
}

const OLD = 1000;
const turn = { rotation: 17, round: OLD };

function wireBytes(response: ReturnType<typeof replyToDigests>): number {
  const deltas = response.deltas.map((delta) => ({ ...delta, facts: [...delta.facts] }));
  const value = { deltas, wanted: [...response.wanted], wallMs: 1.7e12 };
  return WireReply.encode({ id: 77, body: { $case: 'gossipDeltas', value } }).finish().length;
}

describe('a gossip message', () => {
  it('stays under 64 KiB with 1000 nodes, however much has changed', () => {
    const [old, fresh] = [table(1, 1000), table(2, 1000, { beats: 9 })];
    const empty = table(3, 1000, { without: new Set(Array.from({ length: 1000 }, (_, i) => i)) });
    for (const [initiating, responding] of [
      [old, fresh],
      [fresh, old],
      [empty, fresh],
      [fresh, empty],
    ] as const) {
      const digests = makeDigests(initiating, turn);
      const value = { ...digests, digests: [...digests.digests], wallMs: 1.7e12 };
      const body = { $case: 'gossipDigests', value } as const;
      const request = WireRequest.encode({ id: 77, remainingMs: 2000, body }).finish();
      expect(request.length).toBeLessThanOrEqual(GOSSIP_LIMITS.messageBytes);
      const response = replyToDigests(responding, { ...digests, from: initiating.selfId }, turn);
      expect(wireBytes(response)).toBeLessThanOrEqual(GOSSIP_LIMITS.messageBytes);
      applyDeltas(initiating, response.deltas, OLD);
      const last = { deltas: deltasFor(initiating, response.wanted, turn), wanted: [] };
      expect(wireBytes(last)).toBeLessThanOrEqual(GOSSIP_LIMITS.messageBytes);
    }
  });

  it('has a size estimate that matches the wire encoding, for any text and number', () => {
    const delta: EndpointState = {
      nodeId: idOf(5),
      boot: 4_294_967_295,
      nonce: 'ab'.repeat(8),
      heartbeat: 300,
      facts: [
        { name: 'release', value: 'größer €, 𝒳 and \ud800 alone', version: 128 },
        { name: 'long', value: 'x'.repeat(1000), version: 1 },
      ],
    };
    const request = { deltas: [delta], wanted: [] };
    const encoded = wireBytes(request) - wireBytes({ deltas: [], wanted: [] });
    expect(deltaBytes(delta)).toBeGreaterThanOrEqual(encoded);
    expect(deltaBytes(delta)).toBeLessThanOrEqual(encoded + 8);
    const digest = { nodeId: idOf(5), boot: 16_384, version: 127 };
    const digestEncoded =
      wireBytes({ deltas: [], wanted: [digest] }) - wireBytes({ deltas: [], wanted: [] });
    expect(digestBytes(digest)).toBe(digestEncoded);
  });

  it('carries the local state and state changes before plain heartbeats', () => {
    const [old, fresh] = [table(1, 1000), table(2, 1000, { beats: 9 })];
    const changed = stateFact(endpoint(700, 9), 'epoch', '1045');
    applyDeltas(fresh, [changed], OLD);
    const response = replyToDigests(
      fresh,
      { ...makeDigests(old, turn), from: old.selfId },
      {
        ...turn,
        budgetBytes: 600,
      },
    );
    expect(response.deltas.slice(0, 2).map((delta) => delta.nodeId)).toEqual([idOf(2), idOf(700)]);
  });

  it('rotates through the heartbeats when not all fit', () => {
    const [old, fresh] = [table(1, 100), table(2, 100, { beats: 9 })];
    const seen = new Set<string>();
    for (let rotation = 0; rotation < 100; rotation += 7) {
      const received = { ...makeDigests(old, turn), from: old.selfId };
      const response = replyToDigests(fresh, received, { rotation, round: OLD, budgetBytes: 1000 });
      expect(response.deltas.length).toBeLessThan(20);
      for (const delta of response.deltas) seen.add(delta.nodeId);
    }
    expect(seen.size).toBe(100);
  });

  it('rotates through the requests for newer states when not all fit', () => {
    const [old, fresh] = [table(1, 100), table(2, 100, { beats: 9 })];
    const seen = new Set<string>();
    for (let rotation = 0; rotation < 100; rotation += 7) {
      const received = { ...makeDigests(fresh, turn), from: fresh.selfId };
      const response = replyToDigests(old, received, { rotation, round: OLD, budgetBytes: 1000 });
      expect(response.wanted.length).toBeLessThan(30);
      for (const { nodeId } of response.wanted) seen.add(nodeId);
    }
    // This includes the node's own state: a newer version of it reveals an old disk image or a
    // clone.
    expect(seen.size).toBe(100);
  });

  it('lists local and recently changed digests first when not all fit, and rotates the rest', () => {
    const large = table(1, 4000);
    applyDeltas(large, [stateFact(endpoint(3999), 'epoch', '1045')], OLD);
    const seen = new Set<string>();
    for (let rotation = 0; rotation < 4000; rotation += 1000) {
      const { digests, complete } = makeDigests(large, { rotation, round: OLD });
      expect(complete).toBe(false);
      expect(
        digests
          .slice(0, 2)
          .map((digest) => digest.nodeId)
          .toSorted(),
      ).toEqual([idOf(1), idOf(3999)]);
      for (const digest of digests) seen.add(digest.nodeId);
    }
    expect(seen.size).toBe(4000);
  });

  it('pushes recent changes to a node that sent partial digests', () => {
    const [initiating, responding] = [table(1, 10), table(2, 10)];
    applyDeltas(responding, [stateFact(endpoint(7), 'epoch', '1045')], OLD);
    const part = { digests: [{ nodeId: idOf(3), boot: 40, version: 6 }], complete: false };
    const response = replyToDigests(responding, { ...part, from: initiating.selfId }, turn);
    expect(response.deltas.map((delta) => delta.nodeId)).toEqual([idOf(7)]);
    const whole = replyToDigests(
      responding,
      { ...part, complete: true, from: initiating.selfId },
      turn,
    );
    expect(whole.deltas).toHaveLength(9);
  });
});

describe('applying deltas', () => {
  it('does not store the state of non-members, but returns it', () => {
    const own = table(1, 3);
    const applied = applyDeltas(own, [endpoint(9)], 0);
    expect(applied.changes).toEqual([]);
    expect(applied.unknown).toEqual([endpoint(9)]);
    expect(own.size).toBe(3);
  });

  it('requests the state of an unknown sender, but not of unknown nodes that it mentions', () => {
    const own = table(1, 3);
    const digests = [7, 8].map((i) => ({ nodeId: idOf(i), boot: 1, version: 4 }));
    const response = replyToDigests(own, { digests, complete: true, from: idOf(8) }, turn);
    expect(response.wanted).toEqual([{ nodeId: idOf(8), boot: 0, version: 0 }]);
  });

  it("never changes the local state, but returns the peers' version of it", () => {
    const own = table(1, 3);
    const before = own.self();
    const clone = { ...before, nonce: 'e'.repeat(16), heartbeat: 99 };
    const applied = applyDeltas(own, [clone], 0);
    expect(applied.aboutSelf).toEqual([clone]);
    expect(own.self()).toBe(before);
  });

  it('drops the state of a node that is no longer admitted', () => {
    const own = table(1, 3);
    own.admitOnly(new Set([idOf(2)]));
    expect(own.get(idOf(0))).toBeUndefined();
    expect(own.get(idOf(2))).toEqual(endpoint(2));
    expect(own.self()).toEqual(endpoint(1));
  });

  it('ignores and counts malformed deltas', () => {
    const own = table(1, 3);
    const fact = { name: 'epoch', value: '7', version: 90 };
    const wrong: EndpointState[] = [
      { ...endpoint(2), heartbeat: -1 },
      { ...endpoint(2), boot: 1.5 },
      { ...endpoint(2), facts: [{ ...fact, version: NaN }] },
      { ...endpoint(2), facts: [{ ...fact, value: 'x'.repeat(GOSSIP_LIMITS.factBytes + 1) }] },
      {
        ...endpoint(2),
        facts: Array.from({ length: GOSSIP_LIMITS.facts + 1 }, (_, i) => ({
          ...fact,
          name: `f${i}`,
        })),
      },
    ];
    expect(applyDeltas(own, wrong, 0)).toMatchObject({ changes: [], malformed: wrong.length });
    expect(own.get(idOf(2))).toEqual(endpoint(2));
  });

  it('distinguishes a restart, a heartbeat and a changed fact', () => {
    const own = table(1, 3);
    const known = endpoint(2);
    const change = (delta: EndpointState) => {
      const [first] = applyDeltas(own, [delta], 0).changes;
      return {
        started: first?.started,
        beat: first?.beat,
        facts: first?.facts.map((fact) => fact.name),
      };
    };
    expect(change(beat(known))).toEqual({ started: false, beat: true, facts: [] });
    expect(change(stateFact(beat(known), 'epoch', '9'))).toEqual({
      started: false,
      beat: false,
      facts: ['epoch'],
    });
    const again = stateFact(newEndpoint({ ...known, boot: 41 }), 'status', 'running');
    expect(change(again)).toEqual({ started: true, beat: false, facts: ['status'] });
    expect(applyDeltas(own, [known], 0).changes).toEqual([]);
  });
});

describe('the heartbeat in a digest', () => {
  const known = endpoint(1);
  const digestsOf = (state: EndpointState) => new EndpointTable(beat(beat(state))).digests();

  it('equals the delta that a request would fetch', () => {
    const [ahead, behind] = [table(0, 5, { beats: 4 }), table(1, 5)];
    const fetched = deltasFor(ahead, behind.digests(), { rotation: 0, round: 100 });
    expect(fetched).toHaveLength(5);
    expect(heartbeatsIn(behind, ahead.digests())).toEqual(fetched);
    expect(heartbeatsIn(ahead, ahead.digests())).toEqual([]);
  });

  it.each([
    ['follows a fact that the receiver lacks', stateFact(known, 'epoch', '1045')],
    ['is from another boot', { ...known, boot: 41 }],
    ['is from a clone', { ...known, nonce: 'e'.repeat(16) }],
  ])('is not taken if it %s', (_, state) => {
    expect(heartbeatsIn(table(0, 2), digestsOf(known))).toHaveLength(1);
    expect(heartbeatsIn(table(0, 2), digestsOf(state))).toEqual([]);
  });
});
