import { describe, expect, it } from 'vitest';
import {
  evaluate,
  livenessOf,
  reasonOf,
  initialSuspicion,
  wantsProbe,
  type Evidence,
  type Suspicion,
} from '../../../../src/node/membership/suspicion.js';

const UP: Suspicion = { kind: 'up', sinceMs: 0 };

/** A transcript line: a time in seconds and the evidence. */
type Line = readonly [seconds: number, evidence: Evidence];

/** Returns the state after each line, such as `4.0 silence: suspect, suspected (...)`. */
function transcript(start: Suspicion, lines: readonly Line[]): string {
  let suspicion = start;
  return lines
    .map(([seconds, evidence]) => {
      const { next, event } = evaluate(suspicion, evidence, seconds * 1000);
      suspicion = next;
      const reported = event === undefined ? '' : `, ${event.severity}: ${event.message}`;
      return `${seconds.toFixed(1)} ${evidence.kind}: ${livenessOf(next)}${reported}`;
    })
    .join('\n');
}

const silence = (seconds: number): Evidence => ({
  kind: 'silence',
  phi: seconds / 2.3026,
  silentMs: seconds * 1000,
  suspectPhi: 1.5,
});
const probing = (seconds: number): Evidence => ({ kind: 'probing', silentMs: seconds * 1000 });
const probeFailed = (begun: number, silent: number, indirect = 3): Evidence => ({
  kind: 'unanswered',
  startedMs: begun * 1000,
  silentMs: silent * 1000,
  indirect,
});
const heartbeat: Evidence = { kind: 'heartbeat' };
const responded: Evidence = { kind: 'answered' };
const stopping: Evidence = { kind: 'left', how: 'stops' };

