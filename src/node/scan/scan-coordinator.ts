import { asKvError, badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { levelRefusal } from '../../core/mode-rules.js';
import { RING_SIZE, SLOT_COUNT, SLOT_SIZE, slotOf, tokenOf } from '../../core/ring/token.js';
import {
  decodeCursor,
  encodeCursor,
  filterChecksum,
  scopeChecksum,
  type ScanCursor,
} from '../../core/scan/scan-cursor.js';
import { checkedFilter, matchesAge } from '../../core/scan/scan-filter.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type {
  PageRequestBody,
  ScanFilter,
  ScannedKey,
  ScanRequest,
  ScanResult,
} from '../../core/scan/scan-messages.js';
import type { SnapshotToken } from '../../core/snapshot-token.js';
import { absentErrors } from '../../core/snapshot.js';
import { decodeDataKey, encodeDataKey, tokenOfData } from '../../core/version/data-key.js';
import type { Background } from '../../env/background.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { pause } from '../../env/pause.js';
import { inTurn } from '../../pacing/work-scheduler.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { dataBound } from '../../store/api/access.js';
import { RequestValidator, type RequestValidatorParts } from '../coordinator/request-validation.js';
import { uncomparedExpiryMs } from '../coordinator/uncompared-expiry.js';
import { notJoined } from '../joined-view.js';
import { entryOf, type Page } from '../pages/merge-pages.js';
import { endsAt, orderOf } from '../pages/scan-order.js';
import { higher, isBelow, lower, rangeOf, type DataRange } from '../pages/scan-range.js';
import { anyRead } from '../routing/route.js';
import { cutClocks } from './clock-cut.js';
import { PageGather, type PageGatherParts } from './page-gather.js';

export interface ScanCoordinatorParts extends PageGatherParts, RequestValidatorParts {
  readonly metrics: Metrics;
  readonly background?: Background | undefined;
  readonly stopping: AbortSignal;
}

interface PageRequest extends ScanRequest {
  /** Also lists the values that have expired but are not swept yet. */
  readonly listsExpired?: boolean;
}

/** A validated request. */
interface AdmittedScan extends Pick<ScanRequest, 'level' | 'keysOnly'> {
  readonly listsExpired: boolean;
  readonly clusterId: string;
  readonly namespace: Namespace;
  readonly filter: ScanFilter;
  readonly cursor: ScanCursor;
  /** What is left to scan. */
  readonly range: DataRange;
  readonly limit: number;
  /** For the first page of a hash tag in a serial namespace: the entries that it may grow to. Else 0. */
  readonly wholeLimit: number;
  readonly isFirst: boolean;
  /** The scan has gone on for so long that it is background work. */
  readonly isLong: boolean;
  readonly token?: SnapshotToken;
}

interface FilledPage {
  readonly entries: readonly ScannedKey[];
  readonly until: Uint8Array;
}

type Times = Readonly<Record<'nowMs' | 'formerMs' | 'leadMs', number>>;

const START = { key: new Uint8Array(0), spanSlots: SCAN_LIMITS.spanSlots };

/** Serves the pages of scans. All state is in the cursor, so any node can serve the next page. */
export class ScanCoordinator {
  readonly #parts: ScanCoordinatorParts;
  readonly #validator: RequestValidator;
  readonly #turns = new Semaphore(SCAN_LIMITS.coordinated);
  readonly #wideReads = { running: 0 };
  readonly #counters: Readonly<Record<'pages' | 'keys' | 'failures', Counter>>;
  /**
   * The monotonic time until which later pages wait. All scans share it, so that several together
   * put no more load on the replicas than one.
   */
  #restUntilMs = 0;

