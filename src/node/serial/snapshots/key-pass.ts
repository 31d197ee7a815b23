import { KvError } from '../../../core/errors.js';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import { LIMITS } from '../../../core/limits.js';
import { isAbove } from '../../../core/serial/paxos-rules.js';
import type { RecordsQuery, RecordsReply } from '../../../core/serial/snapshot-messages.js';
import { valuesRefusal } from '../../../core/snapshot.js';
import { encodeDataKey, type DataKey } from '../../../core/version/data-key.js';
import { valueBytesOf } from '../../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../../core/version/record.js';
import type { Version } from '../../../core/version/version.js';
import { within } from '../../../env/within.js';
import { assert } from '../../../stdx/assert.js';
import { memoize } from '../../../stdx/memoize.js';
import { decodeHead } from '../../../store/api/access.js';
import { findUnavailable, tooFewReplies, unavailable } from '../../routing/explain.js';
import type { ContextParts } from '../../services.js';
import type { Voters } from '../paxos/voters.js';
import { ask, NO_REPLY, remainingMsOf, type SnapshotCall } from './opening.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';

/** What a read knows of one key. */
export interface ReadKey extends DataKey {
  readonly voters: Voters;
  /** The newest record that any replica has sent, and that replica's purge watermark. */
  record: StoredRecord | RecordHead | undefined;
  watermarkMs: number;
  error: KvError | undefined;
}

/** What the passes of one read share. */
export interface KeyCall extends SnapshotCall, ContextParts<'background'> {
  /** Each node's count of skips, and the number of the last pass that began before that count was seen. */
  readonly skips: { passes: number; readonly seen: Map<NodeId, readonly [number, number]> };
  readonly totals: { valueBytes: number; watermarkMs: number };
}

/** The snapshot in which a pass reads, if any. */
export interface ReadView extends Omit<RecordsQuery, 'kind' | 'keys'> {
  readonly absent: ReadonlyMap<NodeId, KvError>;
}

/** Which replicas a pass asks first: only the nearest, a quorum, or every voter that is answering. */
export type Reach = 'one' | 'quorum' | 'all';

/** The version of a key's unfinished write on a replica, or `none`. It is `asked` until the replica replies. */
type Answer = Version | 'none' | 'asked' | KvError;

/** A key, and the answers of its replicas in one pass. */
interface PassEntry {
  readonly key: ReadKey;
  /** By plan position. */
  readonly answers: (Answer | undefined)[];
}

/** A key to ask one replica for. */
interface Target {
  readonly entry: PassEntry;
  readonly replica: number;
}

const REFUSED = new KvError(
  'KV_UNAVAILABLE',
  'its copy is lost or corrupt, or a write could not be finished when the snapshot opened',
);

const FROZEN = new KvError('KV_UNAVAILABLE', 'it has stopped answering');

/** Asks replicas once for newer records and unfinished writes. A key without a quorum gets an error. */
export class KeyPass {
  /** Whether a key has got a newer record. */
  hasNewerRecord = false;
  /** Whether a replica may have dropped a decided write since the pass began. */
  mayHaveSkipped = false;
  readonly #call: KeyCall;
  readonly #view: ReadView;
  readonly #entries: readonly PassEntry[];
  readonly #number: number;
  #running = 0;
  #onReply: (() => void) | undefined;
  #failure: KvError | undefined;
  #isOver = false;

  constructor(call: KeyCall, view: ReadView, keys: readonly ReadKey[]) {
    this.#call = call;
    this.#view = view;
    this.#entries = keys.filter(({ error }) => !error).map((key) => ({ key, answers: [] }));
    this.#number = ++call.skips.passes;
  }

