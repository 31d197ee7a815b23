import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Timer } from '../../env/clock.js';
import type { LivenessService } from '../services.js';
import { BackupPart, type PartEnv } from './backup-part.js';
import { NOTHING_YET, type PartReply, type PartRequest } from './part-messages.js';

/** A part is abandoned when its driver has been silent for this long. */
const LEASE_MS = 60_000;

export interface PartServerEnv extends PartEnv {
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  /** Why this node's log is not a full copy of its ranges, worded to follow its name. */
  readonly unfit: () => string | undefined;
}

/** Answers the steps that a backup's driver sends. A node takes part in one backup at a time. */
export class PartServer {
  readonly #env: PartServerEnv;
  #part: BackupPart | undefined;
  #driver: NodeId = '';
  #lease: Timer | undefined;

  constructor(env: PartServerEnv) {
    this.#env = env;
  }

  get isBusy(): boolean {
    return this.#part?.isOver === false;
  }

  /** @throws KvError */
  async answer(request: PartRequest): Promise<PartReply> {
    if (request.step === 'prepare') return await this.#prepare(request);
    const part = this.#part?.id === request.id ? this.#part : undefined;
    if (request.step === 'abort') {
      await part?.abort('the backup was aborted');
      return NOTHING_YET;
    }
    if (part === undefined)
      throw new KvError('KV_UNAVAILABLE', 'the node restarted during the backup');
    this.#renewLease();
    if (request.step === 'seal') await part.seal(request.placementEpoch);
    if (request.step === 'store') void part.store(request.outline);
    if (request.step === 'commit') await part.commit();
    if (request.step === 'prune') await part.prune(request.retention, request.keptFromMs);
    return part.reply();
  }

  async stop(): Promise<void> {
    this.#lease?.cancel();
    this.#abandon('the node is stopping');
    await this.#part?.idle();
  }

  async #prepare({
    id,
    driver,
    order,
  }: Extract<PartRequest, { step: 'prepare' }>): Promise<PartReply> {
    const { unfit, liveness, ownId } = this.#env;
    const reason = unfit();
    if (reason !== undefined) return { ...NOTHING_YET, unfit: reason };
    const previous = this.#part;
    if (previous?.isOver === false) {
      // A node drives one backup at a time, so a new one means that it has given up the last.
      const isDown = this.#driver !== ownId && liveness.stateOf(this.#driver) === 'down';
      if (this.#driver !== driver && !isDown) throw stillRunning(previous.id);
      this.#abandon('another backup began');
    }
    const part = new BackupPart(this.#env, id, order);
    this.#part = part;
    this.#driver = driver;
    this.#renewLease();
    await part.prepare(previous);
    return part.reply();
  }

  #renewLease(): void {
    this.#lease?.cancel();
    this.#lease = this.#env.clock.after(LEASE_MS, () => {
      this.#abandon('the node that drives the backup fell silent');
    });
  }

  #abandon(why: string): void {
    if (this.#part?.isOver === false) void this.#part.abort(why);
  }
}

export function stillRunning(id: string): KvError {
  return new KvError(
    'KV_PLAN_REFUSED',
    `backup ${id} is still running: wait for it, or cancel it`,
    {
      hints: ['kv backup status'],
    },
  );
}
