import { KvError } from '../../core/errors.js';
import type { DataReply } from '../../core/messages.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import { slotOf, tokenOf } from '../../core/ring/token.js';
import type {
  PartitionQuestion,
  SerialAnswer,
  SerialRequest,
} from '../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Clock } from '../../env/clock.js';
import type { Recovery } from '../repair/recovery.js';
import type { HlcService, MetadataService } from '../services.js';
import type { Acceptor } from './acceptor.js';
import type { Lanes } from './lanes.js';
import type { RangeState } from './range-state.js';

export interface SerialReplicaParts {
  readonly clock: Clock;
  readonly hlc: HlcService;
  readonly metadata: MetadataService;
  readonly readiness: { failure(): KvError | undefined };
  readonly recovery: () => Pick<Recovery, 'hasLost'>;
  readonly isOwned: (address: PartitionAddress) => boolean;
  readonly lanes: Lanes;
  readonly acceptor: Acceptor;
  readonly ranges: RangeState;
  readonly execute: (
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ) => void;
}

/** Fences serial requests by placement epoch and passes them to their partition's lane. */
export class SerialReplica {
  readonly #parts: SerialReplicaParts;

  constructor(parts: SerialReplicaParts) {
    this.#parts = parts;
  }

  /** Serves a request whose epoch this node has applied. Calls `done` exactly once. */
  handle(request: SerialRequest, deadlineMs: number, done: (reply: DataReply) => void): void {
    void this.#answer(request, deadlineMs).then(
      (answer) => {
        // A handover may already have read this node, so a vote in flight must not count.
        done(this.fenceOf(request) ?? { kind: 'serial', stamp: this.#parts.hlc.read(), answer });
      },
      (error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        done(this.fenceOf(request) ?? { kind: 'failed', code: error.code, message: error.message });
      },
    );
  }

  /** Returns the reply for a request from before the last placement change. Decisions stay valid. */
  fenceOf({ epoch, question: { kind } }: SerialRequest): DataReply | undefined {
    const now = this.#parts.metadata.current()?.metadata;
    if (now === undefined || epoch >= now.placementEpoch || kind === 'commit' || kind === 'forward')
      return undefined;
    return { kind: 'fenced', epoch: now.epoch };
  }

  async #answer(request: SerialRequest, deadlineMs: number): Promise<SerialAnswer> {
    const { acceptor, ranges, lanes, clock, execute, isOwned } = this.#parts;
    const { namespace, key: partition, question } = request;
    if (!acceptor.isOpen) await acceptor.open();
    if (this.fenceOf(request) !== undefined) throw moved();
    switch (question.kind) {
      case 'forward':
        return await new Promise((resolve) => {
          execute(question.request, deadlineMs - clock.monotonicMs(), (result) => {
            resolve({ kind: 'result', result });
          });
        });
      case 'list-open':
      case 'list-heads':
      case 'list-receipts':
      case 'adopt':
        return await ranges.answer(namespace, question);
      case 'inspect':
      case 'prepare':
      case 'accept':
      case 'commit':
      case 'fetch': {
        const address = { namespace, token: tokenOf(partition), partition };
        if (!isOwned(address)) throw moved();
        const lane = lanes.of(address);
        const waits = lane.isBusy;
        return await lane.inTurn(() => {
          if (waits && (!isOwned(address) || this.fenceOf(request) !== undefined)) throw moved();
          this.#admit(address, question, deadlineMs);
          return acceptor.answer(lane, question);
        });
      }
    }
  }

  #admit(
    { namespace, token }: PartitionAddress,
    { kind, isUnanimous }: PartitionQuestion,
    deadlineMs: number,
  ): void {
    const { readiness, recovery, clock } = this.#parts;
    // After a failed write, the disk may hold a vote that memory does not show.
    const failure = readiness.failure();
    if (failure !== undefined) throw failure;
    if (kind === 'commit') return;
    if (clock.monotonicMs() > deadlineMs)
      throw new KvError('KV_READ_TIMEOUT', 'the request timed out waiting for its partition');
    if (isUnanimous === true && kind !== 'fetch') return;
    const slot = slotOf(token);
    if (recovery().hasLost(namespace, [{ from: slot, to: slot + 1 }]))
      throw new KvError(
        'KV_NOT_READY',
        'this node lost data in this range and has not recovered it yet',
      );
  }
}

function moved(): KvError {
  return new KvError('KV_EPOCH_CHANGED', 'the owners of the partition have changed');
}
