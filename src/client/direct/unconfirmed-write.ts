import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { OperationContext } from '../operations/operation-context.js';
import { PartHeader, PartRequest } from './direct-part.js';
import type { DirectPlan, DirectQuorums } from './direct-quorums.js';
import type { PartTally } from './part-tally.js';

interface AcknowledgedWrite {
  readonly plan: DirectPlan;
  readonly tally: PartTally;
  /** Any of its parts. */
  readonly part: PartRequest;
}

/** Waits for the replicas that an acknowledged write did not need. Each that misses it gets a hint. */
export class UnconfirmedWrite {
  readonly #context: OperationContext;
  readonly #quorums: DirectQuorums;
  readonly #write: AcknowledgedWrite;
  /** The parts and hints that have not ended. */
  #open: number;

  constructor(context: OperationContext, quorums: DirectQuorums, write: AcknowledgedWrite) {
    const { tally, part } = write;
    this.#context = context;
    this.#quorums = quorums;
    this.#write = write;
    this.#open = tally.states.length - tally.count('served');
    part.keepKey();
    quorums.beginUnconfirmedWrite();
    tally.states.forEach((state, replica) => {
      if (state === 'failed' || state === 'superseded') this.ended(replica);
    });
  }

  /** Follows the end of a part. If it has failed, the holders of the write are asked in turn to keep a hint. */
  ended(replica: number, holders = this.#write.tally.replicasIn('served')): void {
    const { plan, tally, part } = this.#write;
    const [holder] = holders;
    if (tally.states[replica] !== 'failed' || holder === undefined || this.#context.isClosed()) {
      if (--this.#open === 0) this.#quorums.endUnconfirmedWrite();
      return;
    }
    const header = new PartHeader('hint', plan, part.direct.nowMs);
    header.missed = plan.nodes[replica]!.nodeId;
    const { request } = new PartRequest(part.request, 'exists', header);
    plan.connections[holder]!.operate(request, LIMITS.requestMs, (result) => {
      const isKept = !(result instanceof KvError) && result.direct?.declined === undefined;
      this.ended(replica, isKept ? [] : holders.slice(1));
    });
  }
}
