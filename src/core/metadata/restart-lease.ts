import type { ClusterMetadata, Member, Namespace } from './cluster-metadata.js';

/**
 * The lock of a rolling restart is an empty namespace (ADR 0035). Its name holds the unit, the start
 * time, the holder and a random part. Its default TTL holds the lease.
 */
const NAME = /^kv-restart\.(node|host|rack)\.(\d+)\.([\w-]+)\.\w+$/;
/** The bound on `Lease.position` in a packed lease: more than a cluster can have members. */
const POSITIONS = 20_000;
/**
 * The phases of a rolling restart: it is running, or it stopped with this outcome of its last
 * command.
 */
const PHASES = ['running', 'succeeded', 'failed', 'failed-again'] as const;

export interface Lease {
  /** When the lease ends, counted from the start of the rolling restart. */
  readonly endMs: number;
  readonly phase: (typeof PHASES)[number];
  /**
   * Identifies the current step by one of its nodes: that node's position in the member list,
   * counted from 1. It is 0 if there is no such node.
   */
  readonly position: number;
}

export interface RestartRecord extends Lease {
  readonly by: 'node' | 'host' | 'rack';
  readonly sinceMs: number;
  readonly holder: string;
}

export function isLockName(name: string): boolean {
  return NAME.test(name);
}

/** Leaves out kv's own bookkeeping. Whatever shows namespaces to a user lists only these. */
export function userNamespaces<N extends Pick<Namespace, 'name'>>(all: readonly N[]): readonly N[] {
  return all.filter(({ name }) => !isLockName(name));
}

/** Returns the id of a run's job. A run that continues another keeps its start time, and so its id. */
export function restartId({ sinceMs }: Pick<RestartRecord, 'sinceMs'>): string {
  return `restart-${(sinceMs % 0x10000).toString(16).padStart(4, '0')}`;
}

/**
 * Packs a lease into one number, which the lock stores as its default TTL. The lease's end is
 * rounded down to a second.
 */
export function packLease({ endMs, phase, position }: Lease): number {
  const seconds = Math.max(0, Math.floor(endMs / 1000));
  return (seconds * PHASES.length + PHASES.indexOf(phase)) * POSITIONS + position;
}

/** Reads a rolling restart from its lock. Returns undefined for any other namespace. */
export function restartRecordOf({
  name,
  defaultTtlMs = 0,
}: Pick<Namespace, 'name'> & { readonly defaultTtlMs?: number | undefined }):
  | RestartRecord
  | undefined {
  const [, by, since, holder] = NAME.exec(name) ?? [];
  if (holder === undefined) return undefined;
  const state = Math.floor(defaultTtlMs / POSITIONS);
  return {
    by: by as RestartRecord['by'],
    sinceMs: Number(since),
    holder,
    endMs: Math.floor(state / PHASES.length) * 1000,
    phase: PHASES[state % PHASES.length]!,
    position: defaultTtlMs % POSITIONS,
  };
}

/**
 * Returns the rolling restart whose current step includes the member, unless its lease has ended.
 */
export function restartOf(
  { namespaces, members }: Pick<ClusterMetadata, 'namespaces' | 'members'>,
  member: Member,
  wallMs: number,
): RestartRecord | undefined {
  return namespaces
    .flatMap((one) => restartRecordOf(one) ?? [])
    .find(({ position, sinceMs, endMs, by }) => {
      const at = members[position - 1];
      return at && sinceMs + endMs > wallMs && stepKey(member, by) === stepKey(at, by);
    });
}

/**
 * Returns a key that is equal for nodes that restart in the same step. It includes the data centre,
 * because data centres may reuse the names of hosts and racks.
 */
export function stepKey(
  node: Pick<Member, 'nodeId' | 'dc' | 'host' | 'rack'>,
  by: RestartRecord['by'],
): string {
  return by === 'node' ? node.nodeId : `${node.dc}/${node[by]}`;
}
