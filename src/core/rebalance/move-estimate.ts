const MIB = 1024 * 1024;

/** An amount of data, or a rate if it is counted per second. */
export interface DataAmount {
  readonly bytes: number;
  readonly records: number;
}

/** What the busiest node of a plan moved in a second. */
export interface MeasuredRate extends DataAmount {
  readonly plan: number;
}

/** How long moving some data takes. */
export interface MoveEstimate {
  readonly ms: number;
  /** The expected rate of the busiest node. */
  readonly bytesPerSecond: number;
  /** Where the rate comes from: `measured`, `default` or `limit`. Later releases may add words. */
  readonly basis: string;
  /** The plan that measured the rate. */
  readonly plan?: number | undefined;
}

/** The space that comes back after a plan, on the nodes that stay. */
export interface FreedSpace {
  readonly bytes: number;
  /** Those that lose the most come first. */
  readonly nodes: readonly string[];
  /** The time from the plan's end. Absent if no node loses enough to collect its log at once. */
  readonly ms?: number | undefined;
}

/** What decides the rate of a plan. */
interface MoveRates {
  readonly measured?: MeasuredRate | undefined;
  /** The rate limit of a receiving node. */
  readonly maxBytesPerSecond: number;
}

/** An idle node that has not been measured spends a second on this many records, and on this many bytes. */
const DEFAULT_RATE: DataAmount = { records: 50_000, bytes: 100 * MIB };
/** The size of a record while the nodes have not counted theirs. */
const ASSUMED_RECORD_BYTES = 1024;
/** The steps of a plan take this long even if it moves nothing. */
const STEPS_MS = 3_000;

/**
 * A cleanup begins after `afterMs`. It rewrites the log if the node has lost `fromShare` of its load,
 * and then takes `perMove` of the time that moving the whole load would.
 */
const CLEANUP = { afterMs: 10_000, fromShare: 0.1, perMove: 0.8 };

/** Returns the amount of `bytes` of some data, of which `whole` is a sample. */
export function amountOf(bytes: number, whole?: DataAmount): DataAmount {
  const isCounted = whole !== undefined && whole.records > 0 && whole.bytes > 0;
  const records = bytes / (isCounted ? whole.bytes / whole.records : ASSUMED_RECORD_BYTES);
  return { bytes: Math.round(bytes), records: Math.round(records) };
}

/** Returns the time that moving the data takes at the default rate. */
export function defaultMoveMs({ bytes, records }: DataAmount): number {
  return 1000 * (records / DEFAULT_RATE.records + bytes / DEFAULT_RATE.bytes);
}

/** A measured rate also applies to records of another size. */
function moveMs(amount: DataAmount, measured: MeasuredRate | undefined): number {
  return defaultMoveMs(amount) / (measured === undefined ? 1 : defaultMoveMs(measured) / 1000);
}

/** Returns what the busiest node moves. The receivers work in parallel, and the sources share the sum. */
export function busiestOf(gains: readonly DataAmount[], sources: number): DataAmount {
  const perSource = (field: keyof DataAmount): number =>
    gains.reduce((sum, one) => sum + one[field], 0) / Math.max(1, sources);
  const sent = { bytes: perSource('bytes'), records: perSource('records') };
  return gains.reduce((top, one) => (defaultMoveMs(one) > defaultMoveMs(top) ? one : top), sent);
}

/** Returns the rate of the latest plan that any of the nodes has measured. */
export function latestRate(
  reports: readonly ({ readonly measuredRate?: MeasuredRate | undefined } | undefined)[],
): MeasuredRate | undefined {
  return reports.flatMap((one) => one?.measuredRate ?? []).sort((a, b) => b.plan - a.plan)[0];
}

/** Estimates a plan's duration. */
export function moveEstimate(
  gains: readonly DataAmount[],
  sources: number,
  { measured, maxBytesPerSecond }: MoveRates,
): MoveEstimate | undefined {
  const busiest = busiestOf(gains, sources);
  if (busiest.bytes === 0) return undefined;
  const freeMs = moveMs(busiest, measured);
  const limitedMs = (Math.max(...gains.map(({ bytes }) => bytes)) * 1000) / maxBytesPerSecond;
  const ms = Math.round(STEPS_MS + Math.max(freeMs, limitedMs));
  if (limitedMs >= freeMs) return { ms, bytesPerSecond: maxBytesPerSecond, basis: 'limit' };
  const bytesPerSecond = Math.round((busiest.bytes * 1000) / freeMs);
  return { ms, bytesPerSecond, basis: measured ? 'measured' : 'default', plan: measured?.plan };
}

/** Estimates what the cleanups after a plan give back, and when the slowest ends. */
export function freedSpace(
  losses: readonly {
    readonly node: string;
    readonly lost: DataAmount;
    readonly load: DataAmount;
  }[],
  measured: MeasuredRate | undefined,
): FreedSpace | undefined {
  const bytes = losses.reduce((sum, { lost }) => sum + lost.bytes, 0);
  if (bytes === 0) return undefined;
  const nodes = losses.toSorted((a, b) => b.lost.bytes - a.lost.bytes).map(({ node }) => node);
  const times = losses
    .filter(({ lost, load }) => lost.bytes >= CLEANUP.fromShare * load.bytes)
    .map(({ load }) => CLEANUP.afterMs + CLEANUP.perMove * moveMs(load, measured));
  return { bytes, nodes, ms: times.length === 0 ? undefined : Math.round(Math.max(...times)) };
}
