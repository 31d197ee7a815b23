import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { RecordDigest } from '../../../src/core/messages.js';
import {
  ReadQuorum,
  type ReadToSend,
  type ReadStep,
} from '../../../src/node/coordinator/read-quorum.js';
import { compareDigests, sameDigest } from '../../../src/node/coordinator/record-digest.js';
import type { Requirement } from '../../../src/node/routing/requirement.js';
import {
  arbitraryDigest,
  arbitraryRequirement,
} from '../../support/coordinator/arbitrary-quorums.js';

/**
 * A replica's behaviour on its first and later requests: which digest it returns, or whether it
 * fails.
 */
interface Script {
  readonly first: RecordDigest | undefined;
  readonly later: RecordDigest | undefined;
  readonly losesFirst: boolean;
  readonly losesLater: boolean;
}

interface Case {
  readonly replicas: number;
  readonly requirement: Requirement;
  readonly order: readonly number[];
  readonly wantsRecord: boolean;
  readonly scripts: readonly Script[];
  /**
   * For each turn, which pending request completes, or whether all pending requests are marked
   * late.
   */
  readonly choices: readonly { readonly pick: number; readonly silence: boolean }[];
}

const script = fc
  .record({
    first: arbitraryDigest,
    second: arbitraryDigest,
    losesFirst: fc.boolean(),
    losesLater: fc.boolean(),
  })
  .map(({ first, second, ...rest }): Script => {
    // A replica's version never decreases.
    const later = compareDigests(second, first) > 0 ? second : first;
    return { first, later, ...rest };
  });

const scenes: fc.Arbitrary<Case> = fc.integer({ min: 1, max: 5 }).chain((replicas) =>
  fc.record({
    replicas: fc.constant(replicas),
    requirement: arbitraryRequirement(replicas),
    order: fc.shuffledSubarray(
      Array.from({ length: replicas }, (_, i) => i),
      { minLength: 0 },
    ),
    wantsRecord: fc.boolean(),
    scripts: fc.array(script, { minLength: replicas, maxLength: replicas }),
    choices: fc.array(fc.record({ pick: fc.nat(20), silence: fc.boolean() }), {
      minLength: 30,
      maxLength: 30,
    }),
  }),
);

interface Run {
  readonly end: ReadStep;
  readonly sent: readonly ReadToSend[];
  /** The last reply of each replica. Omits replicas that failed, never replied or were ignored. */
  readonly replies: ReadonlyMap<number, { digest: RecordDigest | undefined; full: boolean }>;
  readonly lost: ReadonlySet<number>;
  /** Whether a replica became late after its reply, when another's reply was already ignored. */
  readonly isLateTwice: boolean;
}

/** Runs a scene to completion and tracks the replies independently of the state machine. */
function play(scenario: Case): Run {
  const machine = new ReadQuorum(scenario, scenario.replicas);
  const open: ReadToSend[] = [];
  const sent: ReadToSend[] = [];
  const replies = new Map<number, { digest: RecordDigest | undefined; full: boolean }>();
  const lost = new Set<number>();
  const hasReplied = new Set<number>();
  /** Replicas that returned a digest and were then marked late on a follow-up request. */
  const lateWithRecord = new Set<number>();
  let isLateTwice = false;
  for (let turn = 0; turn < 200; turn++) {
    const { pick, silence } = scenario.choices[turn] ?? { pick: 0, silence: false };
    const step = machine.next();
    if (step.kind === 'send') {
      for (const call of step.toSend) {
        expect(scenario.order).toContain(call.replica);
        expect(open.map(({ replica }) => replica)).not.toContain(call.replica);
        expect(lost).not.toContain(call.replica);
        open.push(call);
      }
      sent.push(...step.toSend);
      continue;
    }
    // Once the others form a quorum, their digests stay ignored even if more replicas become late.
    const isPrompt = (replica: number): boolean =>
      replies.has(replica) && !lateWithRecord.has(replica);
    if (isMet(scenario.requirement, isPrompt))
      for (const late of lateWithRecord) replies.delete(late);
    if (step.kind !== 'wait') return { end: step, sent, replies, lost, isLateTwice };
    if (silence) {
      // Replicas become late together or one at a time.
      for (const { replica } of pick % 2 === 0 ? open : open.slice(0, 1)) {
        machine.markLate(replica);
        if (!replies.has(replica)) continue;
        isLateTwice ||= [...lateWithRecord].some((late) => !replies.has(late));
        lateWithRecord.add(replica);
      }
      continue;
    }
    expect(open.length, 'a waiting read has a pending request').toBeGreaterThan(0);
    for (const call of open.splice(pick % open.length, 1)) deliver(call);
  }
  return expect.unreachable('a read finishes after a bounded number of replies');

  function deliver({ replica, mode }: ReadToSend): void {
    const { first, later, losesFirst, losesLater } = scenario.scripts[replica]!;
    const again = hasReplied.has(replica);
    hasReplied.add(replica);
    lateWithRecord.delete(replica);
    if (again ? losesLater : losesFirst) {
      machine.lose(replica);
      replies.delete(replica);
      lost.add(replica);
      return;
    }
    const replicaRead = { digest: again ? later : first, full: mode === 'value' };
    machine.recordReply(replica, replicaRead);
    replies.set(replica, replicaRead);
  }
}

