import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { KvError } from '../../core/errors.js';
import type { LivenessService } from '../services.js';
import type { BackupPart } from './backup-part.js';
import { isLoss, type PartReply, type PartRequest } from './part-messages.js';

/** A node asks only this many others, so a lost driver causes few messages in any cluster. */
const PEERS_ASKED = 5;

export interface FateEnv {
  readonly ownId: NodeId;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  /** Sends a step to a member, which may be this node. */
  readonly ask: (node: NamedNode, request: PartRequest) => Promise<PartReply>;
}

export interface NamedNode {
  readonly nodeId: NodeId;
  readonly name: string;
}

/** What has become of a backup, according to the other nodes. */
interface Fate {
  /**
   * `led`: another node drives it, or is next in line. `orphaned`: this node should take over.
   * `over`: it has ended, or goes on without this node. `unknown`: no node replied.
   */
  readonly kind: 'led' | 'orphaned' | 'over' | 'unknown';
  /** The highest term that any node knows. */
  readonly term: number;
}

interface Answer {
  readonly nodeId: NodeId;
  /** Undefined if the node does not have the backup. */
  readonly reply: PartReply | undefined;
}

/** Asks the first live nodes for their part of a backup. Nodes that fail to tell are left out. */
export async function askAbout(
  id: string,
  nodes: readonly NamedNode[],
  { liveness, ownId, ask }: FateEnv,
): Promise<readonly Answer[]> {
  const live = nodes.filter(
    ({ nodeId }) => nodeId === ownId || liveness.stateOf(nodeId) !== 'down',
  );
  const answers = live.slice(0, PEERS_ASKED).map(async (node) => {
    try {
      return { nodeId: node.nodeId, reply: await ask(node, { id, step: 'poll' }) };
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return isLoss(error) ? { nodeId: node.nodeId, reply: undefined } : [];
    }
  });
  return (await Promise.all(answers)).flat();
}

/** The driver itself takes over after its restart, and otherwise the first node in the summary that can. */
export async function fateOf({ id, lead, summary }: BackupPart, env: FateEnv): Promise<Fate> {
  const { ownId } = env;
  const parts = summary?.parts ?? [];
  const others = parts.filter(({ nodeId }) => nodeId !== ownId);
  const answers = await askAbout(id, others, env);
  const states = answers.flatMap(({ reply }) => reply?.state ?? []);
  const term = Math.max(lead?.term ?? 0, ...states.map((state) => state.lead.term));
  if (answers.length === 0) return { kind: parts.length === 1 ? 'orphaned' : 'unknown', term };
  const isLeftOut = states.some(({ absent }) => absent.some(({ nodeId }) => nodeId === ownId));
  if (isLeftOut || answers.every(({ reply }) => reply === undefined)) return { kind: 'over', term };
  if (states.some((state) => state.isLed && state.lead.driver !== ownId))
    return { kind: 'led', term };
  if (lead?.driver === ownId) return { kind: 'orphaned', term };
  const rankOf = (node: NodeId): number => parts.findIndex(({ nodeId }) => nodeId === node);
  const isNext = answers.every(
    ({ nodeId, reply }) => reply?.state?.stage !== 'storing' || rankOf(nodeId) > rankOf(ownId),
  );
  return { kind: isNext ? 'orphaned' : 'led', term };
}
