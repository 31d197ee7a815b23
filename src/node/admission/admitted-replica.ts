import type { DataReply, DataRequest } from '../../core/messages.js';
import { payloadBytes } from '../../core/operations.js';
import { requestBodyBytes } from '../../core/serial/serial-messages.js';
import { oversizedReply } from '../../core/siblings/oversized-set.js';
import type { ReplicaService } from '../services.js';
import { REQUEST_OVERHEAD_BYTES, type ByteBudget } from './byte-budget.js';

/**
 * Admission control for peer requests: a request over the budget is rejected immediately, with no
 * side effects.
 */
export class AdmittedReplica implements ReplicaService {
  readonly #replica: ReplicaService;
  readonly #budget: ByteBudget;

  constructor(replica: ReplicaService, budget: ByteBudget) {
    this.#replica = replica;
    this.#budget = budget;
  }

  handle(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void {
    const sizeBytes = sizeOf(request);
    if (!this.#budget.admit(sizeBytes)) {
      const { message } = this.#budget.overloaded('the replica');
      done({ kind: 'failed', code: 'KV_OVERLOADED', message });
      return;
    }
    this.#replica.handle(request, remainingMs, (reply) => {
      this.#budget.release(sizeBytes);
      done(reply.kind === 'value' ? (oversizedReply(reply.record) ?? reply) : reply);
    });
  }
}

function sizeOf(request: DataRequest): number {
  if (request.kind === 'serial') {
    const { body } = request;
    return (
      REQUEST_OVERHEAD_BYTES +
      (body.kind === 'forward' ? payloadBytes(body.request) : requestBodyBytes(body))
    );
  }
  if (request.kind === 'assign')
    return REQUEST_OVERHEAD_BYTES + request.key.length + request.write.length;
  const recordBytes = request.kind === 'write' ? request.record.length : 0;
  return REQUEST_OVERHEAD_BYTES + request.key.length + recordBytes;
}
