import { checkBackupSpec, type BackupSpec } from '../../core/backup/backup-spec.js';
import type { BackupResult, BackupCall, BackupJobView } from '../../core/backup/backup-views.js';
import { checkSchedule, firstDueMs, type BackupSchedule } from '../../core/backup/schedule.js';
import { KvError } from '../../core/errors.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import type { Requester } from '../../core/security/requester.js';
import { pause } from '../../env/pause.js';
import { TaskGroup } from '../../env/task-group.js';
import { withinOrFail } from '../../env/within.js';
import { assert } from '../../stdx/assert.js';
import { joinedView } from '../joined-view.js';
import type { AdminForwarder } from '../reports/admin-forwarder.js';
import type { NodeContext } from '../services.js';
import { BackupJob, type JobEnv, type JobSpec } from './backup-job.js';
import type { BackupPart, CutEnv } from './backup-part.js';
import { BackupScheduler, type SchedulerEnv } from './backup-scheduler.js';
import { pollParts, type NamedNode } from './backup-standing.js';
import { HistoryKeeper, type KeeperEnv } from './history-keeper.js';
import {
  decodePartReply,
  decodePartRequest,
  encodePartMessage,
  PART_METHOD,
  type DriverTerm,
  type PartReply,
  type PartRequest,
} from './part-messages.js';
import { PartRecordFile, type StartNote } from './part-record.js';
import { PartServer, stillRunning, type PartServerEnv } from './part-server.js';
import { latestSchedule, scheduleView } from './schedule-status.js';

/** The deadline of one step, which is shorter than a part's lease. */
const STEP_MS = 20_000;
/** The deadline of a poll. It is short, so that a few silent nodes do not delay the other polls. */
const POLL_MS = 5000;
const STOP_MS = 5000;
const JOBS_KEPT = 8;
/**
 * A backup begins at most `times`, and only `withinMs` of the last time, because its id orders it
 * among the others. After a restart, it waits `waitMs` for the other nodes.
 */
const BEGIN_AGAIN = { times: 3, withinMs: 600_000, waitMs: 60_000, pollMs: 500 };

export interface BackupEnv
  extends
    NodeContext,
    Pick<PartServerEnv, 'files' | 'onLogDamage' | 'unfit' | 'persistedHold' | 'metadataLog'>,
    Pick<KeeperEnv, 'history' | 'isWhole'>,
    CutEnv {
  readonly refusal: SchedulerEnv['refusal'];
  readonly forwarder: Pick<AdminForwarder, 'forward'>;
}

/** Serves backup calls from clients and backup steps from peers. */
export class BackupService {
  readonly history: HistoryKeeper;
  readonly #env: BackupEnv & JobEnv;
  readonly #records: PartRecordFile;
  readonly #parts: PartServer;
  /** Not part of the node's group, because a hung backup directory must not block a shutdown. */
  readonly #tasks: TaskGroup;
  readonly #scheduler: BackupScheduler;
  /** The backups that this node drove since it started, oldest first. */
  #jobs: readonly BackupJob[] = [];
  #started: Promise<void> | undefined;

