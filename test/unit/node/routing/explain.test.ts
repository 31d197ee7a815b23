import { describe, expect, it } from 'vitest';
import type { DataReply } from '../../../../src/core/messages.js';
import {
  explainFailedRead,
  explainFailedWriteBack,
} from '../../../../src/node/coordinator/read-failure.js';
import { explainFailedWrite } from '../../../../src/node/coordinator/write-failure.js';
import { findUnavailable, unavailable } from '../../../../src/node/routing/explain.js';
import type {
  ReplicaOutcome,
  ReplicaLiveness,
} from '../../../../src/node/routing/replica-outcome.js';
import type { Requirement } from '../../../../src/node/routing/requirement.js';

const stamp = { ms: 1, logical: 0 };
const OK: DataReply = { kind: 'written', stamp };
const NO_SPACE: DataReply = { kind: 'failed', code: 'KV_DISK_FULL', message: 'nearly full' };
const FULL: DataReply = { kind: 'failed', code: 'KV_OVERLOADED', message: 'full' };
const CUT: DataReply = { kind: 'failed', code: 'KV_UNREACHABLE', message: 'reset' };

const quorumOf = (needed: number, members = [0, 1, 2]): Requirement => ({
  level: 'quorum',
  groups: [{ dc: undefined, needed, members }],
});

const replied = (name: string, reply: DataReply, tookMs = 1.2): ReplicaOutcome => ({
  kind: 'replied',
  name,
  reply,
  tookMs,
});
const pending = (name: string): ReplicaOutcome => ({ kind: 'pending', name, waitedMs: 2_000 });
const down = (name: string, forMs: number): ReplicaLiveness => ({ name, state: 'down', forMs });
const skipped = (name: string): ReplicaOutcome => ({
  kind: 'skipped',
  liveness: down(name, 192_000),
});

const failedWrite = (outcomes: readonly ReplicaOutcome[], timedOut = true) =>
  explainFailedWrite({
    requirement: quorumOf(2),
    outcomes,
    timedOut,
    earlierMayApply: false,
    supersededBy: undefined,
    reason: undefined,
  });

describe('an unavailable error', () => {
  const liveness: readonly ReplicaLiveness[] = [
    { name: 'n1', state: 'up', forMs: 60_000 },
    down('n2', 14_000),
    down('n3', 2_000),
  ];

  it('reports the required and live replica counts, and the state of each replica', () => {
    const requirement = quorumOf(2);
    const group = findUnavailable(requirement, [true, false, false]);
    if (group === undefined) throw new Error('one of two is not enough');
    const error = unavailable('write', group, liveness);
    expect(error.message).toBe(
      'unavailable: write needs 2 of 3 replicas, 1 is alive (n1 alive, n2 down 14s, n3 down 2.0s)',
    );
    expect(error).toMatchObject({ code: 'KV_UNAVAILABLE', outcome: 'not_applied' });
    expect(error.replicas).toEqual([
      { node: 'n1', state: 'up', detail: undefined },
      { node: 'n2', state: 'down', detail: '14s', downMs: 14_000 },
      { node: 'n3', state: 'down', detail: '2.0s', downMs: 2000 },
    ]);
  });

  it('names the data centre whose replicas are missing', () => {
    const groups = [
      { dc: 'east', needed: 1, members: [0] },
      { dc: 'west', needed: 2, members: [1, 2] },
    ];
    const group = findUnavailable({ level: 'each-quorum', groups }, [true, false, true]);
    expect(group?.dc).toBe('west');
    expect(group && unavailable('read', group, liveness).message).toContain(
      'read needs 2 of 2 replicas in data centre west, 0 are alive',
    );
  });

  it('names the owner set that is short while a key moves', () => {
    const groups = [
      { dc: undefined, needed: 2, members: [0, 1], of: 'old' },
      { dc: undefined, needed: 2, members: [0, 1, 2], of: 'next' },
    ] as const;
    const group = findUnavailable({ level: 'quorum', groups }, [true, true, false]);
    expect(group).toBeUndefined();
    const short = findUnavailable({ level: 'quorum', groups }, [true, false, true]);
    expect(short && unavailable('write', short, liveness).message).toContain(
      'write needs 2 of 2 old owners, 1 is alive (n1 alive, n2 down 14s)',
    );
    expect(unavailable('write', groups[1], liveness).message).toContain(
      'write needs 2 of 3 new owners, 1 is alive (n1 alive, n2 down 14s, n3 down 2.0s)',
    );
  });

  it('is not raised while every group can be satisfied', () => {
    expect(findUnavailable(quorumOf(2), [true, false, true])).toBeUndefined();
  });
});

