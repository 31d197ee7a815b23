import { beforeEach, describe, expect, it } from 'vitest';
import type { RecordDigest } from '../../../../src/core/messages.js';
import { ReadQuorum } from '../../../../src/node/coordinator/read-quorum.js';
import { planReadRepair } from '../../../../src/node/coordinator/write-back-plan.js';
import type { Requirement } from '../../../../src/node/routing/requirement.js';

const QUORUM: Requirement = {
  level: 'quorum',
  groups: [{ dc: undefined, needed: 2, members: [0, 1, 2] }],
};

function digest(ms: number, checksum = 1): RecordDigest {
  const version = { ms, logical: 0, writerHi: 0, writerLo: 1 };
  return { version, checksum, tombstone: false, expiresAtMs: undefined, sizeBytes: 3 };
}

let quorum: ReadQuorum;

beforeEach(() => {
  quorum = new ReadQuorum({ requirement: QUORUM, order: [2, 0, 1], wantsRecord: true }, 3);
  expect(quorum.next()).toEqual({
    kind: 'send',
    toSend: [
      { replica: 2, mode: 'value' },
      { replica: 0, mode: 'digest' },
    ],
  });
});

function markAllLate(): void {
  for (const replica of [0, 1, 2]) quorum.markLate(replica);
}

describe('a read quorum', () => {
  it('requests the value from a spare when the replica asked for it is silent', () => {
    quorum.recordReply(0, { digest: digest(1), full: false });
    expect(quorum.next()).toEqual({ kind: 'wait' });
    markAllLate();
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 1, mode: 'value' }] });
    quorum.recordReply(1, { digest: digest(1), full: true });
    expect(quorum.next()).toEqual({ kind: 'agreed', from: 1 });
  });

  it('requests a digest from a spare when it has the value and another replica is silent', () => {
    quorum.recordReply(2, { digest: digest(1), full: true });
    markAllLate();
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 1, mode: 'digest' }] });
  });

  it('still accepts a late reply', () => {
    quorum.recordReply(0, { digest: digest(1), full: false });
    markAllLate();
    quorum.next();
    quorum.recordReply(2, { digest: digest(1), full: true });
    expect(quorum.next()).toEqual({ kind: 'agreed', from: 2 });
  });

  it('requests the value from a replica that sent a digest when the first source fails', () => {
    quorum.recordReply(0, { digest: digest(1), full: false });
    quorum.lose(2);
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 1, mode: 'value' }] });
    quorum.recordReply(1, { digest: undefined, full: true });
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 0, mode: 'value' }] });
    quorum.recordReply(0, { digest: digest(1), full: true });
    expect(quorum.next()).toEqual({ kind: 'differ', newest: [0] });
  });

  it('discards the reply of a replica that later fails', () => {
    quorum.recordReply(2, { digest: digest(1), full: true });
    quorum.recordReply(0, { digest: digest(2), full: false });
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 0, mode: 'value' }] });
    quorum.lose(0);
    expect(quorum.readOf(0)).toBeUndefined();
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 1, mode: 'digest' }] });
    quorum.recordReply(1, { digest: digest(1), full: false });
    expect(quorum.next()).toEqual({ kind: 'agreed', from: 2 });
  });

  describe('whose only known holder of the newest version goes silent', () => {
    beforeEach(() => {
      quorum.recordReply(2, { digest: digest(1), full: true });
      quorum.recordReply(0, { digest: digest(2), full: false });
      expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 0, mode: 'value' }] });
      expect(quorum.next()).toEqual({ kind: 'wait' });
      markAllLate();
      expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 1, mode: 'value' }] });
      expect(quorum.next()).toEqual({ kind: 'wait' });
    });

    it('takes the record from a spare that holds it too', () => {
      quorum.recordReply(1, { digest: digest(2), full: true });
      expect(quorum.next()).toEqual({ kind: 'differ', newest: [1] });
    });

    it('uses the other replicas if they suffice, because that version never reached a quorum', () => {
      quorum.recordReply(1, { digest: digest(1), full: true });
      expect(quorum.next()).toEqual({ kind: 'agreed', from: 2 });
      expect(quorum.readOf(0)).toBeUndefined();
    });

    it('waits for that replica when there is no spare', () => {
      quorum.lose(1);
      expect(quorum.next()).toEqual({ kind: 'wait' });
      quorum.recordReply(0, { digest: digest(2), full: true });
      expect(quorum.next()).toEqual({ kind: 'differ', newest: [0] });
    });
  });

  it('requests the value from a replica with the same digest when one is silent and no spare is left', () => {
    const requirement: Requirement = {
      level: 'all',
      groups: [{ dc: undefined, needed: 3, members: [0, 1, 2] }],
    };
    quorum = new ReadQuorum({ requirement, order: [2, 0, 1], wantsRecord: true }, 3);
    quorum.next();
    quorum.recordReply(2, { digest: digest(1), full: true });
    quorum.recordReply(0, { digest: digest(2), full: false });
    quorum.recordReply(1, { digest: digest(2), full: false });
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 0, mode: 'value' }] });
    markAllLate();
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 1, mode: 'value' }] });
  });

  it('gathers every record of the newest version when their bytes differ', () => {
    quorum.recordReply(2, { digest: digest(5, 1), full: true });
    quorum.recordReply(0, { digest: digest(5, 2), full: false });
    expect(quorum.next()).toEqual({ kind: 'send', toSend: [{ replica: 0, mode: 'value' }] });
    quorum.recordReply(0, { digest: digest(5, 2), full: true });
    expect(quorum.next()).toEqual({ kind: 'differ', newest: [2, 0] });
  });
});

describe('read repair', () => {
  it('sends the winner to replicas that returned something else, and counts those that hold it', () => {
    const winner = digest(2);
    const { quorum: confirmations, targets } = planReadRepair({
      requirement: { level: 'all', groups: [{ dc: undefined, needed: 4, members: [0, 1, 2, 3] }] },
      reads: [
        { digest: winner, full: true },
        { digest: digest(1), full: false },
        undefined,
        { digest: undefined, full: false },
      ],
      winner,
    });
    expect(targets).toEqual([1, 3]);
    expect(confirmations.states).toEqual(['confirmed', 'pending', 'unsent', 'pending']);
  });

  it('finishes immediately when enough replicas already hold the winner', () => {
    const winner = digest(2);
    const { quorum: confirmations, targets } = planReadRepair({
      requirement: QUORUM,
      reads: [
        { digest: winner, full: true },
        { digest: winner, full: false },
        { digest: digest(1), full: false },
      ],
      winner,
    });
    expect(confirmations.verdict()).toBe('acknowledged');
    expect(targets).toEqual([2]);
  });
});
