import { KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { BUDGET } from '../../core/pace-limits.js';
import type { ClientLoad } from '../../core/repair/repair-messages.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { matchesKey } from '../../core/scan/scan-filter.js';
import { pageBudget, SCAN_LIMITS, type PageBudget } from '../../core/scan/scan-limits.js';
import type { PageReply, PageRequest, PageRequestBody } from '../../core/scan/scan-messages.js';
import { pendingWrites } from '../../core/serial/lock-table.js';
import { encodeDataKey, tokenOfData } from '../../core/version/data-key.js';
import { dataOfSlots, type ExpiryClock, type Store } from '../../store/api/access.js';
import { unrecoveredText } from '../../wording/recovery-text.js';
import { PageRead, type LocalPage, type PageReadParts, type PageTask } from '../pages/page-read.js';
import { orderOf, upTo } from '../pages/scan-order.js';
import {
  dataOfToken,
  hasToken,
  intersect,
  isBelow,
  lower,
  type DataRange,
} from '../pages/scan-range.js';
import { withCopies } from '../pages/shadows.js';
import type { Recovery } from '../repair/recovery.js';
import type { Register } from '../serial/paxos/registers.js';
import type { HeldSnapshot, SnapshotReplica } from '../serial/snapshots/snapshot-replica.js';
import type { ContextParts } from '../services.js';

export interface ScanReplicaParts
  extends ContextParts<'clock' | 'background' | 'metadata'>, Pick<PageReadParts, 'heal'> {
  readonly expiry: ExpiryClock;
  readonly store: Store;
  readonly serial: {
    unsettled(): Promise<Iterable<Register>>;
    readonly snapshots: Pick<SnapshotReplica, 'read'>;
  };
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
    const isSerial = this.#namespaceOf(request.namespace)?.mode === 'serial';
    const sequence = isSerial ? this.#parts.store.dead.recent.watch(request.namespace) : undefined;
    this.#running += 1;
    const { failure, ...page } = await this.#read(request, budget, startMs + remainingMs).finally(
      () => {
        this.#running -= 1;
      },
    );
    // A range that moved away meanwhile may already be partly deleted.
    if ((metadata.current()?.metadata.placementEpoch ?? 0) > request.epoch)
      throw new KvError('KV_EPOCH_CHANGED', 'the owners changed during the scan');
    const covered = upTo(request.body, page.until);
    if (failure !== undefined && !isBelow(covered.gte, covered.lt)) throw failure;
    // Only the coordinator knows whether the scan is still a request, which must not wait.
    if (start !== undefined) background?.charge('scans', start);
    const restMs = background?.delayMs('scans') ?? 0;
    return { kind: 'paged', ...page, sequence, restMs, clockMs: expiry.watermarkMs() };
  }

  async #read(request: PageRequest, budget: PageBudget, deadlineMs: number): Promise<LocalPage> {
    const { namespace } = request;
    const body = this.#cutAtLoss(request);
    if (body.snapshot !== undefined)
      return await this.#parts.serial.snapshots.read({ namespace, ...body.snapshot }, (held) =>
        this.#readAtCut(held, { namespace, body, budget, deadlineMs }),
      );
    if (body.content === 'open')
      return listOpenKeys(await this.#parts.serial.unsettled(), namespace, body);
    const read = (more?: Partial<PageRequestBody>): Promise<LocalPage> =>
      new PageRead(this.#parts, {
        namespace,
        body: { ...body, ...more },
        budget,
        deadlineMs,
      }).run();
    const page = await read();
    if (page.omitted === undefined || body.sequence === undefined) return page;
    const died = this.#parts.store.dead.recent.since(namespace, body.sequence);
    if (died === undefined) return await read({ liveAtMs: undefined });
    const { gte, lt } = upTo(body, page.until);
    const keys = died
      .filter((key) => !isBelow(key, gte) && isBelow(key, lt))
      .filter((key) => hasToken(body.runs, tokenOfData(key)))
      .sort(orderOf(body).compare);
    if (keys.length === 0) return page;
    const more = await read({ keys });
    return { ...withCopies(page, more, body), failure: more.failure ?? page.failure };
  }

  async #readAtCut({ past, seal }: HeldSnapshot, task: PageTask): Promise<LocalPage> {
    const { store, heal } = this.#parts;
    const { body } = task;
    if (body.content === 'open') {
      const refusal = seal?.refusalOf(body);
      if (refusal !== undefined) throw refusal;
      return { copies: [], until: orderOf(body).endOf(body), failure: undefined };
    }
    const reads = { readHead: past.readHead.bind(past), readSystem: past.readSystem.bind(past) };
    const atCut = { dead: past, read: store.read.bind(store), ...reads };
    return await new PageRead({ store: atCut, heal }, task).run();
  }

  #namespaceOf(id: number): Namespace | undefined {
    return this.#parts.metadata.current()?.metadata.namespaces.find((one) => one.id === id);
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
    const namespace = this.#namespaceOf(id);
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
    if (address.namespace !== namespace || !hasToken(runs, token)) continue;
    const damaged = damagedBelow && intersect(body, dataOfToken(namespace, token));
    if (damaged !== undefined && isBelow(damaged.gte, damaged.lt)) {
      until = order.earlier(until, order.startOf(damaged));
      failure = new KvError('KV_CORRUPT', 'the Paxos state of a partition is unreadable');
    }
    const pending = [lockTable, open?.proposal.lockTable].flatMap((one) => pendingWrites(one));
    const at = (key: Uint8Array): Uint8Array => encodeDataKey({ namespace, token, key });
    for (const { key } of [...(open?.proposal.records ?? []), ...pending])
      if (matchesKey(body, key)) keys.push(at(key));
    // An append has no key yet. If the page begins among those that it may get, the first stands for it.
    for (const { key, to } of pending)
      if (to !== undefined && isBelow(at(key), body.gte) && isBelow(body.gte, at(to)))
        keys.push(body.gte);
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
