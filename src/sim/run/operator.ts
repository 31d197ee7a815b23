import { KvError } from '../../core/errors.js';
import type { Member, MetadataChange } from '../../core/metadata/cluster-metadata.js';
import type { Random } from '../../env/random.js';
import type { NodeRun } from '../node-run.js';
import type { SimCluster } from '../sim-cluster.js';
import { pick } from '../workload/key-space.js';

/** Mean time between bursts of changes. One run in ten uses the shorter interval. */
const BURST_INTERVAL_MS = 30_000;
const SHORT_BURST_INTERVAL_MS = 3_000;
const SHORT_INTERVAL_SHARE = 1 / 10;
/** Maximum concurrent proposals in a burst. */
const AT_ONCE_MAX = 3;
/** Timeout for one change, and the allowance beyond it. */
const CHANGE_MS = 5_000;
const LATE_MS = 5_000;
/** One change in five removes a voter, which metadata log maintenance then restores. */
const VOTE_SHARE = 0.2;
const VOTERS_MIN = 4;

interface Waiting {
  readonly run: NodeRun;
  readonly sinceMs: number;
}

/**
 * Proposes metadata changes throughout a run, concurrently on several nodes. Without it, metadata
 * would be decided only at start-up and voters would have no conflicts to resolve. The changes move
 * no data, and the affected nodes revert them automatically.
 */
export class Operator {
  readonly #cluster: SimCluster;
  readonly #random: Random;
  readonly #burstMs: number;
  readonly #waiting = new Set<Waiting>();
  #changes = 0;
  #stopped = false;

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#burstMs =
      random.nextFloat() < SHORT_INTERVAL_SHARE ? SHORT_BURST_INTERVAL_MS : BURST_INTERVAL_MS;
  }

  start(): void {
    this.#next();
  }

  /** Stops proposing changes. Pending ones continue. */
  stop(): void {
    this.#stopped = true;
  }

  /** Running nodes that are overdue in responding to a change. */
  forgottenBy(): readonly string[] {
    const beforeMs = this.#cluster.scheduler.nowMs() - CHANGE_MS - LATE_MS;
    return [...this.#waiting]
      .filter(({ run, sinceMs }) => run.process.alive() && sinceMs < beforeMs)
      .map(({ run }) => run.machine.name);
  }

  #next(): void {
    this.#cluster.scheduler.after(this.#random.nextFloat() * 2 * this.#burstMs, () => {
      if (this.#stopped) return;
      this.#burst();
      this.#next();
    });
  }

  #burst(): void {
    const running = this.#cluster.running();
    if (running.length === 0) return;
    const count = 1 + Math.floor(this.#random.nextFloat() * AT_ONCE_MAX);
    for (let i = 0; i < count; i++) this.#change(pick(running, this.#random));
  }

  #change(run: NodeRun): void {
    this.#changes += 1;
    const release = `0.0.0-change${this.#changes}`;
    const place = this.#random.nextU32();
    const votes = this.#random.nextFloat() < VOTE_SHARE;
    run.process.run(() => {
      const waiting: Waiting = { run, sinceMs: this.#cluster.scheduler.nowMs() };
      this.#waiting.add(waiting);
      const change = run.node.metadata.change(
        ({ metadata: { members, voters } }) =>
          votes ? withoutOne(voters, place) : renamed(members[place % members.length]!, release),
        CHANGE_MS,
      );
      // Any error other than a KvError is a bug and stops the simulation.
      void change
        .catch((error: unknown) => {
          if (!(error instanceof KvError)) throw error;
        })
        .finally(() => this.#waiting.delete(waiting));
    });
  }
}

/** Sets a false release for a member, which the member later corrects. */
function renamed(member: Member, release: string): MetadataChange | undefined {
  if (member.release === release) return undefined;
  const { state: _state, tokens: _tokens, joinedEpoch: _joinedEpoch, ...descriptor } = member;
  return { kind: 'update', member: { ...descriptor, release } };
}

function withoutOne(voters: readonly string[], place: number): MetadataChange | undefined {
  if (voters.length <= VOTERS_MIN) return undefined;
  return { kind: 'voters', voters: voters.filter((_, i) => i !== place % voters.length) };
}