describe('suspicion', () => {
  it('goes from up to suspect to down by silence and unanswered probes, and back by two heartbeats', () => {
    const lines: Line[] = [
      [3.4, silence(3.4)],
      [3.7, silence(3.7)],
      [3.7, probing(3.7)],
      [4.8, probeFailed(3.7, 4.8)],
      [4.8, probing(4.8)],
      [5.9, probeFailed(4.8, 5.9)],
      [6.1, probing(6.1)],
      [6.1, silence(6.1)],
      [6.6, probeFailed(6.1, 6.6)],
      [60, silence(60)],
      [190, heartbeat],
      [198.6, heartbeat],
      [199, heartbeat],
    ];
    expect(transcript(UP, lines)).toMatchInlineSnapshot(`
      "3.4 silence: up
      3.7 silence: suspect, warn: suspected (phi 1.6, silent 3.7 s)
      3.7 probing: suspect
      4.8 unanswered: suspect
      4.8 probing: suspect
      5.9 unanswered: suspect
      6.1 probing: suspect
      6.1 silence: suspect
      6.6 unanswered: down, bad: down: silent 6.6 s, no reply to 3 probe rounds
      60.0 silence: down
      190.0 heartbeat: down
      198.6 heartbeat: up, info: up again after 3m12s
      199.0 heartbeat: up"
    `);
  });

  it('does not mark a node down whose heartbeat arrived during the last probe', () => {
    const lines: Line[] = [
      [3.7, silence(3.7)],
      [3.7, probing(3.7)],
      [4.8, probeFailed(3.7, 4.8)],
      [4.8, probing(4.8)],
      [5.9, probeFailed(4.8, 5.9)],
      [6.1, probing(6.1)],
      [7, heartbeat],
      [7.1, probeFailed(6.1, 0.1)],
    ];
    expect(transcript(UP, lines)).toMatch(/7.1 unanswered: suspect$/);
  });

  it('clears immediately on a probe reply from a suspect node, but not from a down node', () => {
    const lines: Line[] = [
      [3.7, silence(3.7)],
      [3.7, probing(3.7)],
      [4, responded],
      [4.2, probeFailed(3.7, 0.2)],
      [8, silence(4)],
      [8, probing(4)],
      [8.5, probeFailed(8, 4.5)],
      [9, probing(5)],
      [9.5, probeFailed(9, 5.5)],
      [10.5, probing(6.5)],
      [11, probeFailed(10.5, 7)],
      [12, responded],
    ];
    expect(transcript(UP, lines)).toMatchInlineSnapshot(`
      "3.7 silence: suspect, warn: suspected (phi 1.6, silent 3.7 s)
      3.7 probing: suspect
      4.0 answered: up, info: up again after 300ms
      4.2 unanswered: up
      8.0 silence: suspect, warn: suspected (phi 1.7, silent 4.0 s)
      8.0 probing: suspect
      8.5 unanswered: suspect
      9.0 probing: suspect
      9.5 unanswered: suspect
      10.5 probing: suspect
      11.0 unanswered: down, bad: down: silent 7.0 s, no reply to 3 probe rounds
      12.0 answered: down"
    `);
  });

  it('does not mark a node down on probes that started before the silence was long enough', () => {
    const lines: Line[] = [
      [3.7, silence(3.7)],
      [3.7, probing(3.7)],
      [4.7, probeFailed(3.7, 4.7)],
      [4.8, probing(4.8)],
      [5.8, probeFailed(4.8, 5.8)],
      [5.9, probing(5.9)],
      [7, probeFailed(5.9, 7)],
    ];
    expect(transcript(UP, lines)).toContain('7.0 unanswered: suspect');
  });

  it('does not mark a node down after only two probe rounds, however long the silence', () => {
    const lines: Line[] = [
      [10, silence(10)],
      [10, probing(10)],
      [11, probeFailed(10, 11)],
      [11.1, probing(11.1)],
      [12.2, probeFailed(11.1, 12.2)],
      [12.3, probing(12.3)],
      [13.4, probeFailed(12.3, 13.4)],
    ];
    expect(transcript(UP, lines)).toMatch(
      /11.0 unanswered: suspect\n.*\n12.2 unanswered: suspect\n.*\n13.4 unanswered: down/,
    );
  });

  it('resets the probe round count after a reply or a local stall', () => {
    const failing: Line[] = [
      [10, silence(10)],
      [10, probing(10)],
      [11, probeFailed(10, 11)],
      [11.1, probing(11.1)],
      [12.2, probeFailed(11.1, 12.2)],
    ];
    for (const interruption of [responded, { kind: 'stalled' } as const]) {
      const lines: Line[] = [
        ...failing,
        [12.3, interruption],
        [20, silence(8)],
        [20, probing(8)],
        [21, probeFailed(20, 9)],
      ];
      expect(transcript(UP, lines)).toContain('21.0 unanswered: suspect');
    }
  });

  it('does not mark a node down on probes that a local stall interrupted', () => {
    const lines: Line[] = [
      [3.7, silence(3.7)],
      [3.7, probing(3.7)],
      [4.8, probeFailed(3.7, 4.8)],
      [4.8, probing(4.8)],
      [5.9, probeFailed(4.8, 5.9)],
      [6.5, probing(6.5)],
      [11, { kind: 'stalled' }],
      [11, probeFailed(6.5, 6.5)],
    ];
    expect(transcript(UP, lines)).toContain('11.0 unanswered: suspect');
  });

  it('clears after two heartbeats from a suspect node, or one from a node not seen before', () => {
    const lines: Line[] = [
      [3.7, silence(3.7)],
      [3.8, heartbeat],
      [4.8, heartbeat],
    ];
    expect(transcript(UP, lines)).toMatch(/3.8 heartbeat: suspect\n4.8 heartbeat: up/);
    expect(transcript(initialSuspicion(0), [[0.4, heartbeat]])).toBe('0.4 heartbeat: up, info: up');
  });

  it('treats a node not seen since startup as suspect, then as down with that reason', () => {
    const lines: Line[] = [
      [0.2, probing(0.2)],
      [1.3, probeFailed(0.2, 1.3)],
      [1.3, probing(1.3)],
      [2.4, probeFailed(1.3, 2.4)],
      [6.2, probing(6.2)],
      [7.3, probeFailed(6.2, 7.3, 1)],
    ];
    expect(reasonOf(initialSuspicion(0))).toBe('not seen yet');
    expect(transcript(initialSuspicion(0), lines)).toMatchInlineSnapshot(`
      "0.2 probing: suspect
      1.3 unanswered: suspect
      1.3 probing: suspect
      2.4 unanswered: suspect
      6.2 probing: suspect
      7.3 unanswered: down, bad: down: not seen since start, 7.3 s, no reply to 3 probe rounds"
    `);
  });

  it('marks a node down immediately, and only once, when it announces that it is stopping', () => {
    const lines: Line[] = [
      [10, stopping],
      [11, stopping],
    ];
    expect(transcript(UP, lines)).toBe(
      '10.0 left: down, warn: down: it is stopping\n11.0 left: down',
    );
  });

  it('raises no warning for a removed node', () => {
    expect(transcript(UP, [[10, { kind: 'left', how: 'removed' }]])).toBe(
      '10.0 left: down, info: down: removed from the cluster',
    );
  });

  it('probes immediately, then each second, and again when the silence allows a verdict', () => {
    const suspect = (probe: {
      startedMs: number;
      silentMs: number;
      running: boolean;
    }): Suspicion => ({
      kind: 'suspect',
      sinceMs: 0,
      reason: '',
      freshHeartbeats: 0,
      probe: { ...probe, failed: 1 },
    });
    expect(wantsProbe(initialSuspicion(0), { nowMs: 250, silentMs: 250 })).toBe(true);
    expect(wantsProbe(UP, { nowMs: 9000, silentMs: 9000 })).toBe(false);
    const ended = suspect({ startedMs: 4000, silentMs: 4000, running: false });
    expect(wantsProbe(ended, { nowMs: 4900, silentMs: 4900 })).toBe(false);
    expect(wantsProbe(ended, { nowMs: 5000, silentMs: 5000 })).toBe(true);
    expect(
      wantsProbe(suspect({ startedMs: 4000, silentMs: 4000, running: true }), {
        nowMs: 9000,
        silentMs: 9000,
      }),
    ).toBe(false);
    const justBefore = suspect({ startedMs: 5900, silentMs: 5900, running: false });
    expect(wantsProbe(justBefore, { nowMs: 6000, silentMs: 6000 })).toBe(true);
  });
});
