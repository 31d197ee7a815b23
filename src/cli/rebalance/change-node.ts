import type { Interfaces } from '@oclif/core';
import type { TopologyChange } from '../../core/rebalance/topology-views.js';
import type { ConnectionFlags } from '../client-command.js';
import { confirmByName } from '../confirm.js';
import { DECISION_HINTS, decisionsIn } from '../dc/decision-flags.js';
import { hostText, namesOnHost, type NodeTarget } from '../node/node-target.js';
import { TopologyCommand } from './plan-workflow.js';
import type { NODE_CHANGE_FLAGS } from './topology-flags.js';

type NodeChangeFlags = ConnectionFlags & Interfaces.InferredFlags<typeof NODE_CHANGE_FLAGS>;

interface NodeChange {
  readonly change: TopologyChange & NodeTarget;
  /** Describes the consequences for a node or a machine. */
  readonly what: (subject: string) => string;
}

/** A command that takes a node or a machine out of the ring after the user confirms its name. */
export abstract class NodeChangeCommand extends TopologyCommand {
  protected async changeNode(flags: NodeChangeFlags, { change, what }: NodeChange): Promise<void> {
    await this.withClient(flags, async (client, signal) => {
      const described = await this.describe(client);
      const [name, subject] =
        'host' in change
          ? [change.host, hostText(change.host, namesOnHost(described.described, change.host))]
          : [change.node, change.node];
      const forgets = change.action === 'forget' || 'isForgotten' in change;
      const request = {
        change,
        checks: flags.checks,
        stage: flags.stage,
        dryRun: flags['dry-run'],
        detach: flags.detach,
        decisions: decisionsIn(flags),
        decisionHints: change.action === 'replace' ? DECISION_HINTS : undefined,
        isConfirmed: flags.confirm !== undefined,
        confirm: () =>
          confirmByName({
            name: forgets ? described.described.cluster : name,
            what: what(subject),
            given: flags.confirm,
            interactive: this.interactive(flags),
          }),
      };
      await this.carryOut(described, request, signal);
    });
  }
}
