import type { Interfaces } from '@oclif/core';
import type { TopologyChange } from '../../core/rebalance/topology-views.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { DECISION_HINTS, decisionsIn } from '../dc/decision-flags.js';
import { hostText, namesOnHost, type NodeTarget } from '../node/node-target.js';
import { carryOut, withPlan } from './plan-workflow.js';
import type { NODE_CHANGE_FLAGS } from './topology-flags.js';

interface NodeChange {
  readonly change: TopologyChange & NodeTarget;
  /** Describes the consequences for a node or a machine. */
  readonly what: (subject: string) => string;
}

/** Takes a node or a machine out of the ring after the user confirms its name. */
export async function changeNode(
  command: ClientCommand,
  flags: ConnectionFlags & Interfaces.InferredFlags<typeof NODE_CHANGE_FLAGS>,
  { change, what }: NodeChange,
): Promise<void> {
  await withPlan(command, flags, (session) => {
    const { described } = session;
    const joins = described.nodes.filter(({ membership }) => membership === 'joining');
    // New nodes may wait on the machine whose nodes they replace.
    const isOld = (node: string): boolean =>
      !('by' in change) || !joins.some((one) => one.name === node);
    const [name, subject] =
      'host' in change
        ? [change.host, hostText(change.host, namesOnHost(described, change.host).filter(isOld))]
        : [change.node, change.node];
    const forgets = change.action === 'forget' || 'isForgotten' in change;
    return carryOut(session, {
      change,
      flags,
      decisions: decisionsIn(flags),
      decisionHints: 'by' in change ? DECISION_HINTS : undefined,
      confirmation: { name: forgets ? described.cluster : name, what: what(subject) },
    });
  });
}
