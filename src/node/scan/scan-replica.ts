import { KvError } from '../../core/errors.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import type { PageRequestBody, PageReply } from '../../core/scan/scan-messages.js';
import type { Clock } from '../../env/clock.js';
import type { Recovery } from '../repair/recovery.js';
import type { SerialServices } from '../serial/wire-serial.js';
import type { MetadataService } from '../services.js';
import { dataOfSlots } from '../store/data-range.js';
import type { ExpiryClock } from '../store/expiry-clock.js';
import type { Store } from '../store/store.js';
import { listOpenKeys } from './open-keys.js';
import { PageRead, type LocalPage, type PageReadParts } from './page-read.js';
import { pageBudget, SCAN_LIMITS, type PageBudget } from './scan-limits.js';
import { isBelow, lower } from './scan-range.js';

export interface ScanReplicaParts extends Pick<PageReadParts, 'heal'> {
  readonly clock: Clock;
  readonly expiry: ExpiryClock;
  readonly store: Store;
  readonly metadata: MetadataService;
  readonly serial: Pick<SerialServices, 'unsettled'>;
  readonly recovery: () => Pick<Recovery, 'hasLost'>;
  readonly clients: () => ClientLoad;
}

/** A question with the epoch at which the coordinator chose this replica. */
export interface PageRequest {
  readonly epoch: number;
  readonly namespace: number;
  readonly body: PageRequestBody;
}

/** The replica side of a scan. It keeps no snapshot or iterator between pages. */
export class ScanReplica {
  readonly #parts: ScanReplicaParts;
  #running = 0;

  constructor(parts: ScanReplicaParts) {
    this.#parts = parts;
  }

  /**
   * Serves a request that has passed the fence of `RepairReplica`.
   * @throws KvError if this replica cannot vouch for the start of the range
   */
  async handle(request: PageRequest, remainingMs: number): Promise<PageReply> {
    const { clock, expiry, metadata, clients } = this.#parts;
    if (this.#running >= SCAN_LIMITS.served)
      throw new KvError('KV_OVERLOADED', 'too many scans are reading from this node');
    const startMs = clock.monotonicMs();
    const budget = pageBudget(clients());
    this.#running += 1;
    const { copies, until, failure } = await this.#read(
      request,
      budget,
      startMs + remainingMs,
    ).finally(() => {
      this.#running -= 1;
    });
    // A range that moved away meanwhile may already be partly deleted.
    if ((metadata.current()?.metadata.placementEpoch ?? 0) > request.epoch)
      throw new KvError('KV_EPOCH_CHANGED', 'the owners changed during the scan');
    if (failure !== undefined && !isBelow(request.body.gte, until)) throw failure;
    const restMs = (clock.monotonicMs() - startMs) * budget.idleRatio;
    return { kind: 'paged', copies, until, restMs, clockMs: expiry.watermarkMs() };
  }

  async #read(request: PageRequest, budget: PageBudget, deadlineMs: number): Promise<LocalPage> {
    const { namespace } = request;
    const body = this.#beforeLoss(request);
    if (body.content === 'open')
      return listOpenKeys(await this.#parts.serial.unsettled(), namespace, body);
    return await new PageRead(this.#parts, {
      namespace,
      body,
      budget,
      deadlineMs,
    }).run();
  }

  /** Ends the question at the first run that other owners have yet to restore. */
  #beforeLoss({ namespace, body }: PageRequest): PageRequestBody {
    const lost = body.runs.find((run) => this.#awaitsRecovery(namespace, run));
    if (lost === undefined) return body;
    const lt = lower(body.lt, dataOfSlots(namespace, lost).gte);
    if (isBelow(body.gte, lt)) return { ...body, lt };
    throw new KvError(
      'KV_NOT_READY',
      'this node lost data in this range and has not recovered it yet',
    );
  }

  #awaitsRecovery(id: number, run: SlotRun): boolean {
    if (!this.#parts.recovery().hasLost(id, [run])) return false;
    const view = this.#parts.metadata.current();
    const namespace = view?.metadata.namespaces.find((one) => one.id === id);
    // Nobody can restore the range of a sole owner.
    return (
      namespace === undefined || view?.ownersOf(namespace, run.from * SLOT_SIZE).read.length !== 1
    );
  }
}
