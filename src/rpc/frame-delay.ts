import type { ProtoWriter } from './wire/proto-writer.js';

/** `sent_at` is the first field of a frame: its tag, its length, and milliseconds as u48be. */
const FIELD = 15;
const TAG = (FIELD << 3) | 2;
const TIME_BYTES = 6;
export const SENT_AT_BYTES = 2 + TIME_BYTES;
/** A lasting change of the offset, as after a frozen machine, is forgotten after two such periods. */
const PERIOD_MS = 1_000;
/** The most that two monotonic clocks drift apart. */
const DRIFT = 1e-3;

const time = Buffer.alloc(TIME_BYTES);

/** Starts a frame with its sender's monotonic time. */
export function writeSentAt(writer: ProtoWriter, nowMs: number): void {
  time.writeUIntBE(Math.floor(nowMs), 0, TIME_BYTES);
  writer.bytesAlways(FIELD, time);
}

/**
 * Measures how much longer a frame was on its way than the quickest ones before it. Timeouts travel as
 * durations, so a frame looks new even if its sender was paused between packing and sending it.
 */
export class FrameDelay {
  /** The smallest difference between the two clocks, in this period and in the last one with frames. */
  #offsetMs = Infinity;
  #earlierOffsetMs = Infinity;
  #periodMs = -Infinity;
  #delayMs = 0;

  /** Returns the delay of a frame. One without a time may be a further part of the one before it. */
  of(frame: Buffer, nowMs: number): number {
    const ageMs = nowMs - this.#periodMs;
    if (frame.length < SENT_AT_BYTES || frame[0] !== TAG || frame[1] !== TIME_BYTES)
      return ageMs < PERIOD_MS ? this.#delayMs : 0;
    if (ageMs >= PERIOD_MS) {
      this.#earlierOffsetMs = this.#offsetMs + DRIFT * ageMs;
      this.#offsetMs = Infinity;
      this.#periodMs = nowMs;
    }
    const offsetMs = nowMs - frame.readUIntBE(2, TIME_BYTES);
    this.#offsetMs = Math.min(this.#offsetMs, offsetMs);
    return (this.#delayMs = offsetMs - Math.min(this.#offsetMs, this.#earlierOffsetMs));
  }
}