  constructor(parts: ScanCoordinatorParts) {
    this.#parts = parts;
    this.#validator = new RequestValidator(parts);
    const counter = (name: string, help: string): Counter => parts.metrics.counter({ name, help });
    this.#counters = {
      pages: counter('kv_scan_pages_total', 'Scan pages that this node returned to clients.'),
      keys: counter('kv_scan_keys_total', 'Keys in the scan pages that this node returned.'),
      failures: counter(
        'kv_scan_failures_total',
        'Scan pages that this node refused or could not complete.',
      ),
    };
  }

  /** Returns the page at the request's cursor. @throws KvError */
  async page(request: PageRequest, remainingMs: number): Promise<ScanResult> {
    const { clock, background, stopping, context } = this.#parts;
    const startMs = clock.monotonicMs();
    try {
      let scan = this.#admit(request);
      const limited = context.limiter.admit(scan.namespace, undefined, startMs);
      if (limited !== undefined) throw limited;
      if (request.snapshot !== undefined) {
        const task = { namespace: scan.namespace, deadlineMs: startMs + remainingMs };
        const token = await this.#parts.serial.coordinator.snapshots.use(request.snapshot, task);
        scan = { ...scan, token, wholeLimit: 0 };
      }
      // With `olderThanMs` 0, the smallest difference between clocks would decide whether a recent
      // key matches, so take the start from the owners' clocks.
      if (request.olderThanMs === 0 && request.cursor === '') {
        const startedMs = await cutClocks(context, scan.namespace, remainingMs / 4);
        scan = { ...scan, cursor: { ...scan.cursor, startedMs } };
      }
      // Cached pages need no I/O, so a scan would otherwise hold the thread until its end.
      if (!scan.isFirst) await background?.afterRequests();
      if (scan.isLong && this.#restUntilMs > startMs)
        await pause(clock, Math.min(this.#restUntilMs - startMs, remainingMs / 4), stopping);
      const turn = {
        work: 'scans',
        signal: stopping,
        maxWaitMs: remainingMs / 4,
        awaitsOthers: true,
      } as const;
      const read = (): Promise<FilledPage> => this.#read(scan, startMs + remainingMs);
      const result = resultOf(scan, await (scan.isLong ? inTurn(background, turn, read) : read()));
      this.#counters.pages.inc();
      this.#counters.keys.inc(result.entries.length);
      context.metrics.byNamespace.count('scan', request, 'ok');
      return result;
    } catch (error) {
      this.#counters.failures.inc();
      context.metrics.byNamespace.count('scan', request, asKvError(error).code);
      throw error;
    }
  }

  #admit(request: PageRequest): AdmittedScan {
    const { context, readiness } = this.#parts;
    const { level, keysOnly, pageSize, listsExpired = false } = request;
    const plans = context.plans();
    if (plans === undefined) throw notJoined();
    const { clusterId, settings } = plans.view.metadata;
    const ownRefusal = readiness.refusesClients() ?? this.#validator.ownClockRefusal(settings);
    if (ownRefusal !== undefined) throw ownRefusal;
    const namespace = plans.namespace(request.namespace);
    if (namespace instanceof KvError) throw namespace;
    const effective = level || namespace.defaultLevel;
    const refusal =
      levelRefusal(namespace, effective) ?? (effective === 'any' ? anyRead() : undefined);
    if (refusal !== undefined) throw refusal;
    const { fromToken } = request;
    const filter = checkedFilter(request);
    const reverse = filter.reverse === true;
    if (fromToken !== undefined) checkToken(fromToken, reverse);
    const first = {
      scope: scopeChecksum(clusterId, namespace.id),
      filter: filterChecksum(filter),
      startedMs: Math.max(0, context.hlc.read().ms - context.hlc.leadMs()),
      reverse,
      ...START,
      token: fromToken ?? 0,
    };
    const cursor = request.cursor === '' ? first : resumeCursor(request.cursor, first);
    const range = rangeLeft(namespace.id, filter, cursor);
    const limit = Math.min(pageSize || Infinity, SCAN_LIMITS.pageEntries);
    const isFirst = cursor === first && fromToken === undefined;
    const mayGrow = isFirst && isSerialTag({ namespace, filter });
    return {
      clusterId,
      namespace,
      level,
      keysOnly,
      listsExpired,
      filter,
      cursor,
      range,
      limit,
      wholeLimit: mayGrow ? Math.min(pageSize || Infinity, SCAN_LIMITS.partitionRecords) : 0,
      isFirst,
      // A scan that starts at a token continues one of unknown age.
      isLong:
        fromToken !== undefined ||
        Math.abs(context.hlc.ownMs() - cursor.startedMs) > SCAN_LIMITS.requestMs,
    };
  }

  async #read(scan: AdmittedScan, deadlineMs: number): Promise<FilledPage> {
    const { namespace, level, range, token } = scan;
    if (!isBelow(range.gte, range.lt)) return { entries: [], until: orderOf(range).endOf(range) };
    const overloaded = (): KvError =>
      new KvError('KV_OVERLOADED', 'too many scans are waiting on this node; retry later');
    // Each holder of a turn ends by its own deadline, which bounds this wait.
    return await this.#turns.run(async () => {
      const { expiry, hlc } = this.#parts.context;
      const liveAtMs = scan.listsExpired || !hlc.isCompared() ? 0 : Math.floor(expiry.earliestMs());
      const snapshot = token && { id: token.id, cutMs: token.cutMs };
      const body = { liveAtMs: token?.timeMs ?? liveAtMs, snapshot, ...pageBodyOf(scan) };
      const gather = new PageGather(this.#parts, {
        namespace,
        level,
        body,
        // Widen only a page with the full span. A shorter span means that earlier pages were full.
        wideLt: scan.cursor.spanSlots >= SCAN_LIMITS.spanSlots ? range.lt : body.lt,
        wideReads: this.#wideReads,
        absent: token && absentErrors(token),
        deadlineMs,
      });
      const gathered = await gather.run();
      const timesOf = (page: Page): Times => ({
        nowMs:
          token?.timeMs ?? (scan.listsExpired ? 0 : this.#expiryTimeOf(page, gather.isAlone())),
        // In serial mode, a reported expiry has a tombstone.
        formerMs: scan.namespace.mode === 'serial' ? 0 : expiry.formerMs(),
        leadMs: hlc.leadMs(),
      });
      const filled = fill(scan, gathered, timesOf(gathered));
      if (scan.isLong) this.#rest(gathered.restMs);
      if (endsAt(range, filled.until) || filled.entries.length >= scan.wholeLimit) return filled;
      // The keys of a tag are a snapshot only within one page, so read them again at one instant.
      // Some of them may expire meanwhile.
      const limit = hasAges(scan.filter) ? undefined : scan.wholeLimit + SCAN_LIMITS.minRecords;
      const wanted = { prefix: scan.filter.prefix, wantsValues: !scan.keysOnly, liveAtMs, limit };
      const again = await this.#parts.serial.coordinator.scanPartition({
        namespace: namespace.id,
        key: scan.filter.tag,
        range: { ...wanted, ...range },
        deadlineMs,
      });
      const page = { ...gathered, ...again };
      const whole = fill(
        { ...scan, limit: scan.wholeLimit, pageBytes: Infinity },
        page,
        timesOf(page),
      );
      const isLimited =
        whole.entries.length === scan.wholeLimit && scan.wholeLimit < SCAN_LIMITS.partitionRecords;
      return isLimited || endsAt(range, whole.until) ? whole : filled;
    }, overloaded);
  }

  /** @throws KvError KV_NOT_READY */
  #expiryTimeOf({ copies, clockMs }: Page, isAlone: boolean): number {
    const { expiry, hlc } = this.#parts.context;
    const ownMs = hlc.isCompared()
      ? 0
      : uncomparedExpiryMs(hlc, { records: copies.map(({ record }) => record), isAlone });
    if (ownMs instanceof KvError) throw ownMs;
    return Math.max(expiry.earliestMs(), expiry.observe(clockMs), ownMs);
  }

  #rest(restMs: number): void {
    const untilMs = this.#parts.clock.monotonicMs() + Math.min(restMs, SCAN_LIMITS.restMs);
    this.#restUntilMs = Math.max(this.#restUntilMs, untilMs);
  }
}

