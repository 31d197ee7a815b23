import type { BackupOrder } from '../../core/backup/backup-order.js';
import { encodeManifest, type AbsentNode } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { Member, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import type { BackupJobView } from '../../core/views/backup-views.js';
import type { Retention } from '../../env/backup-files.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { pause } from '../../env/pause.js';
import { asError } from '../../stdx/as-error.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { compareNames } from '../../stdx/compare-names.js';
import { formatDuration } from '../../stdx/duration.js';
import type { ClusterView, EventSink, LivenessService } from '../services.js';
import { checkCoverage } from './coverage.js';
import { NOTHING_YET, type PartReply, type PartRequest } from './part-messages.js';

const NODES_AT_ONCE = 32;
const POLL_MS = { first: 20, most: 500 };
/** A running copy survives a node's silence for this long. */
const SILENCE_MS = 20_000;
/** A node that responds but stores nothing for this long has a hung disk or mount. */
const STALL_MS = 600_000;

export interface JobEnv {
  readonly ownId: NodeId;
  readonly name: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly events: EventSink;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  /** Sends a step to a member, which may be this node. */
  readonly ask: (member: Member, request: PartRequest) => Promise<PartReply>;
  /** Decides the open proposals that these nodes hold in a serial namespace. */
  readonly settle: (namespace: Namespace, nodeIds: readonly NodeId[]) => Promise<void>;
}

export interface JobSpec {
  readonly id: string;
  readonly order: BackupOrder;
  readonly isScheduled: boolean;
  readonly view: ClusterView;
}

interface Participant {
  readonly member: Member;
  reply: PartReply;
  heardMs: number;
  advancedMs: number;
}

/**
 * Drives one backup: all nodes prepare, then seal, then store, then commit. No manifest counts as
 * finished until every node has stored its part, and after a failure every node removes its part.
 */
export class BackupJob {
  readonly id: string;
  /** Resolves when the job has ended, however it went. */
  readonly ended: Promise<void>;
  readonly #env: JobEnv;
  readonly #spec: JobSpec;
  readonly #namespaces: readonly Namespace[];
  readonly #upToMs: number;
  readonly #startMs: number;
  readonly #participants = new Set<Participant>();
  readonly #absent: AbsentNode[] = [];
  readonly #cancelled = new AbortController();
  #end: Pick<BackupJobView, 'state' | 'tookMs' | 'error'> | undefined;

  /** Starts the backup. @throws KvError KV_NAMESPACE_UNKNOWN */
  constructor(env: JobEnv, spec: JobSpec) {
    const { namespaces, members } = spec.view.metadata;
    const named = spec.order.namespaces.map((name) => namespaceNamed(namespaces, name));
    this.id = spec.id;
    this.#env = env;
    this.#spec = spec;
    this.#namespaces = named.length === 0 ? namespaces : named;
    this.#upToMs = env.clock.wallMs();
    const nowMs = (this.#startMs = env.clock.monotonicMs());
    for (const member of members.toSorted((a, b) => compareNames(a.name, b.name)))
      if (member.state !== 'removed')
        this.#participants.add({ member, reply: NOTHING_YET, heardMs: nowMs, advancedMs: nowMs });
    this.ended = this.#run();
  }

  get isRunning(): boolean {
    return this.#end === undefined;
  }

  view(): BackupJobView {
    return {
      id: this.id,
      driver: this.#env.name,
      order: this.#spec.order,
      upToMs: this.#upToMs,
      parts: [...this.#participants].map(({ member, reply }) => {
        const { segments, bytes, linkedBytes, copiedBytes, reusedBytes } = reply;
        return { node: member.name, segments, bytes, linkedBytes, copiedBytes, reusedBytes };
      }),
      absent: this.#absent.map(({ name, reason }) => ({ node: name, reason })),
      ...(this.#end ?? { state: 'running', tookMs: this.#tookMs() }),
    };
  }

  /** Has no effect once the nodes are committing. */
  cancel(why: string): void {
    this.#cancelled.abort(new KvError('KV_CANCELLED', why));
  }

  /**
   * Applies the retention on every node of a finished backup. A node that missed some runs counts
   * fewer backups, so it is then told what the others have expired.
   */
  async prune(retention: Retention): Promise<void> {
    const prune = (one: Participant, keptFromMs?: readonly number[]): Promise<void> =>
      this.#ask(one, { id: this.id, step: 'prune', retention, keptFromMs }).catch(
        (error: unknown) => {
          this.#tell('warn', `old backups were not deleted: ${asError(error).message}`);
        },
      );
    await this.#each((one) => prune(one));
    const highest: number[] = [];
    for (const { reply } of this.#participants)
      for (const [at, ms] of reply.keptFromMs?.entries() ?? [])
        highest[at] = Math.max(ms, highest[at] ?? 0);
    await this.#each(async (one) => {
      if (one.reply.keptFromMs?.some((ms, at) => ms < highest[at]!) === true)
        await prune(one, highest);
    });
  }

  async #run(): Promise<void> {
    const { id } = this;
    try {
      await this.#seal();
      await this.#store();
      await this.#each((one) => this.#ask(one, { id, step: 'commit' }));
      this.#end = { state: 'done', tookMs: this.#tookMs() };
      const without = this.#absent.map(({ reason }) => `; ${reason}`).join('');
      this.#tell(
        without === '' ? 'info' : 'warn',
        `backup ${id} took ${formatDuration(this.#end.tookMs)}${without}`,
      );
    } catch (error) {
      await this.#abort();
      const code = error instanceof KvError ? error.code : 'KV_INTERNAL';
      const { message } = asError(error);
      const state = code === 'KV_CANCELLED' ? 'cancelled' : 'failed';
      this.#end = { state, tookMs: this.#tookMs(), error: { code, message } };
      this.#tell('warn', `backup ${id} was not made: ${message}`);
    }
  }

  async #seal(): Promise<void> {
    const { id, view } = this.#spec;
    await this.#each((one) => this.#prepare(one));
    this.#absent.sort((a, b) => compareNames(a.name, b.name));
    checkCoverage(view, this.#namespaces, this.#absent);
    // An acknowledged serial write may exist only as votes, which a replica can drop before it seals.
    const nodeIds = [...this.#participants].map(({ member }) => member.nodeId);
    for (const namespace of this.#namespaces)
      if (namespace.mode === 'serial') await this.#env.settle(namespace, nodeIds);
    this.#cancelled.signal.throwIfAborted();
    const { placementEpoch } = view.metadata;
    await this.#each((one) => this.#ask(one, { id, step: 'seal', placementEpoch }));
  }

  async #prepare(one: Participant): Promise<void> {
    const { id, order } = this.#spec;
    const { nodeId, name } = one.member;
    let unfit: string | undefined = 'is down';
    try {
      if (!this.#isDown(one)) {
        await this.#ask(one, { id, step: 'prepare', driver: this.#env.ownId, order });
        unfit = one.reply.unfit;
      }
    } catch (error) {
      if (!isSilence(error)) throw error;
      unfit = 'does not respond';
    }
    if (unfit === undefined) return;
    this.#participants.delete(one);
    this.#absent.push({ nodeId, name, reason: `${name} ${unfit}` });
  }

  async #store(): Promise<void> {
    const { signal } = this.#cancelled;
    const outline = this.#outline();
    await this.#each((one) => this.#ask(one, { id: this.id, step: 'store', outline }));
    let waitMs = POLL_MS.first;
    while ([...this.#participants].some(({ reply }) => !reply.isStored)) {
      await pause(this.#env.clock, waitMs, signal);
      signal.throwIfAborted();
      // Nodes that have finished are polled too, which renews their lease.
      await this.#each((one) => this.#poll(one));
      waitMs = Math.min(2 * waitMs, POLL_MS.most);
    }
  }

  async #poll(one: Participant): Promise<void> {
    const { clock } = this.#env;
    const { name } = one.member;
    try {
      await this.#ask(one, { id: this.id, step: 'poll' });
    } catch (cause) {
      if (!isSilence(cause)) throw cause;
      if (this.#isDown(one) || clock.monotonicMs() - one.heardMs > SILENCE_MS)
        throw new KvError('KV_UNAVAILABLE', `${name} stopped responding`, { cause });
    }
    if (!one.reply.isStored && clock.monotonicMs() - one.advancedMs > STALL_MS)
      throw new KvError(
        'KV_IO_FAILED',
        `${name} has written nothing for ${formatDuration(STALL_MS)}: check its backup directory`,
      );
  }

  #outline(): string {
    const { id, isScheduled, view } = this.#spec;
    const { security, backup, ...metadata } = view.metadata;
    const parts = [...this.#participants].map(({ member: { nodeId, name }, reply }) => {
      const { sealedAtMs, segments, bytes } = reply;
      return { nodeId, name, sealedAtMs, segments, bytes };
    });
    const namespaces = this.#namespaces.map(({ name }) => name);
    const summary = {
      id,
      upToMs: this.#upToMs,
      isScheduled,
      namespaces,
      parts,
      absent: this.#absent,
      metadata,
    };
    return utf8Decode(encodeManifest({ summary, nodeId: this.#env.ownId, segments: [] }));
  }

  /** A node that misses this cleans up when its lease ends, or in its next backup. */
  async #abort(): Promise<void> {
    const { ask, log } = this.#env;
    await this.#each(async (one) => {
      if (this.#isDown(one)) return;
      await ask(one.member, { id: this.id, step: 'abort' }).catch((error: unknown) => {
        log.debug('could not abort a part of a backup', { peer: one.member.name, error });
      });
    });
  }

  async #ask(one: Participant, request: PartRequest): Promise<void> {
    const before = storedBytes(one.reply);
    try {
      one.reply = await this.#env.ask(one.member, request);
    } catch (cause) {
      const { name } = one.member;
      const isAboutNode = cause instanceof KvError && cause.code !== 'KV_PLAN_REFUSED';
      if (!isAboutNode || cause.message.startsWith(`${name} `)) throw cause;
      throw new KvError(cause.code, `${name}: ${cause.message}`, { cause });
    }
    one.heardMs = this.#env.clock.monotonicMs();
    if (storedBytes(one.reply) > before) one.advancedMs = one.heardMs;
  }

  #each(work: (one: Participant) => Promise<void>): Promise<void> {
    return eachAtOnce([...this.#participants], NODES_AT_ONCE, work);
  }

  #isDown({ member: { nodeId } }: Participant): boolean {
    return nodeId !== this.#env.ownId && this.#env.liveness.stateOf(nodeId) === 'down';
  }

  #tookMs(): number {
    return this.#env.clock.monotonicMs() - this.#startMs;
  }

  #tell(severity: 'info' | 'warn', message: string): void {
    this.#env.events.emit({ kind: 'store', severity, message });
  }
}

function storedBytes({ linkedBytes, copiedBytes, reusedBytes }: PartReply): number {
  return linkedBytes + copiedBytes + reusedBytes;
}

/** Whether the step did not reach the node's backup code, or its reply was lost. */
function isSilence(error: unknown): boolean {
  const codes = ['KV_UNREACHABLE', 'KV_ANSWER_LOST', 'KV_NOT_READY', 'KV_READ_TIMEOUT'];
  return error instanceof KvError && codes.includes(error.code);
}
