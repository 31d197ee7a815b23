import type { BackupSpec } from '../../core/backup/backup-spec.js';
import type { BackupJobView } from '../../core/backup/backup-views.js';
import { coverageProblem } from '../../core/backup/coverage.js';
import { encodeManifest, type AbsentNode, type BackupSummary } from '../../core/backup/manifest.js';
import { departureProblem } from '../../core/backup/plan-backups.js';
import { KvError } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../core/metadata/cluster-view.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { securityOf } from '../../core/security/security-state.js';
import type { BackupFiles, Retention } from '../../env/backup-files.js';
import { pause } from '../../env/pause.js';
import { asError } from '../../stdx/as-error.js';
import { assert } from '../../stdx/assert.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { backoffMs } from '../../stdx/backoff.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { compareNames } from '../../stdx/compare-names.js';
import { formatDuration } from '../../stdx/duration.js';
import { namesText } from '../../stdx/wording.js';
import type { ContextParts, MetadataService } from '../services.js';
import type { StandingEnv } from './backup-standing.js';
import { isLaterTerm, isLoss, type DriverTerm, type PartRequest } from './part-messages.js';
import { Participant } from './participant.js';
import { sealAtCut } from './seal-at-cut.js';

const NODES_AT_ONCE = 32;
/** The longest wait grows with the nodes, so the driver sends about 100 polls a second at most. */
const POLL_MS = { firstShare: 0.04, max: 500, perNode: 10, ceiling: 20_000 };
/**
 * How long the driver waits for a silent node. If the backup is complete without the node, the
 * driver waits for `share` of the time that the backup had run, between `minMs` and `maxMs`.
 * Otherwise it waits for as long as the backup had run, but at least `neededMinMs`, and then fails.
 */
const SILENCE_LIMIT = { share: 0.1, minMs: 60_000, maxMs: 3_600_000, neededMinMs: 600_000 };
/** Keeps a reason within the limit on strings in a manifest. */
const CAUSE_LENGTH = 300;
/** The delay before a silent node gets a step again. A restarted node needs it to connect. */
const SECOND_TRY_MS = 2000;
/** How long the driver waits for the nodes to prune. They go on deleting after it stops waiting. */
const PRUNE_MS = 600_000;

export interface JobEnv extends ContextParts<'clock' | 'log' | 'events'>, StandingEnv {
  readonly name: string;
  readonly files: Pick<BackupFiles, 'backsUpUsers'>;
  readonly metadata: Pick<MetadataService, 'current'>;
  /** Clears the note with which this node would begin the backup again after a restart. */
  readonly forgetStart: (id: string) => Promise<void>;
}

export interface JobSpec {
  readonly id: string;
  readonly spec: BackupSpec;
  readonly driverTerm: DriverTerm;
  /** How a new backup begins, or the summary of the one that this node takes over. */
  readonly from: { readonly isScheduled: boolean; readonly view: ClusterView } | BackupSummary;
  /** Runs before the first step. The backup fails if it throws. */
  readonly ready?: ((signal: AbortSignal) => Promise<void>) | undefined;
}

/**
 * Drives one backup: all nodes prepare, then seal, then store, then commit. No manifest counts as
 * finished until every node that is not left out has stored its part.
 *
 * After the seal, the driver has no state that the parts lack, so any of their nodes can take over.
 * Two drivers are harmless: a part follows the later one, and the set of absent nodes only grows.
 *
 * The driver stores its own part first. If it restarts with only the note of its start, no node has
 * stored anything, and it can begin again under the same id.
 */
