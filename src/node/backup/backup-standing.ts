import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { KvError } from '../../core/errors.js';
import type { LivenessService } from '../services.js';
import type { BackupPart } from './backup-part.js';
import { isLoss, type PartReply, type PartRequest } from './part-messages.js';

/** A node asks only this many others, so a lost driver causes few messages in any cluster. */
const MAX_PEERS_POLLED = 5;

export interface StandingEnv {
  readonly ownId: NodeId;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  /** Sends a step to a member, which may be this node. */
  readonly call: (node: NamedNode, request: PartRequest) => Promise<PartReply>;
}

export interface NamedNode {
  readonly nodeId: NodeId;
  readonly name: string;
}

/** The state of a backup, according to the other nodes. */
interface BackupStanding {
  /**
   * `driven`: another node drives it, or is next in line. `orphaned`: this node should take over.
   * `left-out`: it goes on without this node. `lost`: no other node has it. `unknown`: none replied.
   */
  readonly kind: 'driven' | 'orphaned' | 'left-out' | 'lost' | 'unknown';
  /** The highest term that any node knows. */
  readonly term: number;
}

/** Whether this node's part is of no further use. */
export function isEnded({ kind }: BackupStanding): boolean {
  return kind === 'left-out' || kind === 'lost';
}

interface PeerPart {
  readonly nodeId: NodeId;
  /** Undefined if the node does not have the backup. */
  readonly reply: PartReply | undefined;
}

/** Polls the first live nodes for their part of a backup. Omits nodes that do not reply. */
export async function pollParts(
  id: string,
  nodes: readonly NamedNode[],
  { liveness, ownId, call }: StandingEnv,
): Promise<readonly PeerPart[]> {
  const live = nodes.filter(
    ({ nodeId }) => nodeId === ownId || liveness.stateOf(nodeId) !== 'down',
  );
  const replies = live.slice(0, MAX_PEERS_POLLED).map(async (node) => {
    try {
      return { nodeId: node.nodeId, reply: await call(node, { id, step: 'poll' }) };
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return isLoss(error) ? { nodeId: node.nodeId, reply: undefined } : [];
    }
  });
  return (await Promise.all(replies)).flat();
}

/**
 * Asks other nodes whether a backup still has a driver, and who must take over if not. A driver
 * that has restarted takes over itself. Otherwise the first node in the summary that is storing
 * does.
 */
export async function standingOf(
  { id, driverTerm, summary }: BackupPart,
  env: StandingEnv,
): Promise<BackupStanding> {
  const { ownId } = env;
  const parts = summary?.parts ?? [];
  const others = parts.filter(({ nodeId }) => nodeId !== ownId);
  const replies = await pollParts(id, others, env);
  const states = replies.flatMap(({ reply }) => reply?.state ?? []);
  const term = Math.max(driverTerm.term, ...states.map((state) => state.lead.term));
  if (replies.length === 0) return { kind: parts.length === 1 ? 'orphaned' : 'unknown', term };
  const isLeftOut = states.some(({ absent }) => absent.some(({ nodeId }) => nodeId === ownId));
  if (isLeftOut) return { kind: 'left-out', term };
  if (replies.every(({ reply }) => reply === undefined)) return { kind: 'lost', term };
  if (states.some((state) => state.isLed && state.lead.driver !== ownId))
    return { kind: 'driven', term };
  if (driverTerm.driver === ownId) return { kind: 'orphaned', term };
  const rankOf = (node: NodeId): number => parts.findIndex(({ nodeId }) => nodeId === node);
  const isNext = replies.every(
    ({ nodeId, reply }) => reply?.state?.stage !== 'storing' || rankOf(nodeId) > rankOf(ownId),
  );
  return { kind: isNext ? 'orphaned' : 'driven', term };
}
