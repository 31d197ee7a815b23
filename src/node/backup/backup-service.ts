import type { Requester } from '../../core/access/requester.js';
import { checkOrder } from '../../core/backup/backup-order.js';
import { checkSchedule, type BackupSchedule } from '../../core/backup/schedule.js';
import { KvError } from '../../core/errors.js';
import { explainMissingMethod, waitsForUpgrade } from '../../core/features.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import type { BackupAnswer, BackupCall } from '../../core/views/backup-views.js';
import type { AdminForwarder } from '../admin/admin-forwarder.js';
import { refuseUnreadable } from '../metadata/older-members.js';
import type { ClusterView, PeerDirectory } from '../services.js';
import { BackupJob, type JobEnv, type JobSpec } from './backup-job.js';
import { BackupScheduler, type SchedulerEnv } from './backup-scheduler.js';
import {
  decodePartReply,
  decodePartRequest,
  encodePartMessage,
  PART_METHOD,
  type PartReply,
  type PartRequest,
} from './part-messages.js';
import { PartServer, stillRunning, type PartServerEnv } from './part-server.js';
import { scheduleView } from './schedule-status.js';

/** The deadline of one step, which is shorter than a part's lease. */
const STEP_MS = 20_000;
const STOP_MS = 5000;
const JOBS_KEPT = 8;

export type BackupEnv = PartServerEnv &
  Omit<JobEnv, 'ask'> &
  Omit<SchedulerEnv, 'begin' | 'isBusy'> & {
    readonly peers: PeerDirectory;
    readonly forwarder: Pick<AdminForwarder, 'forward'>;
  };

/** Serves backup calls from clients and backup steps from peers. */
export class BackupService {
  readonly #env: BackupEnv;
  readonly #parts: PartServer;
  readonly #scheduler: BackupScheduler;
  /** The backups that this node drove since it started, oldest first. */
  #jobs: readonly BackupJob[] = [];

  constructor(env: BackupEnv) {
    this.#env = env;
    this.#parts = new PartServer(env);
    this.#scheduler = new BackupScheduler({
      ...env,
      isBusy: () => this.#jobs.at(-1)?.isRunning === true || this.#parts.isBusy,
      begin: (id, order) => this.#begin({ id, order, isScheduled: true }),
    });
  }

  start(): void {
    this.#scheduler.start();
  }

  /** Abandons any running backup. Abort `stopping` first. */
  async stop(): Promise<void> {
    const job = this.#jobs.at(-1);
    job?.cancel(`${this.#env.name} was stopped`);
    const idle = Promise.all([job?.ended, this.#parts.stop(), this.#scheduler.idle()]);
    await this.#within(STOP_MS, idle).catch((error: unknown) => {
      this.#env.log.warn('stopping without waiting for the backup to clean up', { error });
    });
  }

  /** @throws KvError */
  async call(call: BackupCall, remainingMs: number, by?: Requester): Promise<BackupAnswer> {
    const { files, clock } = this.#env;
    let job: BackupJob | undefined;
    switch (call.action) {
      case 'create':
        checkOrder(call.order);
        await refuseUnreadable(this.#env, this.#view().metadata, 'backup');
        job = this.#begin({
          id: files.newId(clock.wallMs()),
          order: call.order,
          isScheduled: false,
        });
        break;
      case 'status':
      case 'cancel':
        job = this.#jobs.findLast(({ id }) => call.id === undefined || id === call.id);
        if (call.action === 'cancel') job?.cancel('it was cancelled');
        break;
      case 'schedule':
        checkSchedule(call.schedule);
        await refuseUnreadable(this.#env, this.#view().metadata, 'backup');
        await this.#schedule(call.schedule, remainingMs, by);
        break;
      case 'unschedule':
        await this.#schedule(undefined, remainingMs, by);
    }
    return { job: job?.view(), scheduled: scheduleView(this.#view().metadata, clock.wallMs()) };
  }

  /** Answers a peer's encoded step. @throws KvError */
  async answerPart(request: Uint8Array): Promise<Uint8Array> {
    return encodePartMessage(await this.#answer(decodePartRequest(request)));
  }

  async #schedule(
    schedule: BackupSchedule | undefined,
    remainingMs: number,
    by: Requester | undefined,
  ): Promise<void> {
    await this.#env.metadata.change(
      ({ metadata }) => {
        // Repeating a command must not start a backup, nor hide that one is overdue.
        if (canonicalJson({ schedule }) === canonicalJson({ schedule: metadata.backup?.schedule }))
          return undefined;
        for (const name of schedule?.order.namespaces ?? [])
          namespaceNamed(metadata.namespaces, name);
        return { kind: 'schedule-backups', schedule, dueMs: this.#env.clock.wallMs() };
      },
      remainingMs,
      by,
    );
  }

  #begin(spec: Omit<JobSpec, 'view'>): BackupJob {
    const refusal = this.#env.refusal();
    if (refusal !== undefined) throw refusal;
    const last = this.#jobs.at(-1);
    if (last?.isRunning === true) throw stillRunning(last.id);
    const env: JobEnv = { ...this.#env, ask: (member, request) => this.#ask(member, request) };
    const job = new BackupJob(env, { ...spec, view: this.#view() });
    this.#jobs = [...this.#jobs, job].slice(-JOBS_KEPT);
    return job;
  }

  async #ask({ nodeId, name }: Member, request: PartRequest): Promise<PartReply> {
    if (nodeId === this.#env.ownId) return await this.#answer(request);
    const call = { method: PART_METHOD, request: encodePartMessage(request), order: false };
    const reply = await this.#env.forwarder.forward(nodeId, call, STEP_MS);
    if (reply.kind === 'too-old') throw waitsForUpgrade([name], 'backup');
    if (reply.kind === 'failed') throw explainMissingMethod(reply.error, name, 'backup');
    return decodePartReply(reply.response);
  }

  /** Gives up before the driver does, so that a hung mount is not mistaken for a dead node. */
  #answer(request: PartRequest): Promise<PartReply> {
    return this.#within(STEP_MS * 0.9, this.#parts.answer(request));
  }

  #within<T>(ms: number, work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.#env.clock.after(ms, () => {
        reject(new KvError('KV_IO_FAILED', 'the disk or the backup directory does not respond'));
      });
      work.finally(() => timer.cancel()).then(resolve, reject);
    });
  }

  #view(): ClusterView {
    const view = this.#env.metadata.current();
    if (view === undefined)
      throw new KvError('KV_NOT_READY', 'the node has not joined its cluster yet');
    return view;
  }
}
