import { describe, expect, it } from 'vitest';
import {
  FailureDetector,
  type Diagnosis,
  type ProbeTicket,
  type Transition,
} from '../../../../src/node/membership/failure-detector.js';
import { assert } from '../../../../src/stdx/assert.js';

const TICK = 250;

/** A detector that monitors node `a`, ticks regularly and records its transitions as text. */
class Recorder {
  readonly detector = new FailureDetector(0);
  readonly events: string[] = [];
  nowMs = 0;
  #dueMs = TICK;

  constructor(ids: readonly string[] = ['a']) {
    this.detector.watchOnly(new Set(ids), 0);
  }

  /** Advances time, with or without a heartbeat from `a` each second. */
  pass(durationMs: number, beats: boolean): void {
    const endMs = this.nowMs + durationMs;
    while (this.nowMs < endMs) {
      this.nowMs += TICK;
      this.observe();
      if (beats && this.nowMs % 1000 === 0)
        this.record(this.detector.heartbeat('a', false, this.nowMs));
      for (const transition of this.detector.tick(this.nowMs)) this.record(transition);
    }
  }

  /** Stalls the local event loop. */
  stall(durationMs: number): void {
    this.nowMs += durationMs;
    this.observe();
  }

  observe(): void {
    this.detector.observeTimer(this.#dueMs, this.nowMs);
    this.#dueMs = this.nowMs + TICK;
  }

  diagnosis(): Diagnosis {
    const diagnosis = this.detector.diagnose('a', this.nowMs);
    assert(diagnosis !== undefined, 'a is monitored');
    return diagnosis;
  }

  beginProbe(): ProbeTicket {
    const [ticket] = this.detector.beginProbes(1, this.nowMs);
    assert(ticket !== undefined, 'a probe was due');
    return ticket;
  }

  record(transition: Transition | undefined): void {
    if (transition === undefined) return;
    const at = (this.nowMs / 1000).toFixed(2);
    this.events.push(`${at} ${transition.nodeId} ${transition.event.message}`);
  }
}

describe('the failure detector', () => {
  it('treats an unmonitored node as down and a new one as suspect', () => {
    const { detector } = new Recorder();
    expect(detector.stateOf('a')).toBe('suspect');
    expect(detector.stateOf('b')).toBe('down');
    expect(detector.heartbeat('b', true, 0)).toBeUndefined();
    expect(detector.diagnose('b', 0)).toBeUndefined();
  });

  it('suspects after 3.5 s of silence and counts the age from the last heartbeat', () => {
    const recorder = new Recorder();
    recorder.pass(30_000, true);
    recorder.pass(4_000, false);
    expect(recorder.events).toEqual(['1.00 a up', '33.50 a suspected (phi 1.5, silent 3.5 s)']);
    expect(recorder.detector.diagnose('a', recorder.nowMs)).toMatchObject({
      liveness: 'suspect',
      forMs: 500,
      silentMs: 4000,
      reason: 'phi 1.5, silent 3.5 s',
    });
  });

  it('waits longer for a node with rare heartbeats, and does not count an outage as an interval', () => {
    const recorder = new Recorder();
    const beatEvery = (intervalMs: number, count: number): void => {
      for (let i = 0; i < count; i++) {
        recorder.pass(intervalMs, false);
        recorder.record(recorder.detector.heartbeat('a', false, recorder.nowMs));
      }
    };
    beatEvery(3000, 40);
    expect(recorder.events).toHaveLength(1);
    recorder.pass(9_000, false);
    expect(recorder.detector.stateOf('a')).toBe('up');
    recorder.pass(100_000, false);
    expect(recorder.detector.stateOf('a')).toBe('suspect');
    const { phi } = recorder.diagnosis();
    recorder.record(recorder.detector.heartbeat('a', true, recorder.nowMs));
    expect(recorder.detector.stateOf('a')).toBe('up');
    recorder.pass(3000, false);
    expect(recorder.diagnosis().phi).toBeCloseTo((phi / 109_000) * 3000, 2);
  });

  it('does not suspect a node for silence during a local stall', () => {
    const recorder = new Recorder();
    recorder.pass(10_000, true);
    recorder.stall(30_000);
    for (const transition of recorder.detector.tick(recorder.nowMs)) recorder.record(transition);
    expect(recorder.detector.stateOf('a')).toBe('up');
    expect(recorder.diagnosis().silentMs).toBe(250);
    // With no heartbeat after the stall, the node is still suspected, but later than usual.
    recorder.pass(8_000, false);
    expect(recorder.events.at(-1)).toMatch(/suspected \(phi 2\.\d, silent [56]\.\d s\)/);
  });

  it('discards a probe round that a stall interrupted', () => {
    const recorder = new Recorder();
    recorder.pass(3_000, true);
    recorder.pass(6_500, false);
    const ticket = recorder.beginProbe();
    expect(ticket).toEqual({ nodeId: 'a', startedMs: 9500 });
    recorder.stall(3_000);
    expect(recorder.detector.probeFailed(ticket, 3, recorder.nowMs)).toBeUndefined();
    expect(recorder.detector.stateOf('a')).toBe('suspect');
    for (const verdict of [undefined, undefined, 'down']) {
      const again = recorder.beginProbe();
      const transition = recorder.detector.probeFailed(again, 3, recorder.nowMs + 600);
      expect(transition?.to).toBe(verdict);
      recorder.nowMs += 1_000;
    }
  });

  it('limits concurrent probes, and probes the longest-silent node first', () => {
    const recorder = new Recorder(['a', 'b', 'c']);
    recorder.detector.heartbeat('b', false, 100);
    recorder.nowMs = 100;
    recorder.pass(10_000, false);
    expect(recorder.detector.beginProbes(2, recorder.nowMs).map((ticket) => ticket.nodeId)).toEqual(
      ['a', 'c'],
    );
    expect(recorder.detector.beginProbes(2, recorder.nowMs).map((ticket) => ticket.nodeId)).toEqual(
      ['b'],
    );
    expect(recorder.detector.beginProbes(2, recorder.nowMs)).toEqual([]);
  });

  it('drops a node that is no longer monitored, and starts a new one with no silence', () => {
    const recorder = new Recorder();
    recorder.pass(60_000, false);
    recorder.detector.watchOnly(new Set(['b']), recorder.nowMs);
    expect(recorder.detector.stateOf('a')).toBe('down');
    expect(recorder.detector.diagnose('b', recorder.nowMs)).toMatchObject({
      liveness: 'suspect',
      silentMs: 0,
    });
    expect(recorder.detector.probeSucceeded('a', recorder.nowMs)).toBeUndefined();
    expect(recorder.detector.markLeft('a', 'stops', recorder.nowMs)).toBeUndefined();
  });
});
