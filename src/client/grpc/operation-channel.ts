import { tracingChannel } from 'node:diagnostics_channel';
import type { OperationMessage, OperationTracer } from '../transport.js';

const channel = tracingChannel<OperationMessage>('kv:operation');

/** Publishes operations on `diagnostics_channel`. All copies of the library share the channel by its name. */
export const OPERATION_CHANNEL: OperationTracer = {
  isActive: () => channel.hasSubscribers,
  trace: (message, run) => channel.tracePromise(run, message),
};
