import { KvError } from '../../core/errors.js';
import { emptyLeaves, xorAt } from '../../core/hash-tree/leaf-hashes.js';
import { leavesIn, splitRuns, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { BUDGET, PACE } from '../../core/pace-limits.js';
import { isMovingToken } from '../../core/rebalance/owners.js';
import { highestCutOffs, NO_CUT_OFFS, type CutOffs } from '../../core/repair/cut-offs.js';
import { forgottenAgeAt } from '../../core/repair/forgotten-age.js';
import type {
  ClientLoad,
  CutOffRaise,
  DroppedCopy,
  ListedReply,
  RepairRequestBody,
  RepairReply,
  RepairRequest,
  SentCopy,
} from '../../core/repair/repair-messages.js';
import { sentBytes } from '../../core/repair/repair-size.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_SIZE, slotOf } from '../../core/ring/token.js';
import type { PageReply, PageRequest } from '../../core/scan/scan-messages.js';
import {
  decodeDataKey,
  isStorableKey,
  namespaceOfData,
  tokenOfData,
  type DataKey,
} from '../../core/version/data-key.js';
import type { HlcService } from '../../core/version/hlc.js';
import { isSetRecord } from '../../core/version/record-codec.js';
import { compareVersions, type Version } from '../../core/version/version.js';
import type { TurnRequest } from '../../env/background.js';
import { inTurn } from '../../pacing/work-scheduler.js';
import { assert } from '../../stdx/assert.js';
import {
  checkCopy,
  checkServed,
  garbled,
  swapCopy,
  type ApplyOutcome,
  type CheckedRecord,
  type HashTree,
  type Mutation,
} from '../../store/api/access.js';
import type { ContextParts } from '../services.js';
import { LogSource, type LogSourceParts } from './log-source.js';
import type { PurgeRuns } from './purge-run.js';
import type { RepairStore } from './repair-store.js';
import type { RepairTimes } from './repair-times.js';
import { SlotReader, type ReadScope } from './slot-reader.js';
import { sourceLimit } from './stream-pace.js';

/** The share of a request's time that it may wait, which leaves the rest for reading and replying. */
const WAITING_SHARE = 0.8;

/** The other requests take a turn for each of their reads, or cost next to nothing. */
const IN_ONE_TURN: ReadonlySet<string> = new Set(['begin', 'scan', 'apply']);

type InTurn = <T>(step: () => Promise<T>) => Promise<T>;

/** When this process last repaired the slots, on its monotonic clock. */
export type LastRepairedReply = Pick<
  Extract<RepairReply, { readonly kind: 'mended' }>,
  'nowMs' | 'beganMs'
>;

export interface RepairReplicaParts
  extends ContextParts<'ownId' | 'clock' | 'background'>, LogSourceParts {
  readonly boot: number;
  readonly store: RepairStore;
  readonly hashTree: Pick<HashTree, 'roots' | 'spans' | 'readLimit' | 'recordsInLargeSlots'>;
  readonly hlc: HlcService;
  readonly purges: Pick<PurgeRuns, 'purge'>;
  readonly times: RepairTimes;
  /** Whether this node's metadata is unconfirmed, so that it may not know the slots' owners. */
  readonly abstains?: (() => boolean) | undefined;
  /** Whether a repair of these slots should wait for hints. */
  readonly hasHints: (namespace: number, runs: readonly SlotRun[]) => boolean;
  /** Starts healing an unreadable record from a quorum of the other owners. */
  readonly heal: (copy: DataKey) => void;
  /** Whether this node is serving clients, and whether they are delayed. */
  readonly clients: () => ClientLoad;
  /** Serves the pages of clients' scans, which are fenced like repairs. */
  readonly scans?:
    | { handle(request: PageRequest, remainingMs: number): Promise<PageReply> }
    | undefined;
  /** Schedules a repair of the slots and returns when they were last repaired. */
  readonly requestRepair: (
    namespace: number,
    runs: readonly SlotRun[],
    sinceMs: number | undefined,
  ) => LastRepairedReply;
}

/**
 * The replica side of repair: reports its state and data to the driver, and applies or drops
 * records on request.
 */
export class RepairReplica {
  readonly #parts: RepairReplicaParts;
  readonly #reader: SlotReader;
  readonly #log: LogSource;
  readonly #source: ReturnType<typeof sourceLimit>;

  constructor(parts: RepairReplicaParts) {
    this.#parts = parts;
    this.#reader = new SlotReader(parts);
    this.#log = new LogSource(parts, this.#reader);
    this.#source = sourceLimit(parts);
  }

  /**
   * @throws KvError KV_EPOCH_CHANGED if ownership has changed, KV_NOT_READY, KV_STORE_FAILED,
   * KV_OVERLOADED
   */
  async handle(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    const { clock, background, metadata, hashTree } = this.#parts;
    const { namespace, body } = request;
    if (body.kind === 'apply' && background?.isYielding === true && exceedsTurn(body.copies)) {
      const half = body.copies.length >> 1;
      const apply = (part: Partial<typeof body>): Promise<RepairReply> =>
        this.handle({ ...request, body: { ...body, ...part } }, remainingMs);
      const [, reply] = await Promise.all([
        apply({ copies: body.copies.slice(0, half) }),
        apply({ copies: body.copies.slice(half), drops: [] }),
      ]);
      return reply;
    }
    const endMs = clock.monotonicMs() + remainingMs;
    // All waits count from the arrival, or those in a queue would add up beyond the deadline.
    const untilMs = clock.monotonicMs() + remainingMs * BUDGET.waitShare;
    const fenced = metadata.current();
    const isMoving = await this.#fence(request, remainingMs);
    if (body.kind === 'page') return await this.#serve(request, remainingMs, isMoving);
    const turn = this.#turnOf(request, isMoving);
    const inOwnTurn: InTurn = (step) =>
      inTurn(background, { maxWaitMs: untilMs - clock.monotonicMs(), ...turn }, step);
    if (body.kind === 'hashes') return await this.#hashPieces(namespace, body, inOwnTurn);
    if (!IN_ONE_TURN.has(body.kind)) {
      hashTree.readLimit.inherit(turn, endMs);
      return await this.#serve(request, remainingMs, isMoving);
    }
    const serve = (): Promise<RepairReply> =>
      inOwnTurn(async () => {
        const leftMs = endMs - clock.monotonicMs();
        // The owners may have changed during the wait.
        const moves = metadata.current() === fenced ? isMoving : await this.#fence(request, leftMs);
        return await this.#serve(request, leftMs, moves);
      });
    if (body.kind !== 'scan') return await serve();
    return await (body.log
      ? this.#log.inLine(body.log, () => this.#source(serve))
      : this.#source(serve));
  }

  /** A copy is urgent if it replaces a lost replica, or if no read waits for this node anyway. */
  #turnOf({ namespace, body }: RepairRequest, isMoving: boolean): TurnRequest {
    const { metadata, ownId, hasLost } = this.#parts;
    const state = metadata.current()?.metadata;
    const from = slotOf(tokensOf(body)[0] ?? 0);
    const isFilling = isMoving
      ? state !== undefined && memberOf(state, ownId)?.state === 'joining'
      : hasLost(namespace, [{ from, to: from + 1 }]);
    // Outside a plan, only a node that lost its data gets whole pages.
    const lacksReplica = isMoving
      ? state?.plan?.changes.some((one) =>
          one.kind === 'leave' ? one.isDead : one.kind === 'join' && one.replaces !== undefined,
        )
      : body.kind === 'scan';
    // In a large cluster the receiver sets the pace of a join, because it has many sources.
    const urgency = isFilling ? 1 : lacksReplica === true ? 0.5 : 0;
    const restores = body.kind === 'apply' && body.restores === true;
    const work = restores ? 'restore' : isMoving ? 'streaming' : 'repair';
    return { work, urgency };
  }

  #load(isMoving: boolean): ClientLoad {
    const { clients, background } = this.#parts;
    const { state, pressure } = clients();
    return { state, pressure, share: background?.shareOf(isMoving ? 'streaming' : 'repair') };
  }

  async #serve(
    request: RepairRequest,
    remainingMs: number,
    isMoving: boolean,
  ): Promise<RepairReply> {
    const deadlineMs = this.#parts.clock.monotonicMs() + remainingMs * WAITING_SHARE;
    const { namespace, body } = request;
    const scope = { namespace, deadlineMs };
    switch (body.kind) {
      case 'begin':
        return this.#begin(namespace, body.runs);
      case 'settle':
        if (body.raise !== undefined) await this.#raise(namespace, body.raise);
        // Never purge moving slots: a gainer may have only part of the data, and no watermark.
        if (isMoving) return { kind: 'settled', dropped: 0, until: undefined };
        return { kind: 'settled', ...(await this.#parts.purges.purge(namespace, body)) };
      case 'sums':
        return { kind: 'sums', slots: await this.#reader.sums(scope, body) };
      case 'spans':
        return await this.#reader.spans(scope, body);
      case 'list':
        return await this.#list(scope, body);
      case 'fetch':
        return {
          kind: 'fetched',
          records: await this.#reader.fetch(body.dataKeys, deadlineMs),
        };
      case 'scan':
        return {
          kind: 'scanned',
          until: undefined,
          ...(await (body.log
            ? this.#log.scan(body.log, body.pageBytes)
            : this.#reader.scan(namespace, body))),
          clients: this.#load(isMoving),
        };
      case 'apply':
        await this.#apply(body, remainingMs, isMoving);
        // A restore counts the reply as a write's, so a transfer that began meanwhile must not miss it.
        if (request.epoch < (this.#parts.metadata.current()?.metadata.placementEpoch ?? 0))
          throw new KvError('KV_EPOCH_CHANGED', 'the owners have changed; plan the repair again');
        return {
          kind: 'applied',
          queuedBytes: this.#parts.store.queueBytes(),
          clients: this.#load(isMoving),
        };
      case 'complete':
        await this.#complete(namespace, isMoving ? { ...body, watermarkMs: 0 } : body);
        return { kind: 'completed' };
      case 'mend':
        return this.#requestRepair(namespace, body);
      case 'hashes':
      case 'notes':
      case 'inherit':
        throw new KvError('KV_INTERNAL', 'another handler serves this request');
      case 'page':
        assert(this.#parts.scans !== undefined, 'a whole node serves scans');
        return await this.#parts.scans.handle({ ...request, body }, remainingMs);
    }
  }

  #begin(namespace: number, runs: readonly SlotRun[]): RepairReply {
    const { boot, store, hlc, hasLost, hasHints, abstains } = this.#parts;
    // A repair among the owners of an old epoch would count as a recovery of the slots.
    if (abstains?.() === true)
      throw new KvError('KV_NOT_READY', "this node's metadata has not been confirmed yet");
    const expired = runs
      .flatMap((run) => store.watermarks.expiredWithin(namespace, run))
      .filter(({ value }) => value > 0);
    return {
      kind: 'begun',
      boot,
      watermarks: runs.flatMap((run) => store.watermarks.within(namespace, run)),
      expired: expired.length === 0 ? undefined : expired,
      isClockUnconfirmed: hlc.isCompared() ? undefined : true,
      hasLost: hasLost(namespace, runs),
      droppedFrame:
        (store.lossMs() === undefined && store.droppedFrames.touches(namespace, runs)) || undefined,
      hasHints: hasHints(namespace, runs),
    };
  }

  /** A store that has a watermark while it recovers from a loss was rolled back. */
  async #list(
    scope: ReadScope,
    request: Extract<RepairRequestBody, { readonly kind: 'list' }>,
  ): Promise<ListedReply> {
    const { store, hasLost } = this.#parts;
    const runs = [request, ...(request.more ?? [])].map(({ slot }) => ({
      from: slot,
      to: slot + 1,
    }));
    const isImage = store.lossMs() !== undefined && hasLost(scope.namespace, runs);
    const listed = await this.#reader.list(scope, request);
    return isImage ? asImage(listed) : listed;
  }

  /**
   * Checks that the driver and this node agree on ownership, and returns whether any slot is
   * moving. Without this check, a repair could complete while missing an owner or including a
   * non-owner.
   */
  async #fence({ epoch, namespace, body }: RepairRequest, remainingMs: number): Promise<boolean> {
    const { metadata, ownId } = this.#parts;
    if ((metadata.current()?.metadata.epoch ?? 0) < epoch)
      await metadata.catchUp(epoch, remainingMs);
    const view = metadata.current();
    const found = view?.metadata.namespaces.find(({ id }) => id === namespace);
    if (view === undefined || found === undefined || epoch < view.metadata.placementEpoch)
      throw new KvError('KV_EPOCH_CHANGED', 'the owners have changed; plan the repair again');
    const copies = body.kind === 'apply' ? body.copies : [];
    if (copies.some(({ dataKey }) => namespaceOfData(dataKey) !== namespace)) throw garbled();
    const log = body.kind === 'scan' ? body.log : undefined;
    for (const { runs, ...wanted } of log?.wanted ?? [])
      await this.#fence({ epoch, body: { kind: 'begin', runs }, ...wanted }, remainingMs);
    // Only a plan asks for a pass over the log.
    let isMoving = log !== undefined;
    for (const token of tokensOf(body)) {
      const owners = view.ownersOf(found, token);
      if (!owners.write.includes(ownId))
        throw new KvError('KV_EPOCH_CHANGED', 'this node does not own the range');
      isMoving ||= isMovingToken(owners);
    }
    return isMoving;
  }

  #requestRepair(
    namespace: number,
    { runs, since }: Extract<RepairRequestBody, { readonly kind: 'mend' }>,
  ): RepairReply {
    const { boot, requestRepair } = this.#parts;
    const sinceMs = since?.boot === boot ? since.nowMs : undefined;
    return { kind: 'mended', boot, ...requestRepair(namespace, runs, sinceMs) };
  }

  async #hashPieces(
    namespace: number,
    { runs, pieces }: { readonly runs: readonly LeafRun[]; readonly pieces: number },
    inOwnTurn: InTurn,
  ): Promise<RepairReply> {
    const { hashTree, background } = this.#parts;
    const split = splitRuns(runs, pieces);
    const hashes = emptyLeaves(split.length);
    const records: number[] = [];
    const fitting = Math.ceil((PACE.hashes.leaves * split.length) / leavesIn(runs));
    const count = background?.isYielding === true ? Math.min(PACE.hashes.pieces, fitting) : pieces;
    for (let at = 0; at < split.length; at += count)
      await inOwnTurn(async () => {
        const some = split.slice(at, at + count);
        const roots = await hashTree.roots(namespace, some);
        if (roots === undefined)
          throw new KvError('KV_NOT_READY', 'this node is still building its hash tree');
        for (const [i, root] of roots.entries()) xorAt(hashes, at + i, root);
        for (const piece of some) records.push(hashTree.recordsInLargeSlots(namespace, piece));
      });
    return { kind: 'hashes', hashes, records: records.some((held) => held > 0) ? records : [] };
  }

  async #apply(
    { copies, drops, restores = false }: Extract<RepairRequestBody, { readonly kind: 'apply' }>,
    remainingMs: number,
    isMoving: boolean,
  ): Promise<void> {
    const deadlineMs = this.#parts.clock.monotonicMs() + remainingMs;
    await Promise.all([
      this.#applyCopies(copies.map(checkCopy), {
        deadlineMs,
        restores,
        isMoving: isMoving && !restores && copies.every((copy) => this.#isOldOwner(copy)),
      }),
      ...drops.map((drop) => this.#drop(drop, deadlineMs)),
    ]);
  }

  #isOldOwner({ dataKey }: SentCopy): boolean {
    const { metadata, ownId } = this.#parts;
    const { namespace, token } = decodeDataKey(dataKey);
    const view = metadata.current();
    const found = view?.metadata.namespaces.find(({ id }) => id === namespace);
    return found !== undefined && view?.ownersOf(found, token).old.includes(ownId) === true;
  }

  /** Never overwrites an unreadable record: too few owners may take part to rule out that it is newer. */
  async #applyCopies(
    records: readonly CheckedRecord[],
    { restores, ...options }: Pick<Mutation, 'isMoving' | 'deadlineMs'> & { restores: boolean },
  ): Promise<void> {
    const { store, hlc, heal } = this.#parts;
    // The driver found the record on a complete replica, so this replica lost it and is not
    // complete. A purgeable one may just have been purged by another repair.
    const isLost = ({ dataKey, record }: CheckedRecord): boolean =>
      record.version.ms <= store.watermarks.ofKey(dataKey) &&
      !isSetRecord(record) &&
      !store.watermarks.isPurgeable(dataKey, record);
    if (!restores) await this.#resetWatermarks(records.filter(isLost));
    const outcomes = await store.applyRun(records, options);
    // Old sets are sent to complete replicas too, so only a refusal shows that something was lost.
    const refused = records.filter(
      ({ record }, at) => outcomes[at]!.kind === 'superseded' && isSetRecord(record),
    );
    let again: readonly ApplyOutcome[] = [];
    if (refused.length > 0 && !restores) {
      await this.#resetWatermarks(refused);
      again = await store.applyRun(refused, options);
    }
    let newest: Version | undefined;
    for (const [at, { dataKey, record }] of records.entries()) {
      const { kind } = outcomes[at]!;
      if (kind === 'corrupt') heal(decodeDataKey(dataKey));
      if (kind !== 'written' && kind !== 'superseded') continue;
      if (newest === undefined || compareVersions(record.version, newest) > 0)
        newest = record.version;
    }
    if (newest !== undefined) hlc.observe(newest);
    for (const outcome of outcomes.concat(again)) expectDone(outcome);
  }

  async #resetWatermarks(records: readonly CheckedRecord[]): Promise<void> {
    const [first] = records;
    if (first === undefined) return;
    const slots = new Set(records.map(({ dataKey }) => slotOf(tokenOfData(dataKey))));
    const runs = [...slots].map((slot) => ({ from: slot, to: slot + 1 }));
    await this.#parts.store.watermarks.forget(namespaceOfData(first.dataKey), runs);
  }

  async #drop({ dataKey, digest }: DroppedCopy, deadlineMs: number): Promise<void> {
    if (!isStorableKey(dataKey)) throw new KvError('KV_CORRUPT', 'received an invalid data key');
    const change = { expected: digest, by: undefined, deadlineMs, ...decodeDataKey(dataKey) };
    expectDone(await swapCopy(this.#parts.store, change));
  }

  async #complete(
    namespace: number,
    {
      runs,
      watermarkMs,
      expiredMs = 0,
      boot,
      agoMs,
    }: Extract<RepairRequestBody, { readonly kind: 'complete' }>,
  ): Promise<void> {
    const { store, times, hlc } = this.#parts;
    this.#requireBoot(boot);
    const cutOffs = lowerOf({ deletedMs: watermarkMs, expiredMs }, this.#maxCutOffs(namespace));
    if (cutOffs.deletedMs > 0) await store.watermarks.raise(namespace, runs, cutOffs);
    // The driver sends an age, so the stored time depends only on the local clock.
    await times.note(namespace, runs, Math.floor(hlc.ownMs() - agoMs));
    store.droppedFrames.markCompared(namespace, runs);
  }

  async #raise(namespace: number, { cutOffs, isNew, boot }: CutOffRaise): Promise<void> {
    const { store } = this.#parts;
    this.#requireBoot(boot);
    const max = isNew ? this.#maxCutOffs(namespace) : this.#maxSharedCutOffs();
    await store.watermarks.raiseEach(
      namespace,
      cutOffs.map((run) => ({ ...run, ...lowerOf(run, max) })),
    );
  }

  /** Another owner's cut-offs may date from shorter settings, but none is younger than the forgotten age. */
  #maxSharedCutOffs(): CutOffs {
    const { hlc, metadata } = this.#parts;
    const settings = metadata.current()?.metadata.settings;
    if (settings === undefined) return NO_CUT_OFFS;
    const nowMs = hlc.versionMs();
    const maxMs = Math.max(0, Math.floor(nowMs - forgottenAgeAt(settings, nowMs)));
    return { deletedMs: maxMs, expiredMs: maxMs };
  }

  /** A replica that has restarted may have lost what the repair gave it. */
  #requireBoot(boot: number): void {
    if (boot !== this.#parts.boot)
      throw new KvError('KV_EPOCH_CHANGED', 'this node restarted during the repair');
  }

  /**
   * Returns the highest cut-offs that the local clock allows, whatever the driver requests. They are
   * 0 until the clock is compared with a peer's.
   */
  #maxCutOffs(id: number): CutOffs {
    const { hlc, metadata } = this.#parts;
    const state = metadata.current()?.metadata;
    const namespace = state?.namespaces.find((one) => one.id === id);
    if (state === undefined || namespace === undefined || !hlc.isCompared()) return NO_CUT_OFFS;
    const times = { versionMs: hlc.versionMs(), wallMs: hlc.ownMs() };
    return highestCutOffs(state.settings, namespace, times);
  }
}

