import { furtherPart } from '../../core/backup/backup-views.js';
import type { AbsentNode } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import { formatDuration } from '../../stdx/duration.js';
import type { StandingEnv, NamedNode } from './backup-standing.js';
import { isSilence, NOTHING_YET, type PartReply, type PartRequest } from './part-messages.js';

/** A node that responds but neither reads nor writes for this long has a hung disk or mount. */
const STALL_MS = 600_000;

type ParticipantEnv = StandingEnv & { readonly clock: Clock };

/** A node with a part in a backup, as the driver sees it. */
export class Participant {
  readonly node: NamedNode;
  reply: PartReply = NOTHING_YET;
  #furthest: PartReply | undefined;
  /** When the node first failed to reply; undefined while it replies. */
  silentSinceMs: number | undefined;
  readonly #env: ParticipantEnv;
  #advancedMs: number;

  constructor(env: ParticipantEnv, { nodeId, name }: NamedNode) {
    this.node = { nodeId, name };
    this.#env = env;
    this.#advancedMs = env.clock.monotonicMs();
  }

  /** The progress to display. It does not fall back when the node restarts and counts again. */
  get shown(): PartReply {
    return this.reply.isStored ? this.reply : furtherPart(this.#furthest, this.reply);
  }

  get isDown(): boolean {
    const { nodeId } = this.node;
    return nodeId !== this.#env.ownId && this.#env.liveness.stateOf(nodeId) === 'down';
  }

  /** Whether the node has committed a manifest that leaves out all these nodes. */
  isCommitted(absent: readonly AbsentNode[]): boolean {
    const { state } = this.reply;
    return state?.stage === 'committed' && state.absent.length >= absent.length;
  }

  /** Sends a step, and returns whether the node replied. @throws KvError, which names the node */
  async send(request: PartRequest): Promise<boolean> {
    const { clock, call } = this.#env;
    const before = this.reply;
    const reply = this.isDown
      ? undefined
      : await call(this.node, request).catch(this.#unlessSilent);
    const nowMs = clock.monotonicMs();
    if (reply === undefined) {
      this.silentSinceMs ??= nowMs;
      return false;
    }
    if (this.silentSinceMs !== undefined || reply.state?.ticks !== before.state?.ticks)
      this.#advancedMs = nowMs;
    this.silentSinceMs = undefined;
    this.#furthest = this.shown;
    this.reply = reply;
    if (reply.isStored && reply.state?.isWorking !== true) this.#advancedMs = nowMs;
    return true;
  }

  /** @throws KvError KV_IO_FAILED */
  checkProgress(): void {
    if (this.#env.clock.monotonicMs() - this.#advancedMs <= STALL_MS) return;
    throw new KvError(
      'KV_IO_FAILED',
      `${this.node.name} has written nothing for ${formatDuration(STALL_MS)}: check its backup directory`,
    );
  }

  readonly #unlessSilent = (cause: unknown): undefined => {
    if (isSilence(cause)) return undefined;
    const { name } = this.node;
    const isAboutNode = cause instanceof KvError && cause.code !== 'KV_PLAN_REFUSED';
    if (!isAboutNode || cause.message.startsWith(`${name} `)) throw cause;
    throw new KvError(cause.code, `${name}: ${cause.message}`, { cause });
  };
}