function checkToken(fromToken: number, reverse: boolean): void {
  if (reverse) throw badUsage('a reverse scan cannot start at a token; leave the token out');
  if (!(Number.isInteger(fromToken) && fromToken >= 0 && fromToken < RING_SIZE))
    throw badUsage(`${fromToken} is not a token: use 0 to ${RING_SIZE - 1}`);
}

function rangeLeft(namespace: number, filter: ScanFilter, cursor: ScanCursor): DataRange {
  const { gte, lt } = rangeOf(namespace, filter);
  const position = encodeDataKey({ namespace, ...cursor });
  if (cursor.reverse !== true) return { gte: higher(gte, position), lt };
  return { gte, lt: cursor.key.length === 0 ? lt : lower(lt, position), reverse: true };
}

/** Decodes a cursor. In another scan it would silently skip keys, so that is refused. */
function resumeCursor(text: string, first: ScanCursor): ScanCursor {
  const cursor = decodeCursor(text);
  if (cursor.scope !== first.scope)
    throw badUsage(
      'the cursor belongs to another namespace or cluster; scan that one, or start without a cursor',
    );
  if (cursor.reverse !== first.reverse)
    throw badUsage(
      `the cursor belongs to a ${cursor.reverse === true ? 'reverse' : 'forward'} scan; continue in that direction, or start without a cursor`,
    );
  if (cursor.filter !== first.filter)
    throw badUsage(
      'the cursor belongs to a scan with other filters; repeat its prefix, tag, range and ages, or start without a cursor',
    );
  return cursor;
}