function isMet({ groups }: Requirement, who: (replica: number) => boolean): boolean {
  return groups.every(({ members, needed }) => members.filter(who).length >= needed);
}

function check(scenario: Case, run: Run): void {
  const { end, lost, replies } = run;
  const digests = [...replies.values()].map(({ digest }) => digest);
  const equal = digests.every((digest) => sameDigest(digest, digests[0]));
  switch (end.kind) {
    case 'agreed': {
      expect(isMet(scenario.requirement, (replica) => replies.has(replica))).toBe(true);
      expect(equal).toBe(true);
      if (scenario.wantsRecord && digests[0] !== undefined) expect(end.from).toBeDefined();
      if (end.from !== undefined) expect(replies.get(end.from)).toMatchObject({ full: true });
      return;
    }
    case 'differ': {
      expect(isMet(scenario.requirement, (replica) => replies.has(replica))).toBe(true);
      expect(equal).toBe(false);
      const newest = digests.reduce((a, b) => (compareDigests(a, b) >= 0 ? a : b));
      const held = end.newest.map((replica) => replies.get(replica));
      for (const replicaRead of held) expect(replicaRead).toMatchObject({ full: true });
      const wanted = digests.filter((digest) => compareDigests(digest, newest) === 0);
      for (const digest of wanted)
        expect(held.some((replicaRead) => sameDigest(replicaRead?.digest, digest))).toBe(true);
      return;
    }
    case 'impossible': {
      const alive = (replica: number): boolean =>
        scenario.order.includes(replica) && !lost.has(replica);
      expect(isMet(scenario.requirement, alive)).toBe(false);
      return;
    }
    case 'send':
    case 'wait':
      expect.unreachable(`the read finished with ${end.kind}`);
  }
}

describe('a read quorum', () => {
  it('keeps ignoring a late replica when a second one becomes late', () => {
    const holding = (ms?: number): Script => {
      const version = { ms: ms ?? 0, logical: 0, writerHi: 0, writerLo: 1 };
      const digest = {
        version,
        checksum: 0,
        tombstone: false,
        expiresAtMs: undefined,
        sizeBytes: 1,
      };
      const held = ms === undefined ? undefined : digest;
      return { first: held, later: held, losesFirst: false, losesLater: false };
    };
    const scenario: Case = {
      replicas: 5,
      requirement: {
        level: 'quorum',
        groups: [{ dc: undefined, needed: 2, members: [0, 1, 2, 3, 4] }],
      },
      order: [1, 0, 2, 4],
      wantsRecord: false,
      scripts: [holding(), { ...holding(), losesFirst: true }, holding(2), holding(), holding(1)],
      choices: Array.from({ length: 13 }, (_, turn) => ({
        pick: 0,
        silence: [3, 5, 9, 12].includes(turn),
      })),
    };
    const run = play(scenario);
    expect(run.isLateTwice).toBe(true);
    check(scenario, run);
  });

  it('reaches the correct result under any schedule of replies, failures and delays', async () => {
    const ends = new Set<string>();
    await fc.assert(
      fc.property(scenes, (scenario) => {
        const run = play(scenario);
        ends.add(run.end.kind);
        check(scenario, run);
      }),
      { numRuns: 5000 },
    );
    // Check that the scenes covered every result.
    expect([...ends].sort()).toEqual(['agreed', 'differ', 'impossible']);
  });

  it('queries only the replicas it needs, and one for the record, if none fails or is late', async () => {
    const faultFree = scenes.map((scenario): Case => ({
      ...scenario,
      order: Array.from({ length: scenario.replicas }, (_, i) => i),
      scripts: scenario.scripts.map((each) => ({
        ...each,
        later: each.first,
        losesFirst: false,
        losesLater: false,
      })),
      choices: scenario.choices.map((each) => ({ ...each, silence: false })),
    }));
    await fc.assert(
      fc.property(faultFree, (scenario) => {
        const { sent, end } = play(scenario);
        const needed = scenario.requirement.groups.reduce((sum, group) => sum + group.needed, 0);
        const distinct = new Set(sent.map(({ replica }) => replica)).size;
        expect(distinct).toBeLessThanOrEqual(needed);
        // Overlapping groups may be satisfied before the request for the record completes.
        if (scenario.requirement.groups.length > 1) return;
        expect(distinct).toBe(needed);
        if (end.kind !== 'agreed') return;
        const records = sent.filter(({ mode }) => mode === 'value').length;
        expect(records).toBe(scenario.wantsRecord ? 1 : 0);
      }),
      { numRuns: 2000 },
    );
  });
});