  constructor(env: BackupEnv) {
    const records = (this.#records = new PartRecordFile(env.disk));
    this.#env = {
      ...env,
      forgetStart: (id) => records.forgetStart(id),
      call: (node, request) => this.#send(node, request),
    };
    const tasks = (this.#tasks = new TaskGroup(env.clock));
    const history = (this.history = new HistoryKeeper({ ...env, tasks }));
    this.#parts = new PartServer({
      ...this.#env,
      history,
      tasks,
      records,
      isDriving: () => this.#jobOf(undefined)?.isRunning === true,
      takeOver: (part, driverTerm, failure) => this.#takeOver(part, driverTerm, failure),
    });
    this.#scheduler = new BackupScheduler({
      ...env,
      tasks,
      isBusy: () => this.#jobOf(undefined)?.isRunning === true || this.#parts.running !== undefined,
      begin: (id, spec) => this.#begin(id, spec, true),
      jobOf: (id) => this.#jobOf(id),
      isContinued: (id) => this.#isContinued(id),
    });
  }

  start(): void {
    this.#started = this.history.start().then(async () => {
      const note = await this.#parts.start();
      if (note !== undefined && !this.#tasks.isStopping()) this.#beginAgain(note);
      this.#scheduler.start();
    });
  }

  /** Suspends this node's work on a running backup. */
  async stop(): Promise<void> {
    const job = this.#jobs.at(-1);
    this.#tasks.abort();
    job?.suspend();
    const idle = Promise.all([this.#started, job?.ended, this.#parts.stop(), this.#tasks.idle()]);
    await this.#within(STOP_MS, idle).catch((error: unknown) => {
      this.#env.log.warn('stopping without waiting for the backup to clean up', {
        error,
        tasks: this.#tasks.running(),
      });
    });
  }

  /** @throws KvError */
  async call(call: BackupCall, remainingMs: number, by?: Requester): Promise<BackupResult> {
    const { files, clock } = this.#env;
    let job: BackupJob | undefined;
    await this.#started;
    switch (call.action) {
      case 'create':
        checkBackupSpec(call.order);
        job = await this.#begin(files.newId(clock.wallMs()), call.order, false);
        break;
      case 'status':
      case 'cancel':
        job = this.#jobOf(call.id);
        if (call.action === 'cancel') job?.cancel('it was cancelled');
        break;
      case 'schedule':
        checkSchedule(call.schedule);
        await this.#resolve(call.schedule.order);
        await this.#schedule(call.schedule, remainingMs, by);
        break;
      case 'unschedule':
        await this.#schedule(undefined, remainingMs, by);
    }
    const { metadata } = this.#view();
    const part = this.#parts.running;
    const driver = metadata.members.find(({ nodeId }) => nodeId === part?.driver)?.name ?? '';
    const running = part && { id: part.id, driver };
    const latest = latestSchedule(this.#env.metadataLog());
    return { job: job?.view(), running, latest, scheduled: scheduleView(metadata, clock.wallMs()) };
  }

  /** Returns the backup that this node drives now, if any. */
  running(): readonly BackupJobView[] {
    const job = this.#jobOf(undefined);
    return job?.isRunning === true ? [job.view()] : [];
  }

  /** Answers a peer's encoded step. @throws KvError */
  async handlePart(request: Uint8Array): Promise<Uint8Array> {
    return encodePartMessage(await this.#handle(decodePartRequest(request)));
  }

  async #schedule(
    given: BackupSchedule | undefined,
    remainingMs: number,
    by: Requester | undefined,
  ): Promise<void> {
    // A schedule stores no S3 endpoint, so that it survives a change of the nodes' own setting.
    const schedule = given && { ...given, order: { ...given.order, s3Endpoint: undefined } };
    await this.#env.metadata.change(
      ({ metadata }) => {
        // Repeating a command must not start a backup, nor hide that one is overdue.
        if (canonicalJson({ schedule }) === canonicalJson({ schedule: metadata.backup?.schedule }))
          return undefined;
        for (const name of schedule?.order.namespaces ?? [])
          namespaceNamed(metadata.namespaces, name);
        const nowMs = this.#env.clock.wallMs();
        const dueMs = schedule ? firstDueMs(metadata.backup, schedule, nowMs) : nowMs;
        return { kind: 'schedule-backups', schedule, dueMs };
      },
      remainingMs,
      by,
    );
  }

  /** Returns the job with this id, or the latest. */
  #jobOf(id: string | undefined): BackupJob | undefined {
    const jobs = this.#jobs.filter((job) => !job.isHandedOver);
    return jobs.findLast((job) => id === undefined || job.id === id);
  }

  /**
   * Adds this node's current encryption key to an order. A schedule stores no key, so each run uses
   * the one that is current then.
   */
  #resolve(order: BackupSpec): Promise<BackupSpec> {
    return this.#within(STEP_MS, this.#env.files.resolve(order));
  }

  async #begin(id: string, order: BackupSpec, isScheduled: boolean): Promise<BackupJob> {
    const spec = await this.#resolve(order);
    const refusal = this.#env.refusal();
    if (refusal !== undefined) throw refusal;
    const last = this.#jobOf(undefined);
    if (last?.isRunning === true) throw stillRunning(last.id);
    const driverTerm = { driver: this.#env.ownId, term: 1 };
    // The metadata has a scheduled run on record. Beside a part that is being stored, this one fails.
    const isNoted = !isScheduled && !this.#parts.isStoring;
    const view = this.#view();
    for (const name of spec.namespaces) namespaceNamed(view.metadata.namespaces, name);
    const noted = isNoted ? this.#noteStart({ id, order: spec, lead: driverTerm }) : undefined;
    const ready = noted && (() => noted);
    const job = this.#drive({ id, spec, driverTerm, from: { isScheduled, view }, ready });
    await noted;
    return job;
  }

  #noteStart(note: Omit<StartNote, 'notedAtMs'>): Promise<void> {
    const notedAtMs = Math.floor(this.#env.clock.wallMs());
    return this.#within(STEP_MS, this.#records.noteStart({ notedAtMs, ...note }));
  }

  /** Begins a backup again that this node was driving when it stopped, before any part was stored. */
  #beginAgain({ id, order, lead, notedAtMs }: StartNote): void {
    const { ownId, name, clock, liveness, refusal, log } = this.#env;
    const { times, withinMs, waitMs, pollMs } = BEGIN_AGAIN;
    const driverTerm = { driver: ownId, term: lead.term + 1 };
    const isBack = ({ nodeId, state }: Member): boolean =>
      nodeId === ownId || state === 'removed' || liveness.stateOf(nodeId) === 'up';
    const ready = async (signal: AbortSignal): Promise<void> => {
      if (lead.term >= times || clock.wallMs() - notedAtMs > withinMs)
        throw new KvError('KV_UNAVAILABLE', `${name} stopped as the backup began; try again`);
      await this.#noteStart({ id, order, lead: driverTerm });
      const endMs = clock.monotonicMs() + waitMs;
      while (refusal() !== undefined || !this.#view().metadata.members.every(isBack)) {
        if (clock.monotonicMs() >= endMs || signal.aborted) break;
        await pause(clock, pollMs, signal);
      }
      signal.throwIfAborted();
      const problem = refusal();
      if (problem !== undefined) throw problem;
    };
    try {
      const from = { isScheduled: false, view: this.#view() };
      this.#drive({ id, spec: order, driverTerm, from, ready });
    } catch (error) {
      log.warn('could not begin the latest backup again', { id, error });
    }
  }

  #takeOver({ id, spec, summary }: BackupPart, driverTerm: DriverTerm, failure?: KvError): void {
    assert(summary !== undefined, 'only a part with a summary takes over');
    const ready = failure && (() => Promise.reject(failure));
    this.#drive({ id, spec, driverTerm, from: summary, ready });
  }

  #drive(spec: JobSpec): BackupJob {
    const job = new BackupJob(this.#env, spec);
    this.#jobs = [...this.#jobs, job].slice(-JOBS_KEPT);
    return job;
  }

  /** Whether some node still works on a backup, or its driver is about to report the outcome. */
  async #isContinued(id: string): Promise<boolean> {
    if (this.#parts.running?.id === id) return true;
    const members = this.#view().metadata.members.filter(({ state }) => state !== 'removed');
    return (await pollParts(id, members, this.#env)).some(({ reply }) => {
      const state = reply?.state;
      return state !== undefined && (state.isLed || ['loading', 'storing'].includes(state.stage));
    });
  }

  async #send({ nodeId }: NamedNode, request: PartRequest): Promise<PartReply> {
    if (nodeId === this.#env.ownId) return await this.#handle(request);
    const call = { method: PART_METHOD, request: encodePartMessage(request), order: false };
    const reply = await this.#env.forwarder.forward(
      nodeId,
      call,
      request.step === 'poll' ? POLL_MS : STEP_MS,
    );
    if (reply.kind === 'failed') throw reply.error;
    return decodePartReply(reply.response);
  }

  /**
   * Runs a step on this node's part. It times out before the driver's request does, so that the
   * driver does not mistake a hung mount for a dead node.
   */
  #handle(request: PartRequest): Promise<PartReply> {
    return this.#within(STEP_MS * 0.9, this.#parts.handle(request));
  }

  #within<T>(ms: number, work: Promise<T>): Promise<T> {
    const late = (): KvError =>
      new KvError('KV_IO_FAILED', 'the disk or the backup directory does not respond');
    return withinOrFail(this.#env.clock, { ms, late }, work);
  }

  #view(): ClusterView {
    return joinedView(this.#env.metadata);
  }
}
