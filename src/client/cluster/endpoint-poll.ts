import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { DescribeView, EndpointCluster } from '../../core/views/describe-views.js';
import { machineOf } from '../../core/views/locations.js';
import type { Clock, Timer } from '../../env/clock.js';
import { formatAddress } from '../../stdx/address.js';
import type { ClientConnection } from '../transport.js';

/** What one endpoint says about its cluster. */
export interface Vote extends EndpointCluster {
  readonly nodeId: string;
  /** Identifies the node's machine. */
  readonly machine: string;
  /** Whether the cluster has accepted a write. */
  readonly opened: boolean;
  /** The advertised client addresses of the cluster's members. */
  readonly members: readonly string[];
}

/** What has one vote. */
type Unit = 'machine' | 'nodeId';

/**
 * Asks endpoints at once which cluster they belong to. Replies count in the order of the endpoints,
 * so the result does not depend on which one is fastest.
 */
export class EndpointPoll {
  readonly beganMs: number;
  readonly addresses: readonly string[];
  readonly #clock: Clock;
  readonly #replies = new Map<string, Vote | 'failed' | 'silent'>();
  readonly #listeners = new Set<() => void>();

  /** `onVote` is called after each reply or failure. */
  constructor(
    clock: Clock,
    connections: readonly ClientConnection[],
    onVote: (vote: Vote | undefined) => void,
  ) {
    this.#clock = clock;
    this.beganMs = clock.monotonicMs();
    this.addresses = connections.map(({ endpoint }) => formatAddress(endpoint));
    for (const connection of connections) void this.#query(connection, onVote);
  }

  /** The replies so far. */
  votes(): readonly Vote[] {
    return this.addresses.flatMap((address) => {
      const reply = this.#replies.get(address);
      return typeof reply === 'object' ? [reply] : [];
    });
  }

  /** The endpoints that have neither replied nor failed. */
  pending(): readonly string[] {
    return this.addresses.filter((address) => !this.#replies.has(address));
  }

  /** The endpoints that have not said which cluster they belong to. */
  missing(): readonly string[] {
    return this.addresses.filter((address) => typeof this.#replies.get(address) !== 'object');
  }

  /** The number of endpoints that timed out, and so may be running. */
  silent(): number {
    return [...this.#replies.values()].filter((reply) => reply === 'silent').length;
  }

  /** Whether the pending endpoints could still outvote those that replied. */
  isUndecided(): boolean {
    return this.#weight() === 'decisive';
  }

  /**
   * Resolves once the pending endpoints are not worth waiting for. Those that could tie with the
   * others get `tieMs` from the start of the poll, and the rest get `graceMs` from the last reply.
   */
  settled({ graceMs, tieMs }: { readonly graceMs: number; readonly tieMs: number }): Promise<void> {
    return new Promise((resolve) => {
      let timer: Timer | undefined;
      const end = (): void => {
        this.#listeners.delete(check);
        resolve();
      };
      const check = (): void => {
        timer?.cancel();
        const weight = this.#weight();
        const ageMs = this.#clock.monotonicMs() - this.beganMs;
        const waitMs = Math.max(graceMs, weight === 'tie' ? tieMs - ageMs : 0);
        if (this.pending().length === 0 || (weight !== 'decisive' && waitMs <= 0)) end();
        else if (weight !== 'decisive') timer = this.#clock.after(waitMs, end);
      };
      this.#listeners.add(check);
      check();
    });
  }

  /** What the pending endpoints could still change. */
  #weight(): 'none' | 'tie' | 'decisive' {
    const votes = this.votes();
    const pending = this.pending();
    const leader = majorityOf(votes);
    if (leader === undefined) return 'decisive';
    // Members are left out: if one has changed its cluster, this one is still the original.
    const unknown = pending.filter((address) => !leader.members.includes(address)).length;
    if (unknown > 0 && isNew(leader, this.addresses.length)) return 'decisive';
    const leadBy = (unit: Unit): number =>
      2 * countIn(votes, unit, leader.clusterId) - countIn(votes, unit) - unknown;
    // A lead in nodes is enough, or a cluster on one machine would wait for every silent endpoint.
    const lead = Math.max(leadBy('machine'), leadBy('nodeId'));
    if (lead === 0) return 'tie';
    return lead > 0 ? 'none' : 'decisive';
  }

  async #query(
    connection: ClientConnection,
    onVote: (vote: Vote | undefined) => void,
  ): Promise<void> {
    const address = formatAddress(connection.endpoint);
    const view = await describe(connection, LIMITS.requestMs);
    const vote = view && voteOf(address, view);
    const isSilent = this.#clock.monotonicMs() - this.beganMs >= LIMITS.silentNodeProbeMs;
    this.#replies.set(address, vote ?? (isSilent ? 'silent' : 'failed'));
    onVote(vote);
    for (const check of [...this.#listeners]) check();
  }
}

/**
 * Returns a vote for the cluster of most machines that replied, or else of most nodes, if there is
 * one. Machines come first, because the nodes of one lose their disks together, and can then form a
 * cluster of their own. A cluster without data does not outvote one with data.
 */
export function majorityOf(votes: readonly Vote[]): Vote | undefined {
  return majorityBy(votes, 'machine') ?? majorityBy(votes, 'nodeId');
}

function majorityBy(votes: readonly Vote[], unit: Unit): Vote | undefined {
  const ids = [...new Set(votes.map(({ clusterId }) => clusterId))];
  const leaders = ids.filter((id) => countIn(votes, unit, id) * 2 > countIn(votes, unit));
  const majority = votes.filter(({ clusterId }) => leaders.includes(clusterId));
  const [first] = majority;
  return (
    majority.find(({ opened }) => opened) ??
    (votes.some(({ opened }) => opened) ? undefined : first)
  );
}

/**
 * Whether a cluster has no data and too few members for the endpoints, like that of a node that
 * lost its disk and restarted with `--init`.
 */
export function isNew({ opened, members }: Vote, endpoints: number): boolean {
  return !opened && members.length < endpoints;
}

/** Returns undefined if the node does not reply in time. */
export async function describe(
  connection: ClientConnection,
  timeoutMs: number,
): Promise<DescribeView | undefined> {
  try {
    return await connection.describe(timeoutMs);
  } catch (error) {
    if (error instanceof KvError) return undefined;
    throw error;
  }
}

/** Counts the machines or nodes that replied, optionally of one cluster. Each counts once. */
function countIn(votes: readonly Vote[], unit: Unit, clusterId?: string): number {
  const counted = votes.filter((vote) => clusterId === undefined || vote.clusterId === clusterId);
  return new Set(counted.map((vote) => `${vote.clusterId} ${vote[unit]}`)).size;
}

function voteOf(address: string, view: DescribeView): Vote {
  const { clusterId, cluster, nodeId, opened } = view;
  const members = view.nodes
    .filter(({ membership }) => membership !== 'removed')
    .map(({ addressHost: host, clientPort: port }) => formatAddress({ host, port }));
  const self = view.nodes.find((node) => node.nodeId === nodeId);
  const machine = self === undefined ? nodeId : machineOf(self);
  return { address, clusterId, cluster, nodeId, machine, opened, members };
}
