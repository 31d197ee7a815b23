import { badUsage, KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { SegmentHold } from '../../env/storage.js';
import type { TaskGroup } from '../../env/task-group.js';
import { within } from '../../env/within.js';
import { BackupPart, type PartEnv } from './backup-part.js';
import { isEnded, standingOf, type StandingEnv } from './backup-standing.js';
import {
  isLaterTerm,
  NOTHING_YET,
  type DriverTerm,
  type PartReply,
  type PartRequest,
} from './part-messages.js';
import type { StartNote } from './part-record.js';

/** A part counts as having no driver once its driver has sent no step for this long. */
const LEASE_MS = 60_000;
/** A part that cannot read its manifest, and so knows no other node to ask, waits this long. */
const LOADING_MS = 600_000;
const POLL_MS = 2000;
/** A step that takes longer is reported as still running. */
const REPLY_MS = 3000;
const REPLACED_KEPT = 8;

export interface PartServerEnv extends PartEnv, StandingEnv {
  readonly tasks: TaskGroup;
  /** Why this node's log is not a full copy of its ranges, worded to follow its name. */
  readonly unfit: () => string | undefined;
  readonly persistedHold: () => SegmentHold | undefined;
  /** Whether this node drives a backup. */
  readonly isDriving: () => boolean;
  /** Begins to drive the backup of a part that has its summary, or only reports its `failure`. */
  readonly takeOver: (part: BackupPart, driverTerm: DriverTerm, failure?: KvError) => void;
}

/** Answers the steps that a backup's driver sends. A node takes part in one backup at a time. */
export class PartServer {
  readonly #env: PartServerEnv;
  #part: BackupPart | undefined;
  /** The latest parts that were committed before another backup began. They may still prune. */
  #replaced: readonly BackupPart[] = [];
  #driver: NodeId = '';
  /** When the driver last sent a step, or the node started. */
  #lastStepMs = 0;
  #hasReceivedStep = false;
  /** The term of the driver that committed the part since the node started. */
  #commitTerm: number | undefined;
  #isStarted = false;

  constructor(env: PartServerEnv) {
    this.#env = env;
  }

  /** The backup that this node is working on. */
  get running(): { readonly id: string; readonly driver: NodeId } | undefined {
    return this.#part?.isOver === false ? { id: this.#part.id, driver: this.#driver } : undefined;
  }

  /** Whether the record is needed for an unfinished part. */
  get isStoring(): boolean {
    return this.#part?.isOver === false && this.#part.stage !== 'prepared';
  }

  /** Continues the part that the node had when it stopped. Returns the note of a backup without one. */
  async start(): Promise<StartNote | undefined> {
    const { records, log, clock, persistedHold, tasks } = this.#env;
    const warn = (error: unknown): undefined => {
      log.warn('could not continue the latest backup', { error });
    };
    const record = await records.read().catch(warn);
    const note =
      record?.notedAtMs === undefined ? undefined : { ...record, notedAtMs: record.notedAtMs };
    if (record === undefined || note !== undefined || tasks.isStopping()) {
      if (!tasks.isStopping()) await persistedHold()?.release().catch(warn);
    } else {
      const { id, order: spec, lead: driverTerm } = record;
      const part = (this.#part = new BackupPart(this.#env, { id, spec, driverTerm }));
      this.#driver = driverTerm.driver;
      this.#lastStepMs = clock.monotonicMs();
      part.resume(record, persistedHold());
      if (!part.isOver) log.info('continuing a backup', { id: part.id });
      this.#env.tasks.spawn('backup part', () => this.#watch(part));
    }
    this.#isStarted = true;
    return note;
  }

  /** @throws KvError */
  async handle(request: PartRequest): Promise<PartReply> {
    if (!this.#isStarted || this.#env.tasks.isStopping())
      throw new KvError('KV_NOT_READY', 'the node is starting or stopping');
    if (request.step === 'prepare') return await this.#prepare(request);
    const part = this.#part?.id === request.id ? this.#part : undefined;
    if (part === undefined) return await this.#handleEarlier(request);
    if (!(await this.#follows(part, request.lead))) return part.reply(this.#isDriven());
    if (request.step === 'abort') {
      // Once a part is committed, only the driver that committed it may abort it, because an
      // earlier driver may already have reported the backup as complete.
      if (part.stage !== 'committed' || this.#commitTerm === part.driverTerm.term)
        await this.#wait(part.abort('the backup was aborted'));
      return NOTHING_YET;
    }
    if (request.step === 'cut') await this.#wait(part.cut(request));
    if (request.step === 'seal') await part.seal(request.placementEpoch, request.round);
    if (request.step === 'store') part.store(request.outline);
    if (request.step === 'commit' && part.stage !== 'committed')
      this.#commitTerm = part.driverTerm.term;
    if (request.step === 'commit') await this.#wait(part.commit(request.absent));
    if (request.step === 'prune')
      await this.#wait(part.prune(request.retention, request.keptFromMs));
    return part.reply(this.#isDriven());
  }

  async stop(): Promise<void> {
    const part = this.#part;
    if (part === undefined) return;
    const canResume = part.stage !== 'prepared';
    await (canResume || part.isOver ? part.suspend() : part.abort('the node is stopping'));
  }

  /** Lets the driver of a finished backup apply its retention, although another backup has begun. */
  async #handleEarlier(request: PartRequest): Promise<PartReply> {
    if (request.step === 'abort') return NOTHING_YET;
    const part = this.#replaced.find(({ id }) => id === request.id);
    const isPruning =
      request.step === 'prune' || (request.step === 'poll' && request.lead !== undefined);
    if (part === undefined || !isPruning) {
      const what = this.#hasReceivedStep
        ? 'has begun another backup'
        : 'restarted during the backup';
      throw new KvError('KV_UNAVAILABLE', `the node ${what}`);
    }
    if (request.step === 'prune')
      await this.#wait(part.prune(request.retention, request.keptFromMs));
    return part.reply(false);
  }

  async #prepare({
    id,
    driver,
    order,
    lead,
    isCut = false,
  }: Extract<PartRequest, { step: 'prepare' }>): Promise<PartReply> {
    if (lead === undefined) throw badUsage('a backup needs a driver');
    const reason = this.#env.unfit();
    if (reason !== undefined) return { ...NOTHING_YET, unfit: reason };
    const previous = this.#part;
    if (previous?.isOver === false) {
      if (!(await this.#isGivenUp(previous, driver))) throw stillRunning(previous.id);
      if (this.#part !== previous) throw stillRunning(this.#part?.id ?? id);
      void previous.abort('another backup began');
    }
    const part = new BackupPart(this.#env, { id, spec: order, driverTerm: lead });
    if (previous?.stage === 'committed')
      this.#replaced = [...this.#replaced, previous].slice(-REPLACED_KEPT);
    this.#part = part;
    this.#commitTerm = undefined;
    this.#recordStep(driver);
    this.#env.tasks.spawn('backup part', () => this.#watch(part));
    await part.prepare(previous, isCut);
    return part.reply(true);
  }

  async #isGivenUp(part: BackupPart, nextDriver: NodeId): Promise<boolean> {
    // A node drives one backup at a time, so a new one means that it has given up the last.
    if (part.stage === 'prepared') return this.#driver === nextDriver || this.#isDriverDown();
    return isEnded(await standingOf(part, this.#env));
  }

  /** Returns whether the sender of a step is the part's driver, which it may have just become. */
  async #follows(part: BackupPart, driverTerm: DriverTerm | undefined): Promise<boolean> {
    const known = part.driverTerm;
    if (driverTerm === undefined || isLaterTerm(known, driverTerm)) return false;
    this.#recordStep(driverTerm.driver);
    if (isLaterTerm(driverTerm, known)) await part.follow(driverTerm);
    return true;
  }

  #recordStep(driver: NodeId): void {
    this.#driver = driver;
    this.#lastStepMs = this.#env.clock.monotonicMs();
    this.#hasReceivedStep = true;
  }

  #silenceMs(): number {
    return this.#env.clock.monotonicMs() - this.#lastStepMs;
  }

  #isDriverDown(): boolean {
    const { ownId, liveness } = this.#env;
    return this.#driver !== ownId && liveness.stateOf(this.#driver) === 'down';
  }

  #isDriven(): boolean {
    return this.#hasReceivedStep && this.#silenceMs() < LEASE_MS && !this.#isDriverDown();
  }

  /** Waits for a step, but at most `REPLY_MS`, after which the driver polls. */
  async #wait(step: Promise<void>): Promise<void> {
    await within(this.#env.clock, REPLY_MS, step);
  }

  /** Gives up a part that has no driver, or takes its backup over. */
  async #watch(part: BackupPart): Promise<void> {
    const { tasks, log } = this.#env;
    for (;;) {
      await tasks.pause(POLL_MS);
      if (part.isOver || tasks.isStopping()) return;
      if (this.#isDriven()) continue;
      await this.#findDriver(part).catch((error: unknown) => {
        log.warn('could not take over a backup; will retry', { id: part.id, error });
      });
    }
  }

  async #findDriver(part: BackupPart): Promise<void> {
    const { ownId, isDriving, takeOver, tasks } = this.#env;
    if (part.summary === undefined) {
      if (this.#silenceMs() > (part.stage === 'loading' ? LOADING_MS : LEASE_MS))
        void part.abort('the node that drives the backup fell silent');
      return;
    }
    const standing = await standingOf(part, this.#env);
    if (part.isOver || tasks.isStopping() || this.#isDriven() || isDriving()) return;
    // If the driver has the only part, no other node could report the failure.
    if (standing.kind === 'lost' && part.driverTerm.driver === ownId) {
      const why = `${this.#env.name} restarted, and the other nodes no longer have their parts`;
      takeOver(part, part.driverTerm, new KvError('KV_UNAVAILABLE', why));
    } else if (isEnded(standing)) void part.abort('the backup has ended without this node');
    // A node that has just started may not have reached the others yet.
    else if (
      standing.kind === 'orphaned' ||
      (standing.kind === 'unknown' && this.#silenceMs() > LEASE_MS)
    )
      takeOver(part, { driver: ownId, term: standing.term + 1 });
  }
}

export function stillRunning(id: string): KvError {
  return new KvError(
    'KV_PLAN_REFUSED',
    `backup ${id} is still running: wait for it, or cancel it`,
    {
      hints: [`kv job watch ${id}`],
    },
  );
}