export class BackupJob {
  readonly id: string;
  /** Resolves when the job has ended, however it went. */
  readonly ended: Promise<void>;
  readonly #env: JobEnv;
  readonly #job: JobSpec;
  readonly #namespaces: readonly Namespace[];
  readonly #upToMs: number;
  readonly #startMs: number;
  readonly #participants = new Map<NodeId, Participant>();
  readonly #absent: AbsentNode[] = [];
  readonly #stopped = new AbortController();
  /** The encoded outlines, keyed by whether they include the member list. */
  readonly #outlines = new Map<boolean, string>();
  #view: ClusterView | undefined;
  /** The summary at the seal. Nodes that are left out later are recorded only in `#absent`. */
  #summary: BackupSummary | undefined;
  /**
   * Caches the last coverage check for overdue nodes: a key made of their names, and the error if
   * the backup would lack writes without them.
   */
  #needed: { readonly names: string; readonly problem: KvError | undefined } | undefined;
  #storesAlone = false;
  #isCommitting = false;
  #isHandedOver = false;
  #end: Pick<BackupJobView, 'state' | 'tookMs' | 'error'> | undefined;

  /** Starts the backup, or continues it. @throws KvError KV_NAMESPACE_UNKNOWN */
  constructor(env: JobEnv, spec: JobSpec) {
    const { from } = spec;
    const { namespaces, members } = 'view' in from ? from.view.metadata : from.metadata;
    const named = spec.spec.namespaces.map((name) => namespaceNamed(namespaces, name));
    const nowMs = env.clock.wallMs();
    this.id = spec.id;
    this.#env = env;
    this.#job = spec;
    this.#namespaces = named.length === 0 ? namespaces : named;
    this.#upToMs = 'view' in from ? nowMs : from.upToMs;
    this.#startMs = env.clock.monotonicMs() - Math.max(0, nowMs - this.#upToMs);
    if ('view' in from) {
      for (const member of members.toSorted((a, b) => compareNames(a.name, b.name)))
        if (member.state !== 'removed')
          this.#participants.set(member.nodeId, new Participant(env, member));
    } else {
      this.#summary = from;
      this.#absent.push(...from.absent);
      for (const { nodeId, name, ...sizes } of from.parts) {
        const one = new Participant(env, { nodeId, name });
        one.reply = { ...one.reply, ...sizes };
        this.#participants.set(nodeId, one);
      }
    }
    this.ended = this.#run();
  }

  get isRunning(): boolean {
    return this.#end === undefined && !this.#isHandedOver;
  }

  /** Whether the job stopped without an outcome, because the backup goes on under another driver. */
  get isHandedOver(): boolean {
    return this.#isHandedOver;
  }

