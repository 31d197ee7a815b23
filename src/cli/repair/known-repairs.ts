import type { NodeEndpoint } from '../../client/cluster/node-calls.js';
import { KvError } from '../../core/errors.js';
import type { RepairJobView } from '../../core/repair/repair-views.js';
import { namesText } from '../../stdx/wording.js';
import type { MissingPart } from '../output/envelope.js';

/** A repair job and the node that coordinates it. */
export interface FoundRepair {
  readonly endpoint: NodeEndpoint;
  readonly job: RepairJobView;
}

/** The repairs that nodes reported, newest first, and the nodes that did not respond. */
export interface KnownRepairs {
  readonly found: readonly FoundRepair[];
  readonly missing: readonly MissingPart[];
}

/**
 * Returns the named repair. Without an id, returns the newest running repair, or else the newest.
 * @throws KvError KV_USAGE if there is none, KV_UNAVAILABLE if an unreachable node may have it
 */
export function knownRepair({ found, missing }: KnownRepairs, id: string | undefined): FoundRepair {
  const one = found.find(({ job }) => job.state === 'running') ?? found[0];
  const named = id === undefined ? one : found.find(({ job }) => job.id === id);
  if (named !== undefined) return named;
  if (missing.length > 0) {
    const none = id === undefined ? 'no repair found' : `repair ${id} not found`;
    throw new KvError('KV_UNAVAILABLE', `${none}; ${silentText(missing)}`, {
      hints: ['kv status', 'kv job list'],
    });
  }
  const none = id === undefined ? 'no repair has been requested' : `repair ${id} not found`;
  throw new KvError('KV_USAGE', none, { hints: ['kv job list', 'kv repair'] });
}

/** Names the unreachable nodes: `n1 n2 did not respond`. */
export function silentText(missing: readonly MissingPart[]): string {
  return `${namesText(missing.map(({ node }) => node))} did not respond`;
}

/**
 * Describes a repair that finished before it could be cancelled. Empty if the cancellation took
 * effect.
 */
export function endedText(before: RepairJobView, after: RepairJobView): string {
  if (before.state === 'running' && after.state === 'cancelled') return '';
  return `${after.id} has already ended (${after.state})`;
}