describe('a failed write', () => {
  it('reports on timeout which replicas confirmed, which did not reply, and that it may still apply', () => {
    const error = failedWrite([replied('n1', OK), pending('n2'), skipped('n3')]);
    expect(error.message).toBe(
      'write timeout: quorum needs 2 of 3 replicas, 1 confirmed (n1 ok 1.2ms, n2 no answer in 2.0s, n3 down 3m12s); it may still apply; a retry is safe',
    );
    expect(error).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
  });

  it('is not applied if every replica rejected it', () => {
    const error = failedWrite([replied('n1', FULL), replied('n2', FULL), skipped('n3')], false);
    expect(error).toMatchObject({ code: 'KV_OVERLOADED', outcome: 'not_applied' });
    expect(error.message).toContain('it was not applied');
  });

  it('has an unknown outcome if the connection to a replica broke', () => {
    const outcomes = [replied('n1', FULL), replied('n2', CUT), skipped('n3')];
    expect(failedWrite(outcomes, false)).toMatchObject({
      code: 'KV_WRITE_TIMEOUT',
      outcome: 'unknown',
    });
  });

  it('is attributed to overload only if the level would otherwise have been met', () => {
    const partly = failedWrite([replied('n1', OK), replied('n2', FULL), pending('n3')], false);
    expect(partly).toMatchObject({ code: 'KV_OVERLOADED', outcome: 'unknown' });
    // The write did not wait for n3, so n3 is not reported as slow.
    expect(partly.message).toContain('n3 pending 2.0s)');
    const silent = failedWrite([replied('n1', FULL), pending('n2'), pending('n3')]);
    expect(silent.code).toBe('KV_WRITE_TIMEOUT');
  });

  it('is attributed to full disks only if the level would otherwise have been met', () => {
    const full = failedWrite(
      [replied('n1', NO_SPACE), replied('n2', NO_SPACE), skipped('n3')],
      false,
    );
    expect(full).toMatchObject({ code: 'KV_DISK_FULL', outcome: 'not_applied' });
    expect(full.message).toContain(
      'disk full: quorum needs 2 of 3 replicas, 0 confirmed (n1 disk full',
    );
    const partly = failedWrite([replied('n1', OK), replied('n2', NO_SPACE), skipped('n3')], false);
    expect(partly).toMatchObject({ code: 'KV_DISK_FULL', outcome: 'unknown' });
    const silent = failedWrite([replied('n1', NO_SPACE), pending('n2'), pending('n3')]);
    expect(silent.code).toBe('KV_WRITE_TIMEOUT');
  });

  it('has an unknown outcome if an earlier attempt may have applied', () => {
    const error = explainFailedWrite({
      requirement: quorumOf(2),
      outcomes: [replied('n1', FULL), replied('n2', FULL), replied('n3', FULL)],
      timedOut: false,
      earlierMayApply: true,
      supersededBy: undefined,
      reason: 'a newer version exists',
    });
    expect(error.outcome).toBe('unknown');
    expect(error.message).toContain('; a newer version exists; it may still apply');
  });

  it('that the client can restamp reports the newer version and whether it may still apply', () => {
    const newer = { ...stamp, writerHi: 0, writerLo: 7 };
    const beaten: DataReply = { kind: 'superseded', version: newer, stamp };
    const superseded = (outcomes: readonly ReplicaOutcome[]) =>
      explainFailedWrite({
        requirement: quorumOf(2),
        outcomes,
        timedOut: false,
        earlierMayApply: false,
        supersededBy: newer,
        reason: 'a newer version exists',
      });
    const clean = superseded([replied('n1', beaten), replied('n2', beaten), skipped('n3')]);
    expect(clean).toMatchObject({
      code: 'KV_SUPERSEDED',
      outcome: 'not_applied',
      supersededBy: newer,
    });
    expect(clean.message).toMatch(
      /^superseded: quorum needs 2 of 3 replicas, 0 confirmed .*; a newer version exists; it was not applied$/,
    );
    // Overload is not the cause: a retry with the same version would be superseded again.
    const partly = superseded([replied('n1', OK), replied('n2', beaten), replied('n3', FULL)]);
    expect(partly).toMatchObject({ code: 'KV_SUPERSEDED', outcome: 'unknown' });
    expect(partly.message).toMatch(/; it may still apply on some replicas$/);
  });
});

describe('a failed read', () => {
  const value: DataReply = { kind: 'value', record: undefined, stamp };
  const corrupt: DataReply = { kind: 'corrupt' };
  const failedRead = (outcomes: readonly ReplicaOutcome[], timedOut = true) =>
    explainFailedRead({ requirement: quorumOf(2), outcomes, timedOut });

  it('reports on timeout which replicas replied', () => {
    const error = failedRead([replied('n1', value), pending('n2'), skipped('n3')]);
    expect(error.code).toBe('KV_READ_TIMEOUT');
    expect(error.message).toBe(
      'read timeout: quorum needs 2 of 3 replicas, 1 answered (n1 ok 1.2ms, n2 no answer in 2.0s, n3 down 3m12s)',
    );
  });

  it('is attributed to its cause: corruption, overload or a timeout', () => {
    expect(
      failedRead([replied('n1', value), replied('n2', corrupt), skipped('n3')], false).code,
    ).toBe('KV_CORRUPT');
    expect(failedRead([replied('n1', value), replied('n2', FULL), skipped('n3')], false).code).toBe(
      'KV_OVERLOADED',
    );
    expect(failedRead([replied('n1', corrupt), pending('n2'), pending('n3')]).code).toBe(
      'KV_READ_TIMEOUT',
    );
    expect(
      failedRead([replied('n1', value), replied('n2', CUT), skipped('n3')], false),
    ).toMatchObject({
      code: 'KV_READ_TIMEOUT',
      message: expect.stringMatching(/^read failed: /) as unknown,
    });
  });

  it('reports when read repair could not write the newest version', () => {
    const outcomes = [replied('n1', value), replied('n2', OK), pending('n3')];
    expect(
      explainFailedWriteBack('repair', { requirement: quorumOf(2), outcomes, timedOut: true })
        .message,
    ).toMatch(
      /^read timeout: the replicas differ, and the newest version could not be written to 2 of 3 replicas before answering/,
    );
  });
});
