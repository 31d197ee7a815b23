import { expected, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import type { SnapshotRequest } from '../../../core/operations.js';
import { quoteBytes } from '../../../core/quote-bytes.js';
import { cutOffsBelow, isPurgeable } from '../../../core/repair/cut-offs.js';
import { tokenOf } from '../../../core/ring/token.js';
import { isAbove, isDecidedExpiry, isSame } from '../../../core/serial/paxos-rules.js';
import type { SnapshotToken } from '../../../core/snapshot-token.js';
import {
  absentErrors,
  failedState,
  type KeyState,
  type PartitionSnapshot,
} from '../../../core/snapshot.js';
import { effectiveView } from '../../../core/version/expiry.js';
import type { Version } from '../../../core/version/version.js';
import { pause } from '../../../env/pause.js';
import type { Random } from '../../../env/random.js';
import { eachAtOnce } from '../../../stdx/at-once.js';
import { votersOf } from '../paxos/voters.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { KeyPass, type KeyCall, type Reach, type ReadKey, type ReadView } from './key-pass.js';
import { Opening, remainingMsOf, type Participants } from './opening.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';

/** The calls that a read makes to the proposer of a key's partition. Both throw KvError. */
export interface PartitionCalls {
  /** Reads keys of one partition, and decides the tombstones of expired values. */
  readonly read: (keys: readonly Uint8Array[], keysOnly: boolean) => Promise<PartitionSnapshot>;
  /** Ends the intents and the open proposal that a coordinator has abandoned. */
  readonly finish: (key: Uint8Array) => Promise<void>;
}

export interface KeyReadTask extends KeyCall, PartitionCalls {
  readonly random: Random;
  readonly request: SnapshotRequest;
}

type Blocks = Parameters<KeyPass['pending']>[0];

const NOT_FOUND = { found: false, value: undefined, version: undefined, expiresAtMs: undefined };

/** Reads given keys at one moment from their replicas, and locks none. SNAPSHOTS.md has the argument. */
export class KeyRead {
  readonly #task: KeyReadTask;
  readonly #keys: readonly ReadKey[];
  readonly #current: ReadView;
  /** The proposer's state of each key whose record had expired, with the version of that record. */
  readonly #proposerReads = new Map<
    ReadKey,
    { readonly version: Version | undefined; readonly state: KeyState }
  >();
  /** A call that allows failures gives up on a key early enough to read the others. */
  readonly #spareMs: number;
  #hasPrefetched = false;

  constructor(task: KeyReadTask) {
    const { request, plans, namespace } = task;
    this.#task = task;
    this.#keys = request.keys.map((key) => {
      const place = { namespace: namespace.id, token: tokenOf(key), key };
      const voters = votersOf(plans, place);
      return { ...place, voters, record: undefined, watermarkMs: 0, error: undefined };
    });
    const content = request.keysOnly ? 'heads' : 'values';
    this.#current = { id: undefined, cutMs: undefined, content, absent: new Map() };
    this.#spareMs = request.allowsFailures === true ? remainingMsOf(task) / 4 : 0;
  }

  /** Reads the keys in an open snapshot. @throws KvError */
  async readAt(token: SnapshotToken): Promise<PartitionSnapshot> {
    const { id, cutMs, timeMs } = token;
    const view = { ...this.#current, id, cutMs, absent: absentErrors(token) };
    do await this.#prefetch(view);
    while ((await this.#pass(view, this.#keys, 'quorum')).hasNewerRecord);
    return this.#result(timeMs);
  }

  /** Reads the keys at a moment during the call. @throws KvError */
  async readNow(): Promise<PartitionSnapshot> {
    const { expiry } = this.#task.context;
    const nowMs = expiry.isUnconfirmed() ? expiry.latestMs() : expiry.earliestMs();
    const { keys, checks } = SNAPSHOT_LIMITS.quiet;
    do
      if (this.#keys.length > keys || !(await this.#confirm(this.#current, checks)))
        await this.#readAtCut();
    while (await this.#decideExpiries(nowMs));
    return this.#result(nowMs);
  }

  async #readAtCut(): Promise<void> {
    // The decider of an acknowledged transaction may have a faster clock than all these replicas.
    const intents = { ...this.#current, content: 'intents' } as const;
    const earlier = (await this.#pass(intents, this.#keys, 'quorum')).pending();
    await this.#awaitWrites(
      intents,
      earlier,
      (key, version) => !isAbove(version, earlier.get(key)),
    );
    const opening = new Opening(this.#task, this.#participants(), this.#task.random);
    try {
      const { cutMs } = await opening.cut();
      await this.#confirm({ ...this.#current, id: opening.id, cutMs, absent: opening.absent });
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_SNAPSHOT_ENDED') throw error;
      throw new KvError('KV_UNAVAILABLE', `${error.message}; retry`, { cause: error });
    } finally {
      opening.close();
    }
  }

  /**
   * Repeats passes until one shows that the known records were the newest when it began. Returns
   * false once `failures` passes were not clean.
   */
  async #confirm(view: ReadView, failures = Infinity): Promise<boolean> {
    await this.#prefetch(view);
    let reach: Reach = 'quorum';
    for (let left = failures, wasClean = false; left > 0;) {
      const pass: KeyPass = await this.#pass(view, this.#keys, reach);
      const pending = pass.pending();
      const isClean = !pass.hasNewerRecord && pending.size === 0;
      if (wasClean ? !pass.hasNewerRecord : isClean && !pass.mayHaveSkipped) return true;
      if (!(wasClean = isClean)) left -= 1;
      // Only the proposer's own replica commits at once.
      if (pending.size > 0) reach = 'all';
      if (view.cutMs !== undefined) await this.#awaitWrites(view, pending);
    }
    return false;
  }

  /** Fetches the records from the nearest replicas, so that the next pass only compares versions. */
  async #prefetch(view: ReadView): Promise<void> {
    if (!this.#hasPrefetched) await this.#pass(view, this.#keys, 'one');
    this.#hasPrefetched = true;
  }

  /** Waits for unfinished writes, and finishes a write that takes too long. */
  async #awaitWrites(
    view: ReadView,
    first: ReadonlyMap<ReadKey, Version>,
    blocks?: Blocks,
  ): Promise<void> {
    const { clock } = this.#task.context;
    const { pauseMs, finishMs } = SNAPSHOT_LIMITS.pending;
    const finishErrors = new Map<ReadKey, KvError>();
    let left = new Set(first.keys());
    let dueMs = clock.monotonicMs() + finishMs;
    const finish = async (key: ReadKey): Promise<void> => {
      const error = left.has(key) ? await this.#task.finish(key.key).catch(expected) : undefined;
      if (error?.code === 'KV_UNAVAILABLE') finishErrors.set(key, error);
    };
    for (let delayMs = 0; left.size > 0; delayMs = Math.min(2 * delayMs + 1, pauseMs)) {
      if (delayMs > 0) await pause(clock, delayMs);
      const failed = new Map(finishErrors);
      left = new Set((await this.#pass(view, [...left], 'all')).pending(blocks).keys());
      const isLate = remainingMsOf(this.#task) < this.#spareMs + pauseMs;
      for (const key of left)
        key.error = failed.get(key) ?? (isLate ? stillLocked(key) : undefined);
      if (clock.monotonicMs() < dueMs) continue;
      dueMs = Infinity;
      void eachAtOnce(left, SERIAL_LIMITS.settlesAtOnce, finish).then(
        () => (dueMs = clock.monotonicMs() + finishMs),
      );
    }
  }

  /**
   * Has the proposers decide the tombstones of expired values, and returns whether there were any.
   * Without that, a node with a slower clock could see such a value again.
   */
  async #decideExpiries(nowMs: number): Promise<boolean> {
    const expired = this.#keys.filter((key) => {
      const { record, error } = key;
      if (record?.expiresAtMs === undefined || error || isDecidedExpiry(record)) return false;
      return effectiveView(record, nowMs) !== 'found' && this.#proposerStateOf(key) === undefined;
    });
    if (expired.length === 0) return false;
    await eachAtOnce(expired, Math.min(expired.length, SERIAL_LIMITS.stepsAtOnce), async (key) => {
      const read = await this.#task.read([key.key], this.#task.request.keysOnly).catch(expected);
      if (read instanceof KvError) key.error = read;
      else this.#proposerReads.set(key, { version: key.record?.version, state: read.entries[0]! });
    });
    return true;
  }

  #proposerStateOf(key: ReadKey): KeyState | undefined {
    const read = this.#proposerReads.get(key);
    if (read === undefined || !isSame(read.version, key.record?.version)) return undefined;
    return read.state;
  }

  /** @throws KvError for a failed key, unless the request allows that */
  async #pass(view: ReadView, keys: readonly ReadKey[], reach: Reach): Promise<KeyPass> {
    this.#throwFailure();
    if (remainingMsOf(this.#task) <= 0)
      throw new KvError('KV_READ_TIMEOUT', 'the replicas did not confirm the keys in time');
    const pass = await new KeyPass(this.#task, view, keys).run(reach);
    this.#throwFailure();
    return pass;
  }

  #throwFailure(): void {
    const isPartial = this.#task.request.allowsFailures === true;
    for (const { error } of this.#keys)
      if (error && (!isPartial || WHOLE_READ_CODES.includes(error.code))) throw error;
  }

  #participants(): Participants {
    const { router, clock } = this.#task.context;
    const nodes = new Map<NodeId, number[]>();
    const keys = this.#keys.filter(({ error }) => error === undefined);
    for (const { token, voters } of keys)
      for (const [replica, { nodeId }] of voters.plan.replicas.entries())
        if (voters.isVoter[replica] === true) nodes.getOrInsert(nodeId, []).push(token);
    return {
      nodes,
      rangesOf: () => new Set(keys.map(({ voters }) => voters)),
      lateMs: (id) => (router.silentAtMs(id) > clock.monotonicMs() ? LIMITS.silentReplicaMs : 0),
    };
  }

  #result(timeMs: number): PartitionSnapshot {
    const { namespace, totals } = this.#task;
    // The fault may be this node's, so the client should try another.
    const [{ error } = {}] = this.#keys;
    if (error && this.#keys.every((key) => key.error !== undefined)) throw error;
    const entries = this.#keys.map(
      (key) => this.#proposerStateOf(key) ?? this.#stateOf(key, timeMs),
    );
    // A proposer with a slower clock may have found a value live.
    const nowMs = entries.reduce(
      (ms, one) => Math.min(ms, (one.expiresAtMs ?? Infinity) - 1),
      timeMs,
    );
    const purgedUntilMs = Math.max(0, Math.min(totals.watermarkMs, nowMs - LIMITS.clientTotalMs));
    return { nowMs, defaultTtlMs: namespace.defaultTtlMs, purgedUntilMs, entries };
  }

  #stateOf({ record, watermarkMs, error }: ReadKey, timeMs: number): KeyState {
    if (error !== undefined || record === undefined) return error ? failedState(error) : NOT_FOUND;
    const { request, plans, namespace, context } = this.#task;
    const { version, expiresAtMs } = record;
    if (effectiveView(record, timeMs) === 'found') {
      const value = 'value' in record && !request.keysOnly ? record.value : undefined;
      return { found: true, value, version, expiresAtMs };
    }
    const nowMs = context.hlc.read().ms;
    const purged = cutOffsBelow(plans.view.metadata.settings, namespace, { watermarkMs, nowMs });
    const mayBePurged = isPurgeable({ version, expiresAtMs, tombstone: true }, purged);
    return { ...NOT_FOUND, version: mayBePurged ? undefined : version };
  }
}

/** These errors fail the whole read, even if it allows single keys to fail. */
const WHOLE_READ_CODES: readonly string[] = ['KV_SNAPSHOT_ENDED', 'KV_EPOCH_CHANGED'];

function stillLocked({ key }: ReadKey): KvError {
  return new KvError('KV_READ_TIMEOUT', `a write to ${quoteBytes(key)} did not end in time`);
}
