import { KvError } from '../../core/errors.js';
import { BUDGET } from '../../core/pace-limits.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE, slotOf } from '../../core/ring/token.js';
import { matchesKey } from '../../core/scan/scan-filter.js';
import { pageBudget, SCAN_LIMITS, type PageBudget } from '../../core/scan/scan-limits.js';
import type { PageReply, PageRequest, PageRequestBody } from '../../core/scan/scan-messages.js';
import { pendingWrites } from '../../core/serial/lock-table.js';
import { encodeDataKey, tokenOfData } from '../../core/version/data-key.js';
import { dataOfSlots, type ExpiryClock, type Store } from '../../store/api/access.js';
import { unrecoveredText } from '../../wording/recovery-text.js';
import { PageRead, type LocalPage, type PageReadParts } from '../pages/page-read.js';
import { orderOf, upTo } from '../pages/scan-order.js';
import { dataOfToken, intersect, isBelow, lower, type DataRange } from '../pages/scan-range.js';
import type { Recovery } from '../repair/recovery.js';
import type { Register } from '../serial/paxos/registers.js';
import type { ContextParts } from '../services.js';

export interface ScanReplicaParts
  extends ContextParts<'clock' | 'background' | 'metadata'>, Pick<PageReadParts, 'heal'> {
  readonly expiry: ExpiryClock;
  readonly store: Store;
  readonly serial: { unsettled(): Promise<Iterable<Register>> };
  readonly recovery: Pick<Recovery, 'hasLost' | 'isCopy'>;
  readonly clients: () => ClientLoad;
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
    const { clock, expiry, metadata, background, clients } = this.#parts;
    if (this.#running >= SCAN_LIMITS.served)
      throw new KvError('KV_OVERLOADED', 'too many scans are reading from this node');
    const startMs = clock.monotonicMs();
    const { state, pressure } = clients();
    // The range of one hash tag is itself live traffic, which only a busy node cuts short.
    const isOneTag = (tokenOfData(request.body.lt) - tokenOfData(request.body.gte)) >>> 0 <= 1;
    const isCut = isOneTag ? pressure >= SCAN_LIMITS.busyPressure : state !== 'none';
    const turns = background?.turnsIn(background.shareOf('scans'), BUDGET.pageTurns) ?? 1;
    const budget = pageBudget(isCut ? turns : Infinity);
    const start = background?.begin();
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
    const covered = upTo(request.body, until);
    if (failure !== undefined && !isBelow(covered.gte, covered.lt)) throw failure;
    // Only the coordinator knows whether the scan is still a request, which must not wait.
    if (start !== undefined) background?.charge('scans', start);
    const restMs = background?.delayMs('scans') ?? 0;
    return { kind: 'paged', copies, until, restMs, clockMs: expiry.watermarkMs() };
  }

  async #read(request: PageRequest, budget: PageBudget, deadlineMs: number): Promise<LocalPage> {
    const { namespace } = request;
    const body = this.#cutAtLoss(request);
    if (body.content === 'open')
      return listOpenKeys(await this.#parts.serial.unsettled(), namespace, body);
    return await new PageRead(this.#parts, {
      namespace,
      body,
      budget,
      deadlineMs,
    }).run();
  }

  /** Ends the request at the first run that other owners have yet to restore. */
  #cutAtLoss({ namespace, body }: PageRequest): PageRequestBody {
    const lost = body.runs.find((run) => this.#awaitsRecovery(namespace, run));
    if (lost === undefined) return body;
    const lt = lower(body.lt, dataOfSlots(namespace, lost).gte);
    if (isBelow(body.gte, lt)) return { ...body, lt };
    throw new KvError('KV_NOT_READY', unrecoveredText(this.#parts.recovery.isCopy()));
  }

  #awaitsRecovery(id: number, run: SlotRun): boolean {
    if (!this.#parts.recovery.hasLost(id, [run])) return false;
    const view = this.#parts.metadata.current();
    const namespace = view?.metadata.namespaces.find((one) => one.id === id);
    // Nobody can restore the range of a sole owner.
    return (
      namespace === undefined || view?.ownersOf(namespace, run.from * SLOT_SIZE).read.length !== 1
    );
  }
}

const NO_BYTES = new Uint8Array(0);

/** Lists the keys of open proposals and intents. Such a write may be acknowledged, yet in nobody's records. */
function listOpenKeys(
  unsettled: Iterable<Register>,
  namespace: number,
  body: PageRequestBody,
): LocalPage {
  const { runs } = body;
  const order = orderOf(body);
  const keys: Uint8Array[] = [];
  let until = order.endOf(body);
  let failure: KvError | undefined;
  for (const { address, open, lockTable, damagedBelow } of unsettled) {
    const { token } = address;
    const slot = slotOf(token);
    if (address.namespace !== namespace || !runs.some(({ from, to }) => from <= slot && slot < to))
      continue;
    const damaged = damagedBelow && intersect(body, dataOfToken(namespace, token));
    if (damaged !== undefined && isBelow(damaged.gte, damaged.lt)) {
      until = order.earlier(until, order.startOf(damaged));
      failure = new KvError('KV_CORRUPT', 'the Paxos state of a partition is unreadable');
    }
    const pending = [lockTable, open?.proposal.lockTable].flatMap((one) => pendingWrites(one));
    for (const { key } of [...(open?.proposal.records ?? []), ...pending])
      if (matchesKey(body, key)) keys.push(encodeDataKey({ namespace, token, key }));
  }
  const first = firstKeys(keys, upTo(body, until));
  const copies = first.keys.map((dataKey) => ({ dataKey, bytes: NO_BYTES, length: 0 }));
  return { copies, until: first.until, failure };
}

/** Returns as many distinct keys of the range as one reply lists, and where that reply ends. */
function firstKeys(
  all: readonly Uint8Array[],
  range: DataRange,
): { readonly keys: readonly Uint8Array[]; readonly until: Uint8Array } {
  const order = orderOf(range);
  const keys = all
    .filter((key) => !isBelow(key, range.gte) && isBelow(key, range.lt))
    .sort(order.compare)
    .filter((key, at, sorted) => at === 0 || order.isBefore(sorted[at - 1]!, key));
  const next = keys[SCAN_LIMITS.openKeys];
  const until = next === undefined ? order.endOf(range) : order.boundBefore(next);
  return { keys: keys.slice(0, SCAN_LIMITS.openKeys), until };
}
