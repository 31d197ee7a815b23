import { expected, KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { LogScan, RepairReply, SentCopy } from '../../core/repair/repair-messages.js';
import { sentBytes } from '../../core/repair/repair-size.js';
import { SlotMap, type SlotRun, type ValuedRun } from '../../core/repair/slot-map.js';
import { slotOf } from '../../core/ring/token.js';
import { namespaceOfData, tokenOfData } from '../../core/version/data-key.js';
import type { Logger } from '../../env/log.js';
import { inBackground } from '../../pacing/incremental.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { each, type Steps } from '../../stdx/steps.js';
import { nearestOf, PageSize, writeCopies, type BulkCopyParts } from './bulk-copy.js';
import type { RepairGroup } from './repair-groups.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

/** A group of a plan's transfer. */
export type GainedGroup = Pick<RepairGroup, 'namespace' | 'owners' | 'runs' | 'gainers'>;

type Page = Extract<RepairReply, { readonly kind: 'scanned' }>;
type Pace = Pick<BulkCopyParts, 'pace' | 'pageBytes' | 'minRecordBytes'>;

export interface LogCopyParts<Group> extends PacerEnv {
  readonly ownId: NodeId;
  readonly log: Logger;
  readonly copied: CopiedSlots;
  /** Returns undefined for a node that is down. */
  readonly partnerOf: (nodeId: NodeId, namespace: number) => RepairPartner | undefined;
  readonly paceOf: (nodeIds: readonly NodeId[], isFar: boolean) => Pace;
  /** Reports the bytes that were just copied for a group. 0 shows that its copy has begun. */
  readonly onSent: (group: Group, bytes: number) => void;
}

const LIMITS = REPAIR_LIMITS.logCopy;
const DECLINED = 1;
const FILLED = 2;

/** What the passes of one step of a plan have achieved. */
export class CopiedSlots {
  readonly #slots = new Map<number, SlotMap>();
  /** For each source, its failures since a pass last began further on. */
  readonly failures = new Map<NodeId, { held: number; count: number }>();

  /** Returns the parts of a group that a pass has copied. */
  filledOf({ namespace, runs }: GainedGroup): readonly SlotRun[] {
    const slots = this.#slots.get(namespace);
    return runs.flatMap((run) => slots?.within(run) ?? []).filter(({ value }) => value === FILLED);
  }

  /** Whether no source has copied or declined the run. */
  isOpen(namespace: number, run: SlotRun): boolean {
    return (this.#slots.get(namespace)?.lowest(run) ?? 0) === 0;
  }

  settle(namespace: number, runs: readonly SlotRun[], isFilled: boolean): void {
    const slots = this.#slots.getOrInsertComputed(namespace, () => new SlotMap());
    for (const run of runs) slots.set(run, isFilled ? FILLED : DECLINED);
  }
}

/** The groups of one namespace that have the same gainers. Their records are written together. */
interface Target {
  readonly gainers: readonly NodeId[];
  readonly partners: readonly RepairPartner[];
}

/** What one source is asked for. */
interface Share<Group> {
  readonly source: NodeId;
  readonly partner: RepairPartner;
  readonly groups: { readonly group: Group; readonly target: Target }[];
  /** By namespace. A run's value is its index in `groups`, plus one. */
  readonly runs: Map<number, ValuedRun[]>;
}

/**
 * Asks each source of a plan's transfer for its share of all groups at once, so that it can read its log in
 * order (docs/internals/adr/0048-sources-read-their-log-in-order.md). Like `BulkCopy`, which copies what the
 * sources decline, this only leaves less work for the repair.
 * @throws KvError if a pass has failed and should be resumed before the groups move
 */
export async function copyLogs<Group extends GainedGroup>(
  parts: LogCopyParts<Group>,
  groups: readonly Group[],
): Promise<void> {
  const shares = await inBackground(parts, sharesOf(parts, groups));
  const failures: KvError[] = [];
  await eachAtOnce(shares, LIMITS.sources, async (share) => {
    const error = await new LogCopy(parts, share).run().catch(expected);
    if (error === undefined) return;
    const failed = parts.copied.failures.getOrInsert(share.source, { held: 0, count: 0 });
    if (++failed.count <= LIMITS.attempts) failures.push(error);
    else parts.log.debug('could not copy from the log of a source', { error });
  });
  if (failures[0] !== undefined) throw failures[0];
}

/** Spreads the runs over their nearest sources. A run keeps its source across restarts, so that a pass can resume. */
function* sharesOf<Group extends GainedGroup>(
  { copied, partnerOf }: LogCopyParts<Group>,
  groups: readonly Group[],
): Steps<readonly Share<Group>[]> {
  const shares = new Map<NodeId, Share<Group>>();
  const targets = new Map<string, Target>();
  yield* each(groups, (group) => {
    const { namespace, owners, gainers = [] } = group;
    const runs = group.runs.filter((run) => copied.isOpen(namespace, run));
    if (runs.length === 0 || gainers.length === 0) return;
    const target = targets.getOrInsertComputed(`${namespace} ${gainers.join()}`, () => ({
      gainers,
      partners: gainers.flatMap((nodeId) => partnerOf(nodeId, namespace) ?? []),
    }));
    const old = owners.filter((nodeId) => !gainers.includes(nodeId));
    const partners = old.map((nodeId) => partnerOf(nodeId, namespace));
    const sources = nearestOf([...old.keys()], partners);
    if (target.partners.length < gainers.length || sources.length === 0) return;
    for (const { from, to } of runs) {
      const rankOf = (at: number): number => murmur3_x86_32(utf8Encode(old[at]!), from);
      const at = sources.reduce((best, other) => (rankOf(other) > rankOf(best) ? other : best));
      const source = old[at]!;
      const fresh = () => ({ source, partner: partners[at]!, groups: [], runs: new Map() });
      const share = shares.getOrInsertComputed(source, fresh);
      if (share.groups.at(-1)?.group !== group) share.groups.push({ group, target });
      share.runs.getOrInsert(namespace, []).push({ from, to, value: share.groups.length });
    }
  });
  return [...shares.values()];
}

/** One pass over the log of one source. */
class LogCopy<Group extends GainedGroup> {
  readonly #parts: LogCopyParts<Group>;
  readonly #share: Share<Group>;
  readonly #slots = new Map<number, SlotMap>();
  #isOver = false;

  constructor(parts: LogCopyParts<Group>, share: Share<Group>) {
    this.#parts = parts;
    this.#share = share;
    for (const runs of share.runs.values()) runs.sort((a, b) => a.from - b.from);
  }

  /** @throws KvError */
  async run(): Promise<undefined> {
    const { copied } = this.#parts;
    const wanted = [...this.#share.runs].map(([namespace, runs]) => ({
      namespace,
      runs: runs.map(({ from, to }) => ({ from, to })),
    }));
    const { log } = await this.#scan({ wanted, held: 0 }, 0);
    const { namespaces = [], samples = [] } = log ?? {};
    for (const namespace of namespaces)
      this.#slots.set(namespace, new SlotMap(this.#share.runs.get(namespace)));
    if (samples.length > 0) await this.#copy(await this.#countHeld(samples), samples.length);
    for (const { namespace, runs } of wanted)
      copied.settle(namespace, runs, namespaces.includes(namespace));
    return undefined;
  }

  /** Counts the leading samples that the gainers have in some version, from an earlier pass. */
  async #countHeld(samples: readonly Uint8Array[]): Promise<number> {
    const lacked = new Set<string>();
    const records = samples.map((dataKey) => ({ dataKey }));
    for (const [{ partners }, some] of this.#byTarget(records))
      for (const partner of partners)
        for (let dataKeys = some.map(({ dataKey }) => dataKey); dataKeys.length > 0;) {
          const reply = await callPartner(partner, { kind: 'fetch', dataKeys }, 'fetched');
          const first = dataKeys[reply.records.indexOf(undefined)];
          if (first !== undefined) lacked.add(byteText(first));
          dataKeys = first === undefined ? dataKeys.slice(Math.max(1, reply.records.length)) : [];
        }
    const first = samples.findIndex((dataKey) => lacked.has(byteText(dataKey)));
    return first < 0 ? samples.length : first;
  }

  async #copy(held: number, samples: number): Promise<void> {
    const { copied, log, paceOf, onSent } = this.#parts;
    const { source, partner, groups } = this.#share;
    if (held > (copied.failures.get(source)?.held ?? 0))
      copied.failures.set(source, { held, count: 0 });
    const fromPercent = Math.floor((100 * held) / samples);
    log.info('copying from a source in the order of its log', { from: partner.name, fromPercent });
    const covered = groups.filter(({ group }) => this.#slots.has(group.namespace));
    for (const { group } of covered) onSent(group, 0);
    const targets = [...new Set(covered.map(({ target }) => target))];
    const all = [partner, ...targets.flatMap(({ partners }) => partners)];
    const isFar = all.some(({ distance }) => distance === 'far');
    const pace = paceOf([source, ...new Set(targets.flatMap(({ gainers }) => gainers))], isFar);
    const streams = Array.from({ length: isFar ? LIMITS.farPages : LIMITS.nearPages });
    await eachAtOnce(streams, streams.length, () =>
      this.#copyPages(held, pace).finally(() => (this.#isOver = true)),
    );
  }

  async #copyPages(held: number, pace: Pace): Promise<void> {
    const size = new PageSize(pace);
    while (!this.#isOver) {
      const { copies, log } = await this.#scan({ wanted: [], held }, size.next());
      this.#isOver ||= log?.isLast !== false;
      if (copies.length === 0) continue;
      await Promise.all([pace.pace(size.note(copies)), this.#write(copies)]);
    }
  }

  #scan(log: Omit<LogScan, 'driver'>, pageBytes: number): Promise<Page> {
    const scan = { kind: 'scan', runs: [], after: undefined, pageBytes } as const;
    const request = { log: { driver: this.#parts.ownId, ...log }, ...scan };
    return callPartner(this.#share.partner, request, 'scanned');
  }

  async #write(copies: readonly SentCopy[]): Promise<void> {
    await eachAtOnce(this.#byTarget(copies), LIMITS.nearPages, async ([{ partners }, some]) => {
      await writeCopies(partners, [...partners.keys()], some);
      const bytes = new Map<Group, number>();
      for (const copy of some) {
        const { group } = this.#groupOf(copy.dataKey);
        bytes.set(group, (bytes.get(group) ?? 0) + sentBytes([copy]));
      }
      for (const [group, sum] of bytes) this.#parts.onSent(group, sum * partners.length);
    });
  }

  #byTarget<T extends Pick<SentCopy, 'dataKey'>>(records: readonly T[]): Map<Target, T[]> {
    const byTarget = new Map<Target, T[]>();
    for (const record of records)
      byTarget.getOrInsert(this.#groupOf(record.dataKey).target, []).push(record);
    return byTarget;
  }

  #groupOf(dataKey: Uint8Array): Share<Group>['groups'][number] {
    const { groups, partner } = this.#share;
    const number = this.#slots.get(namespaceOfData(dataKey))?.at(slotOf(tokenOfData(dataKey)));
    const found = number === undefined || number === 0 ? undefined : groups[number - 1];
    if (found !== undefined) return found;
    throw new KvError('KV_UNREACHABLE', `${partner.name} sent a record that was not asked for`);
  }
}
