import type { EventEmitter } from 'node:events';
import { LIMITS } from '../core/limits.js';
import { FrameJoiner } from './frame-joiner.js';
import { divertReads, http2StreamOf } from './grpc-internals/http2-objects.js';

/** The prefix of a gRPC message, `compressed u8 | length u32be`, for one without bytes. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/**
 * Receives the long response of a unary call as parts, each a list of whole fields in the buffer of
 * one socket read. gRPC would copy it into one buffer, from which each value must be copied again,
 * and a program with a small heap would spend most of its time collecting them (ADR 0015).
 *
 * gRPC gets an empty message in its place. As with `FrameChannel`, it gets the real one if that is
 * compressed or oversized, or if the call's stream is hidden.
 */
export class ResponseParts {
  #parts: readonly Buffer[] | undefined;

  /** Returns the parts of the response, given the message that gRPC has delivered. */
  of(message: Buffer): readonly Buffer[] {
    return this.#parts ?? [message];
  }

  /** Call it as soon as the call has started. */
  watch(call: EventEmitter): void {
    call.once('metadata', () => {
      const stream = http2StreamOf(call);
      const read = this.#reader((rest) => giveBack?.(rest));
      const giveBack = stream && divertReads(stream, read);
    });
  }

  #reader(handBack: (rest: Buffer) => void): (chunk: Buffer) => void {
    const joiner = new FrameJoiner(LIMITS.grpcReceiveBytes);
    let missingBytes: number | undefined;
    return (chunk) => {
      const at = missingBytes === undefined ? EMPTY_MESSAGE.length : 0;
      missingBytes ??= chunk.length >= at && chunk[0] === 0 ? chunk.readUInt32BE(1) : Infinity;
      if (missingBytes > LIMITS.grpcReceiveBytes) {
        handBack(chunk);
        return;
      }
      const part = chunk.subarray(at, at + missingBytes);
      missingBytes -= part.length;
      joiner.add(part);
      if (missingBytes > 0) return;
      this.#parts = joiner.finish();
      handBack(Buffer.concat([EMPTY_MESSAGE, chunk.subarray(at + part.length)]));
    };
  }
}