/**
 * Returns one token for each slot run or key in a request. One is enough because a vnode range has
 * a single set of owners.
 */
function tokensOf(body: RepairRequest['body']): readonly number[] {
  switch (body.kind) {
    case 'settle':
      return [...body.watermarks, ...(body.raise?.cutOffs ?? [])].map(
        ({ from }) => from * SLOT_SIZE,
      );
    case 'begin':
    case 'hashes':
    case 'complete':
    case 'mend':
    case 'scan':
    case 'page':
      return body.runs.map(({ from }) => from * SLOT_SIZE);
    case 'notes':
    case 'inherit':
      return [];
    case 'sums':
      return body.slots.map((slot) => slot * SLOT_SIZE);
    case 'spans':
      return [body.slot * SLOT_SIZE];
    case 'list':
      return [body, ...(body.more ?? [])].map(({ slot }) => slot * SLOT_SIZE);
    case 'fetch':
      return body.dataKeys.map(tokenOfData);
    case 'apply':
      return [...body.copies, ...body.drops].map(({ dataKey }) => tokenOfData(dataKey));
  }
}

function lowerOf(a: CutOffs, b: CutOffs): CutOffs {
  return {
    deletedMs: Math.min(a.deletedMs, b.deletedMs),
    expiredMs: Math.min(a.expiredMs, b.expiredMs),
  };
}

function asImage({ watermarkMs, more, ...rest }: ListedReply): ListedReply {
  return {
    watermarkMs: 0,
    imageMs: watermarkMs,
    ...(more && { more: more.map(asImage) }),
    ...rest,
  };
}

/** A page on the wire may be too long for one turn. */
function exceedsTurn(copies: readonly SentCopy[]): boolean {
  const { turnBytes, recordBytes } = PACE.pages;
  const bytes = Math.max(sentBytes(copies), copies.length * recordBytes);
  return copies.length > 1 && bytes > 2 * turnBytes;
}

/** Throws if a change failed. Finding a newer record, or none, counts as success. */
function expectDone(outcome: ApplyOutcome): void {
  checkServed(outcome);
  if (outcome.kind === 'corrupt')
    throw new KvError('KV_CORRUPT', 'the stored record is unreadable');
}