  view(): BackupJobView {
    const all = [...this.#participants.values()];
    const silent = this.isRunning ? all.filter((one) => one.silentSinceMs !== undefined) : [];
    return {
      id: this.id,
      driver: this.#env.name,
      order: this.#job.spec,
      upToMs: this.#upToMs,
      parts: all.map(({ node, shown }) => {
        const { segments, bytes, linkedBytes, copiedBytes, reusedBytes } = shown;
        return { node: node.name, segments, bytes, linkedBytes, copiedBytes, reusedBytes };
      }),
      absent: this.#absent.map(({ name, reason }) => ({ node: name, reason })),
      waitingFor: silent.map(({ node }) => node.name),
      ...(this.#end ?? { state: 'running', tookMs: this.#tookMs() }),
    };
  }

  /** Has no effect once the nodes are committing. */
  cancel(why: string): void {
    if (!this.#isCommitting) this.#stopped.abort(new KvError('KV_CANCELLED', why));
  }

  /** Stops driving because the node stops. A scheduled backup that nobody could take over fails. */
  suspend(): void {
    const all = [...this.#participants.values()];
    const canContinue = all.some(({ reply }) => (reply.state?.stage ?? 'prepared') !== 'prepared');
    if (canContinue || this.#job.driverTerm.term > 1 || !this.#job.from.isScheduled)
      this.#handOver();
    else this.#stopped.abort(new KvError('KV_CANCELLED', `${this.#env.name} was stopped`));
  }

  /**
   * Applies the retention on every node of a finished backup. A node that missed some runs counts
   * fewer backups, so it is then told what the others have expired.
   */
  async prune(retention: Retention): Promise<void> {
    const all = [...this.#participants.values()];
    const problems = new Map<Participant, string>();
    await this.#pruneOn(all, { id: this.id, step: 'prune', retention }, problems);
    const keptFromMs: number[] = [];
    for (const { reply } of all)
      for (const [at, ms] of reply.keptFromMs?.entries() ?? [])
        keptFromMs[at] = Math.max(ms, keptFromMs[at] ?? 0);
    const behind = all.filter(({ reply }) =>
      reply.keptFromMs?.some((ms, at) => ms < keptFromMs[at]!),
    );
    await this.#pruneOn(behind, { id: this.id, step: 'prune', retention, keptFromMs }, problems);
    if (problems.size > 0)
      this.#emitEvent(
        'warn',
        `old backups were not deleted: ${namesText([...problems.values()], { separator: '; ' })}`,
      );
  }

  async #pruneOn(
    nodes: readonly Participant[],
    first: PartRequest,
    problems: Map<Participant, string>,
  ): Promise<void> {
    const { clock } = this.#env;
    const { signal } = this.#stopped;
    const endMs = clock.monotonicMs() + PRUNE_MS;
    let left = nodes;
    let request = first;
    while (left.length > 0 && clock.monotonicMs() < endMs && !signal.aborted) {
      await eachAtOnce(left, NODES_AT_ONCE, async (one) => {
        try {
          if (!(await this.#send(one, request)))
            problems.set(one, `${one.node.name} does not respond`);
        } catch (error) {
          problems.set(one, asError(error).message);
        }
      });
      left = left.filter((one) => one.reply.state?.isWorking === true && !problems.has(one));
      request = { id: this.id, step: 'poll' };
      if (left.length > 0) await pause(clock, this.#pollMs(), signal);
    }
  }

  async #run(): Promise<void> {
    const { id } = this;
    const { from, ready } = this.#job;
    try {
      if (ready !== undefined) await ready(this.#stopped.signal);
      if ('view' in from) this.#summary = await this.#seal(from.view, from.isScheduled);
      else this.#emitEvent('info', `${this.#env.name} continues backup ${id}`);
      await this.#storeAndCommit();
      this.#end = { state: 'done', tookMs: this.#tookMs() };
      const reasons = namesText(
        this.#absent.map(({ reason }) => reason),
        { separator: '; ' },
      );
      const took = `backup ${id} took ${formatDuration(this.#end.tookMs)}`;
      if (reasons === '') this.#emitEvent('info', took);
      else this.#emitEvent('warn', `${took}; ${reasons}`);
    } catch (error) {
      if (!this.isHandedOver) await this.#abort();
      if (!this.isHandedOver) await this.#forgetStart();
      if (this.isHandedOver) return;
      const code = error instanceof KvError ? error.code : 'KV_INTERNAL';
      const { message } = asError(error);
      const state = code === 'KV_CANCELLED' ? 'cancelled' : 'failed';
      this.#end = { state, tookMs: this.#tookMs(), error: { code, message } };
      this.#emitEvent('warn', `backup ${id} was not made: ${message}`);
    }
  }

  async #seal(view: ClusterView, isScheduled: boolean): Promise<BackupSummary> {
    const { id, spec } = this.#job;
    const { backup, ...rest } = view.metadata;
    const hasUsers = spec.keyId !== undefined || this.#env.files.backsUpUsers === true;
    // An open cluster records its stage too, so that a restore can tell it from an unknown one.
    const { stage, revocations } = securityOf(rest);
    const security = hasUsers ? securityOf(rest) : { ...securityOf(undefined), stage, revocations };
    // The schedule tells `kv backup delete` which backups the history needs.
    const hasHistory = backup?.schedule.historyMs !== undefined;
    const metadata = { ...rest, security, ...(hasHistory && { backup }) };
    this.#view = view;
    const isCut = this.#namespaces.some(({ mode }) => mode === 'serial');
    await this.#requireEach({ id, step: 'prepare', driver: this.#env.ownId, order: spec, isCut });
    const clocks = [...this.#participants.values()].map(({ reply }) => reply.state?.clockMs ?? 0);
    const cutMs = Math.max(Math.floor(this.#upToMs), ...clocks);
    await this.#sealAll(metadata.placementEpoch, cutMs);
    return {
      id,
      cutMs,
      upToMs: this.#upToMs,
      isScheduled,
      namespaces: this.#namespaces.map(({ name }) => name),
      parts: [...this.#participants.values()].map(({ node, reply }) => {
        const { sealedAtMs, segments, bytes, history } = reply;
        return { sealedAtMs, segments, bytes, history, ...node };
      }),
      absent: [...this.#absent],
      metadata,
    };
  }

  async #sealAll(placementEpoch: number, cutMs: number): Promise<void> {
    const { id } = this;
    const send = (request: PartRequest): Promise<void> => {
      this.#stopped.signal.throwIfAborted();
      return this.#requireEach(request);
    };
    const seal = (round: number): Promise<void> =>
      send({ id, step: 'seal', placementEpoch, round });
    const serial = this.#namespaces.filter(({ mode }) => mode === 'serial');
    if (serial.length === 0) {
      await seal(1);
      return;
    }
    const namespaces = serial.map((one) => ({ id: one.id, name: one.name }));
    await sealAtCut({
      clock: this.#env.clock,
      seal,
      pass: async () => {
        await send({ id, step: 'cut', cutMs, namespaces });
        return [...this.#participants.values()];
      },
      giveUp: async (nodes) => {
        for (const one of nodes)
          this.#leaveOut(one, one.reply.state?.barrier?.obstacle ?? 'is late');
        await eachAtOnce(nodes, NODES_AT_ONCE, (one) => this.#abortPart(one));
        this.#checkCoverage();
      },
    });
  }

  /**
   * Sends a step to every node, and once more to those that do not reply. Nodes that are down,
   * unfit or still silent are left out, because the others cannot wait long for their seal.
   */
  async #requireEach(request: PartRequest): Promise<void> {
    const before = this.#absent.length;
    let silent = [...this.#participants.values()];
    for (const isLast of [false, true]) {
      if (isLast && silent.length > 0)
        await pause(this.#env.clock, SECOND_TRY_MS, this.#stopped.signal);
      await eachAtOnce(silent, NODES_AT_ONCE, async (one) => {
        if (one.isDown && !isLast) {
          this.#leaveOut(one, 'is down');
          return;
        }
        const hasReplied = await this.#sendOrLose(one, request);
        const reason = hasReplied ? one.reply.unfit : isLast ? 'does not respond' : undefined;
        if (reason !== undefined) this.#leaveOut(one, reason);
      });
      silent = [...this.#participants.values()].filter((one) => one.silentSinceMs !== undefined);
    }
    this.#absent.sort((a, b) => compareNames(a.name, b.name));
    if (this.#absent.length > before) this.#checkCoverage();
  }

  async #storeAndCommit(): Promise<void> {
    const { signal } = this.#stopped;
    const baseMs = this.#pollMs() * POLL_MS.firstShare;
    for (let polls = 0; ; polls++) {
      const before = this.#absent.length;
      this.#leaveOutRemoved();
      const own = this.#participants.get(this.#env.ownId);
      if (own === undefined) await this.#forgetStart();
      const stage = own?.reply.state?.stage;
      this.#storesAlone = 'view' in this.#job.from && (stage === 'prepared' || stage === 'loading');
      // Nodes that have finished are polled too, which tells them that the backup has a driver.
      await this.#forEachNode((one) =>
        one === own && this.#isCommitting ? undefined : this.#advance(one),
      );
      // The driver commits last, so that after a crash it finds its part and reports the outcome.
      if (own !== undefined && this.#isCommitting) await this.#advance(own);
      signal.throwIfAborted();
      this.#leaveOutSilent();
      if (this.#absent.length > before) this.#checkCoverage();
      const all = [...this.#participants.values()];
      if (all.every((one) => one.isCommitted(this.#absent))) return;
      if (!this.#isCommitting && all.every(({ reply }) => reply.isStored))
        this.#isCommitting = true;
      else
        await pause(this.#env.clock, backoffMs({ baseMs, maxMs: this.#pollMs() }, polls), signal);
      signal.throwIfAborted();
    }
  }

  async #forgetStart(): Promise<void> {
    await this.#env.forgetStart(this.id).catch((error: unknown) => {
      this.#env.log.warn('could not clear the note of a backup', { id: this.id, error });
    });
  }

  #leaveOutRemoved(): void {
    for (const { nodeId, state } of this.#env.metadata.current()?.metadata.members ?? []) {
      const one = state === 'removed' ? this.#participants.get(nodeId) : undefined;
      if (one?.isCommitted(this.#absent) === false) this.#leaveOut(one, 'has left the cluster');
    }
  }

  async #advance(one: Participant): Promise<void> {
    if (!this.#participants.has(one.node.nodeId)) return;
    if (!(await this.#sendOrLose(one, this.#nextStep(one)))) return;
    one.checkProgress();
    // An earlier driver may have begun to commit without some nodes.
    for (const absent of one.reply.state?.absent ?? [])
      if (this.#participants.delete(absent.nodeId)) this.#absent.push(absent);
  }

  #nextStep(one: Participant): PartRequest {
    const { id } = this;
    if (this.#storesAlone && one.node.nodeId !== this.#env.ownId) return { id, step: 'poll' };
    if (one.reply.state?.stage === 'prepared')
      return { id, step: 'store', outline: this.#outlineFor(one) };
    const isTurn =
      one.node.nodeId !== this.#env.ownId ||
      [...this.#participants.values()].every(
        (other) => other === one || other.isCommitted(this.#absent),
      );
    const isDue = this.#isCommitting && isTurn && !one.isCommitted(this.#absent);
    const isIdle = one.reply.state?.isWorking !== true;
    return isDue && isIdle
      ? { id, step: 'commit', absent: [...this.#absent] }
      : { id, step: 'poll' };
  }

  /**
   * Encodes the outline for one node. The members' tokens are most of its size, so they are omitted
   * for a node that sealed in the summary's epoch and therefore has them.
   */
  #outlineFor({ reply }: Participant): string {
    const summary = this.#summary;
    assert(summary !== undefined, 'the nodes have sealed');
    const needsMembers = reply.state?.epoch !== summary.metadata.epoch;
    let outline = this.#outlines.get(needsMembers);
    if (outline === undefined) {
      const metadata = needsMembers ? summary.metadata : { ...summary.metadata, members: [] };
      const manifest = { summary: { ...summary, metadata }, nodeId: this.#env.ownId, segments: [] };
      this.#outlines.set(needsMembers, (outline = utf8Decode(encodeManifest(manifest))));
    }
    return outline;
  }

  /**
   * Leaves out the nodes that have been silent for too long, or fails if the backup needs them. It
   * acts only once every other node has finished, because waiting costs nothing until then.
   */
  #leaveOutSilent(): void {
    const nowMs = this.#env.clock.monotonicMs();
    const isDone = (one: Participant): boolean =>
      this.#isCommitting ? one.isCommitted(this.#absent) : one.reply.isStored;
    const awaited = [...this.#participants.values()].filter(
      (one) => !isDone(one) && (one.node.nodeId !== this.#env.ownId || !this.#isCommitting),
    );
    if (awaited.some(({ silentSinceMs }) => silentSinceMs === undefined)) return;
    const isOverdue = ({ silentSinceMs = nowMs }: Participant, isNeeded: boolean): boolean =>
      nowMs - silentSinceMs > silenceLimitMs(silentSinceMs - this.#startMs, isNeeded);
    const overdue = awaited.filter((one) => isOverdue(one, false));
    if (overdue.length === 0) return;
    const why = 'stopped responding';
    const names = [this.#absent.length, ...overdue.map(({ node }) => node.name)].join();
    if (this.#needed?.names !== names) {
      const absent = overdue.map(({ node }) => ({ reason: `${node.name} ${why}`, ...node }));
      this.#needed = { names, problem: this.#problemWithout([...this.#absent, ...absent]) };
    }
    const { problem } = this.#needed;
    if (problem === undefined) for (const one of overdue) this.#leaveOut(one, why);
    else if (overdue.every((one) => isOverdue(one, true))) throw problem;
  }

  #leaveOut({ node }: Participant, why: string): void {
    if (this.#participants.delete(node.nodeId))
      this.#absent.push({ reason: `${node.name} ${why}`, ...node });
  }

  /** @throws KvError KV_UNAVAILABLE */
  #checkCoverage(): void {
    const problem = this.#problemWithout(this.#absent);
    if (problem !== undefined) throw problem;
  }

  /** Returns why the backup cannot be completed without these nodes, if it cannot. */
  #problemWithout(absent: readonly AbsentNode[]): KvError | undefined {
    const metadata = this.#summary?.metadata;
    if (metadata !== undefined) this.#view ??= clusterViewOf(metadata);
    assert(this.#view !== undefined, 'a backup has a view or a summary');
    const problem = coverageProblem(this.#view, this.#namespaces, absent);
    if (problem !== undefined || !this.#job.from.isScheduled) return problem;
    return departureProblem(this.#view, this.#namespaces, absent);
  }

  /**
   * Tells every node to abort its part. A node that misses the request aborts by itself, once it
   * finds that the others have.
   */
  #abort(): Promise<void> {
    return this.#forEachNode((one) => this.#abortPart(one));
  }

  async #abortPart(one: Participant): Promise<void> {
    const { reply } = one;
    await this.#send(one, { id: this.id, step: 'abort' }).catch((error: unknown) => {
      this.#env.log.debug('could not abort a part of a backup', { peer: one.node.name, error });
    });
    one.reply = reply;
  }

  /** Like `#send`, but leaves out a node that no longer has its part. */
  async #sendOrLose(one: Participant, request: PartRequest): Promise<boolean> {
    try {
      return await this.#send(one, request);
    } catch (error) {
      if (!isLoss(error)) throw error;
      // A committed part is durable, even if its node has begun another backup.
      if (one.isCommitted(this.#absent)) return false;
      this.#leaveOut(
        one,
        `lost its part (${asError(error)
          .message.replace(/^\S+: /, '')
          .slice(0, CAUSE_LENGTH)})`,
      );
      // What is left of the part would keep its node from the next backup.
      await this.#abortPart(one);
      return false;
    }
  }

  async #send(one: Participant, request: PartRequest): Promise<boolean> {
    const { driverTerm } = this.#job;
    if (this.#isHandedOver) this.#stopped.signal.throwIfAborted();
    const hasReplied = await one.send({ lead: driverTerm, ...request });
    const followed = one.reply.state?.lead;
    if (followed !== undefined && isLaterTerm(followed, driverTerm)) this.#handOver();
    return hasReplied;
  }

  #handOver(): void {
    if (this.#end === undefined) this.#isHandedOver = true;
    this.#stopped.abort(new KvError('KV_CANCELLED', 'another node drives the backup'));
  }

  #forEachNode(work: (one: Participant) => Promise<unknown> | undefined): Promise<void> {
    return eachAtOnce([...this.#participants.values()], NODES_AT_ONCE, async (one) => {
      await work(one);
    });
  }

  #pollMs(): number {
    const { max, perNode, ceiling } = POLL_MS;
    return Math.min(ceiling, Math.max(max, this.#participants.size * perNode));
  }

  #tookMs(): number {
    return this.#env.clock.monotonicMs() - this.#startMs;
  }

  #emitEvent(severity: 'info' | 'warn', message: string): void {
    this.#env.events.emit({ kind: 'store', severity, message });
  }
}

function silenceLimitMs(ranMs: number, isNeeded: boolean): number {
  const { share, minMs, maxMs, neededMinMs } = SILENCE_LIMIT;
  if (isNeeded) return Math.max(neededMinMs, ranMs);
  return Math.min(maxMs, Math.max(minMs, ranMs * share));
}