function pageBodyOf({
  namespace,
  filter,
  cursor,
  range,
  keysOnly,
  limit,
  isFirst,
}: AdmittedScan): Omit<PageRequestBody, 'runs'> {
  const spanSlots = Math.min(Math.max(1, cursor.spanSlots), SCAN_LIMITS.spanSlots);
  const endSlot = Math.min(SLOT_COUNT, slotOf(tokenOfData(range.gte)) + spanSlots);
  // After the first page, ask for at least `minRecords`. Otherwise a scan with a small limit would
  // cross expired or stale records at one per page.
  const wanted = isFirst ? limit : Math.max(limit, SCAN_LIMITS.minRecords);
  return {
    kind: 'page',
    gte: range.gte,
    lt: lower(range.lt, dataBound(namespace.id, endSlot * SLOT_SIZE)),
    reverse: range.reverse,
    prefix: filter.prefix,
    tag: filter.tag,
    content: keysOnly ? 'heads' : 'values',
    // Only the merged record shows a key's age, so a replica cannot tell which records count.
    limit: hasAges(filter) ? SCAN_LIMITS.pageEntries : wanted,
  };
}

function hasAges({ newerThanMs, olderThanMs }: ScanFilter): boolean {
  return (newerThanMs ?? olderThanMs) !== undefined;
}

/** Takes the live keys that pass the age filter, until the page is full. */
function fill(
  {
    namespace,
    filter,
    cursor,
    keysOnly,
    limit,
    pageBytes = SCAN_LIMITS.pageBytes,
  }: AdmittedScan & { readonly pageBytes?: number },
  { copies, until }: Page,
  { nowMs, formerMs, leadMs }: Times,
): FilledPage {
  const entries: ScannedKey[] = [];
  const viewing = { keysOnly, nowMs, formerMs };
  let bytes = 0;
  for (const copy of copies) {
    const entry = entryOf(copy, viewing);
    if (entry === undefined) continue;
    const ageMs = cursor.startedMs - entry.version.ms;
    // Versions lead the clocks after those were set back. Add that lead only for a version from the
    // future, which is sure to include it, so that no key seems older than it is.
    if (
      !matchesAge(filter, entry.version.ms > nowMs + LIMITS.hlcReserveMs ? ageMs + leadMs : ageMs)
    )
      continue;
    const size =
      entry.key.length + (keysOnly ? (entry.context?.length ?? 0) : copy.record.encodedBytes);
    // A replica's last record may exceed its budget. Allowing for that avoids reading it twice.
    const isFull = bytes >= pageBytes || (bytes > 0 && bytes + size > 2 * pageBytes);
    if (entries.length === limit || isFull) {
      const next = orderOf(filter).boundBefore(copy.dataKey);
      return namespace.mode === 'serial' ? beforeToken(entries, next) : { entries, until: next };
    }
    bytes += size;
    entries.push(entry);
  }
  return { entries, until };
}

/** Leaves the keys that share the token of `next` to the next page, unless they are all there is. */
function beforeToken(entries: readonly ScannedKey[], next: Uint8Array): FilledPage {
  const { namespace, token } = decodeDataKey(next);
  const count = entries.findLastIndex(({ key }) => tokenOf(key) !== token) + 1;
  if (count === 0) return { entries, until: next };
  return { entries: entries.slice(0, count), until: dataBound(namespace, token) };
}

function isSerialTag({ namespace, filter }: Pick<AdmittedScan, 'namespace' | 'filter'>): boolean {
  return namespace.mode === 'serial' && filter.tag.length > 0;
}

function resultOf(scan: AdmittedScan, { entries, until }: FilledPage): ScanResult {
  const { clusterId, cursor, range, filter, isFirst } = scan;
  const tagged = isSerialTag(scan) ? { isSnapshot: isFirst && endsAt(range, until) } : {};
  const { reverse } = range;
  const cut = scan.token && { cutMs: scan.token.cutMs, isSnapshot: true };
  const page = {
    entries,
    clusterId,
    reverse,
    startCursor: encodeCursor(cursor),
    ...tagged,
    ...cut,
  };
  if (endsAt(range, until)) return { cursor: '', progress: 1, ...page };
  const { token, key } = decodeDataKey(until);
  // Asking for much more than fits would make the owners of later ranges read in vain.
  const covered = slotOf(token) - slotOf(tokenOfData(range.gte)) + 1;
  const spanSlots = Math.max(2 * covered, cursor.spanSlots >>> 2);
  return {
    cursor: encodeCursor({ ...cursor, token, key, spanSlots }),
    progress: filter.tag.length > 0 ? 0 : token / RING_SIZE,
    ...page,
  };
}
