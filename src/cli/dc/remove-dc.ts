import { Args, Flags, type Interfaces } from '@oclif/core';
import type { DcChange } from '../../core/rebalance/topology-views.js';
import type { ConnectionFlags } from '../client-command.js';
import { confirmByName } from '../confirm.js';
import { TopologyCommand } from '../rebalance/plan-workflow.js';
import { planFlags } from '../rebalance/topology-flags.js';

/** The argument of every command that changes a data centre. */
export const DC_ARG = {
  dc: Args.string({ description: 'data centre name', ignoreStdin: true, required: true }),
};

/** The flags that retiring and abandoning share. */
export const DC_REMOVAL_FLAGS = {
  to: Flags.string({
    helpGroup: 'DATA CENTRE',
    helpValue: 'DC',
    summary: 'receives the serial homes, and the namespaces that have no replicas elsewhere',
  }),
  ...planFlags(),
  confirm: Flags.string({
    helpGroup: 'SAFETY',
    helpValue: 'NAME',
    summary: 'confirm without a prompt by giving the name of the data centre',
  }),
};

/** A command that takes a data centre out of the cluster after the user confirms its name. */
export abstract class DcRemovalCommand extends TopologyCommand {
  /** @param what a sentence that describes the consequences */
  protected async removeDc(
    flags: ConnectionFlags & Interfaces.InferredFlags<typeof DC_REMOVAL_FLAGS>,
    change: DcChange,
    what: string,
  ): Promise<void> {
    await this.withClient(flags, async (client, signal) => {
      const request = {
        change,
        checks: flags.checks,
        stage: false,
        dryRun: flags['dry-run'],
        detach: flags.detach,
        confirm: () =>
          confirmByName({
            name: change.dc,
            what,
            given: flags.confirm,
            interactive: this.interactive(flags),
          }),
      };
      await this.carryOut(await this.describe(client), request, signal);
    });
  }
}
