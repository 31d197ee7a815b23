import { describe, it } from 'vitest';
import { NoteReplica } from '../../../src/node/feed/note-replica.js';
import { NoteSource } from '../../../src/node/feed/note-source.js';
import { RecentKeys } from '../../../src/node/feed/recent-keys.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { NoteLog } from '../../../src/store/feed/note-log.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

const RUN = { feed: true, nodes: 3, clients: 2, minutes: 0.2, faults: [], seeds: 3 } as const;
const LATE_LOSSES = ['n1', 'n2'].map((node, at) => ({
  atMs: 6_000 + 5_000 * at,
  fault: { kind: 'restore', node, ageMs: 100 } as const,
}));

describe('the simulator catches a change feed', () => {
  it('that notes no deletions', async () => {
    const plant = inMethod(
      NoteLog.prototype,
      'derive',
      (right) =>
        function (this: NoteLog, changes) {
          return right.call(
            this,
            changes.filter(({ after }) => after?.tombstone === false),
          );
        },
    );
    await expectCaught({ plant, rule: 'feed-differs', ...RUN });
  });

  it('that notes no expiries, although the clocks are later set back', async () => {
    const plant = inMethod(
      NoteLog.prototype,
      'derive',
      (right) =>
        function (this: NoteLog, changes) {
          return right.call(
            this,
            changes.filter(
              ({ after }) => after?.tombstone !== true || after.expiresAtMs === undefined,
            ),
          );
        },
    );
    // The run ends with the step back, so that no later expiry gives the bug away.
    const scenario = parseScenario('nodes 3\nminutes 0.5\nat 25s clock of nodes +1h');
    await expectCaught({ plant, rule: 'feed-differs', feed: true, seeds: 3, ...scenario });
  });

  it('that hides a gap, and goes on from now', async () => {
    const plant = inMethod(
      NoteReplica.prototype,
      'handle',
      (right) =>
        async function (this: NoteReplica, request, remainingMs) {
          const reply = await right.call(this, request, remainingMs);
          const { body } = request;
          if (reply.kind !== 'noted' || !reply.isLost || body.kind !== 'notes') return reply;
          return await right.call(
            this,
            { ...request, body: { ...body, after: undefined } },
            remainingMs,
          );
        },
    );
    // The feeds of these seeds keep their notes for 15 s.
    await expectCaught({ plant, rule: 'feed-differs', ...RUN, minutes: 0.5, seeds: [4, 8] });
  });

  it.each([
    ['', {}],
    // The feed of this seed keeps its notes for 15 s.
    [', in a run with a short history', { seeds: [4], minutes: 0.1 }],
    [', before two nodes lose theirs', { seeds: [1], faults: LATE_LOSSES }],
  ])('that reports a gap though it has every note%s', async (_when, run) => {
    const plant = inMethod(NoteReplica.prototype, 'handle', (right) => {
      let count = 0;
      return async function (this: NoteReplica, request, remainingMs) {
        const reply = await right.call(this, request, remainingMs);
        const isWrong = reply.kind === 'noted' && reply.entries.length > 0 && ++count <= 20;
        return isWrong ? { ...reply, isLost: true } : reply;
      };
    });
    await expectCaught({ plant, rule: 'feed-false-gap', ...RUN, ...run });
  });

  it('that takes the open writes of transactions for changes', async () => {
    const plant = inMethod(
      NoteSource.prototype,
      'add',
      (right) =>
        function (this: NoteSource, reply, isKnown) {
          const open = { ...reply.until, atMs: 0, notes: reply.open };
          const entries = [...reply.entries, open];
          right.call(this, { ...reply, entries, open: new Uint8Array(0) }, isKnown);
        },
    );
    await expectCaught({ plant, rule: 'feed-differs', ...RUN, mode: 'bank', clients: 4 });
  });

  it('that delivers a state which it read earlier', async () => {
    const plant = inMethod(RecentKeys.prototype, 'add', (right) => {
      const first = new Map<string, object>();
      return function (this: RecentKeys, ...[name, state, note]) {
        const isNew = right.call(this, name, state, note);
        if (!first.has(name)) first.set(name, { ...state.change });
        else if (note.ms % 2 === 0) Object.assign(state.change, first.get(name));
        return isNew;
      };
    });
    await expectCaught({ plant, rule: 'feed-went-back', ...RUN, seeds: 10 });
  });
});