  /** Unless `reach` is `one`, it asks the remaining voters for each key that lacks a quorum. @throws KvError */
  async run(reach: Reach): Promise<this> {
    this.#send(this.#entries, reach);
    await this.#wait(LIMITS.silentReplicaMs, () => false);
    let left = reach === 'one' ? [] : this.#entries.filter(lacksQuorum);
    if (left.length > 0) {
      this.#send(left, 'rest');
      const silentMs = Math.min(SNAPSHOT_LIMITS.silentMs, remainingMsOf(this.#call) / 2);
      const mayGetQuorum = ({ key: { voters }, answers }: PassEntry): boolean =>
        voters.isQuorum(
          (at) => isAnswer(answers[at]) || !this.#isFrozen(voters.plan.replicas[at]!.nodeId),
        );
      await this.#wait(silentMs, () => !(left = left.filter(lacksQuorum)).some(mayGetQuorum));
    }
    this.#isOver = true;
    if (this.#failure !== undefined) throw this.#failure;
    for (const entry of left.filter(lacksQuorum)) entry.key.error = this.#errorOf(entry);
    return this;
  }

  /** Returns the keys that must wait, each with its highest unfinished write. `blocks` says which writes count. */
  pending(blocks: (key: ReadKey, version: Version) => boolean = isNewer): Map<ReadKey, Version> {
    const pending = new Map<ReadKey, Version>();
    for (const { key, answers } of this.#entries) {
      let highest: Version | undefined;
      const isClear = (replica: number): boolean => {
        const answer = answers[replica];
        if (!isAnswer(answer)) return false;
        if (answer === 'none' || !blocks(key, answer)) return true;
        if (isAbove(answer, highest)) highest = answer;
        return false;
      };
      if (!key.voters.isQuorum(isClear) && highest && !key.error) pending.set(key, highest);
    }
    return pending;
  }

  #send(entries: readonly PassEntry[], reach: Reach | 'rest'): void {
    const chosen = memoize((voters: Voters) => this.#choose(voters, reach));
    const byNode = new Map<NodeId, Target[]>();
    for (const entry of entries)
      for (const replica of chosen(entry.key.voters)) {
        if (entry.answers[replica] !== undefined) continue;
        entry.answers[replica] = 'asked';
        const { nodeId } = entry.key.voters.plan.replicas[replica]!;
        byNode.getOrInsert(nodeId, []).push({ entry, replica });
      }
    for (const [nodeId, asked] of byNode) void this.#query(nodeId, asked);
  }

  #choose(voters: Voters, reach: Reach | 'rest'): readonly number[] {
    const { router, clock } = this.#call.context;
    const { plan, isVoter, preferred, requirement } = voters;
    const alive = plan.replicas.map(
      ({ nodeId }, at) => isVoter[at]! && router.isAlive(nodeId) && !this.#view.absent.has(nodeId),
    );
    const ranked = router.orderOf({ plan, alive, preferred }, 'read');
    if (reach === 'one' || reach === 'rest') return reach === 'one' ? ranked.slice(0, 1) : ranked;
    const isPrompt = (replica: number): boolean =>
      router.silentAtMs(plan.replicas[replica]!.nodeId) > clock.monotonicMs();
    const quorum = requirement.groups.flatMap(({ members, needed }) =>
      ranked.filter((replica) => members.includes(replica)).slice(0, needed),
    );
    return reach === 'all' ? [...quorum, ...ranked.filter(isPrompt)] : quorum;
  }

  /** Sends a node its keys, one query after the other. */
  async #query(nodeId: NodeId, asked: readonly Target[]): Promise<void> {
    const { id, cutMs, content } = this.#view;
    this.#running += 1;
    for (let from = 0; from < asked.length && !this.#hasEnded();) {
      // The local replica may need no I/O, and would then hold the thread.
      if (from > 0) await this.#call.background?.afterRequests();
      const some = asked.slice(from, from + SNAPSHOT_LIMITS.query.keys);
      const keys = some.map(({ entry: { key } }) => ({
        key: key.key,
        known: key.record?.version,
      }));
      const reply = await ask(this.#call, nodeId, { kind: 'records', id, cutMs, content, keys });
      // Ignore a late reply, because its records may be too new for the next pass.
      if (this.#hasEnded()) break;
      const isRecords = !(reply instanceof KvError) && reply.kind === 'records' && reply.count > 0;
      const answers = isRecords
        ? this.#take(
            nodeId,
            reply,
            some.map(({ entry }) => entry.key),
          )
        : [];
      const failed = isRecords ? [] : asked.slice(from);
      for (const { entry, replica } of failed)
        entry.answers[replica] = reply instanceof KvError ? reply : NO_REPLY;
      for (const [at, answer] of answers.entries())
        some[at]!.entry.answers[some[at]!.replica] = answer;
      from += answers.length + failed.length;
      if (from < asked.length) this.#onReply?.();
    }
    this.#running -= 1;
    this.#onReply?.();
  }

  #hasEnded(): boolean {
    return this.#isOver || this.#failure !== undefined;
  }

  #take(nodeId: NodeId, reply: RecordsReply, keys: readonly ReadKey[]): readonly Answer[] {
    const { skips, totals } = this.#call;
    const answers: Answer[] = keys.slice(0, reply.count).map(() => 'none');
    const [count, since = Infinity] = skips.seen.get(nodeId) ?? [];
    if (count !== reply.skips) skips.seen.set(nodeId, [reply.skips, skips.passes]);
    this.mayHaveSkipped ||= count !== reply.skips || since >= this.#number;
    totals.watermarkMs = Math.max(totals.watermarkMs, reply.watermarkMs);
    for (const { at, version } of reply.pending) if (at < answers.length) answers[at] = version;
    for (const at of reply.refused) if (at < answers.length) answers[at] = REFUSED;
    for (const copy of reply.records) {
      const key = keys[copy.at];
      if (key === undefined || copy.at >= answers.length) continue;
      const record = decodeHead(encodeDataKey(key), copy);
      if (typeof record === 'string') answers[copy.at] = REFUSED;
      else if (isNewer(key, record.version)) {
        if (this.#view.content === 'values')
          totals.valueBytes += valueBytesOf(record) - (key.record ? valueBytesOf(key.record) : 0);
        [key.record, key.watermarkMs, this.hasNewerRecord] = [record, copy.watermarkMs, true];
      }
    }
    this.#failure ??= valuesRefusal(totals.valueBytes);
    return answers;
  }

  /** Waits for all replies. It stops early if `isEnough`, or after `silentMs` without a reply. */
  async #wait(silentMs: number, isEnough: () => boolean): Promise<void> {
    while (this.#running > 0 && this.#failure === undefined && !isEnough()) {
      const reply = new Promise<true>((resolve) => (this.#onReply = () => resolve(true)));
      if ((await within(this.#call.context.clock, silentMs, reply)) === undefined) return;
    }
  }

  /** A frozen node counts as alive for seconds. Each retry of a call would wait for it again. */
  #isFrozen(nodeId: NodeId): boolean {
    const { router, clock } = this.#call.context;
    return router.silentAtMs(nodeId) + SNAPSHOT_LIMITS.silentMs <= clock.monotonicMs();
  }

  #errorOf({ key: { voters }, answers }: PassEntry): KvError {
    const { router } = this.#call.context;
    const { plan, requirement } = voters;
    const failed = new Map<NodeId, KvError>();
    for (const [replica, { nodeId }] of plan.replicas.entries()) {
      const answer = this.#view.absent.get(nodeId) ?? answers[replica];
      if (answer instanceof KvError) failed.set(nodeId, answer);
      else if (answer === 'asked') failed.set(nodeId, this.#isFrozen(nodeId) ? FROZEN : NO_REPLY);
    }
    const down = findUnavailable(requirement, router.aliveOf(plan));
    if (down !== undefined) return unavailable('read', down, router.replicaLiveness(plan));
    const short = findUnavailable(
      requirement,
      plan.replicas.map((_, at) => isAnswer(answers[at])),
    );
    assert(short !== undefined, 'a failed key lacks a quorum');
    return tooFewReplies({ what: 'read', router, failed }, plan, short);
  }
}

function isNewer({ record }: ReadKey, version: Version): boolean {
  return isAbove(version, record?.version);
}

function isAnswer(answer: Answer | undefined): answer is Version | 'none' {
  return answer !== undefined && answer !== 'asked' && !(answer instanceof KvError);
}

function lacksQuorum({ key, answers }: PassEntry): boolean {
  return !key.voters.isQuorum((replica) => isAnswer(answers[replica]));
}
