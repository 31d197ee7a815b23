import type { ServiceError } from '@grpc/grpc-js';
import { KvError } from '../core/errors.js';
import type { WatchTick } from '../core/views/event-views.js';
import { AdminService, type WatchTick as TickMessage } from '../generated/kv/v1/admin.js';
import { formatAddress } from '../stdx/address.js';
import type { Connection } from './connection.js';
import { BadFrame } from './wire/bad-frame.js';
import { tickFromMessage } from './wire/gossip-message.js';

/**
 * Streams watch ticks at the consumer's rate, and returns when `signal` aborts.
 * @throws KvError if the stream closes first
 */
export async function* watchTicks(
  connection: Connection,
  intervalMs: number,
  signal: AbortSignal,
): AsyncGenerator<WatchTick, void, undefined> {
  const aborted = (): boolean => signal.aborted;
  if (aborted()) return;
  // The field is an unsigned integer of 32 bits.
  const wholeMs = Math.min(Math.max(0, Math.ceil(intervalMs)), 2 ** 32 - 1);
  const request = { intervalMs: wholeMs, brief: true };
  const { call, dial } = connection.serverStream(AdminService.watch, request);
  const cancel = (): void => {
    call.cancel();
  };
  signal.addEventListener('abort', cancel);
  // The final cancel emits an error after the loop below has stopped listening.
  call.on('error', () => undefined);
  try {
    const messages: AsyncIterable<TickMessage> = call;
    for await (const message of messages) {
      if (aborted()) return;
      yield tickFromMessage(message);
    }
    if (!aborted()) throw unreachable(connection, 'the node closed the watch');
  } catch (error) {
    if (!aborted()) throw watchError(connection, call, error);
  } finally {
    signal.removeEventListener('abort', cancel);
    dial.cancel();
    call.cancel();
  }
}

function watchError(connection: Connection, call: object, error: unknown): unknown {
  if (isServiceError(error)) return connection.errorOf(call, error);
  if (error instanceof BadFrame) return unreachable(connection, error.message);
  return error;
}

function unreachable(connection: Connection, why: string): KvError {
  return new KvError('KV_UNREACHABLE', `${formatAddress(connection.target)}: ${why}`);
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && 'code' in error && 'metadata' in error;
}
