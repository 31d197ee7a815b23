import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { confirmYes } from '../../cli/confirm.js';
import { anonymousLines, renderStageChange } from '../../cli/security/render-security.js';
import { sendSecurityChange, unconfirmed } from '../../cli/security/security-change.js';
import { SECURITY_STAGES, type SecurityStage } from '../../core/security/security-state.js';
import {
  anonymousHosts,
  securitySummary,
  type SecuritySummary,
} from '../../core/security/security-summary.js';
import type { StageChanged } from '../../core/security/security-views.js';

/** Long enough for the test dials, and for plain links to drain. */
const STEP_MS = 30_000;

/** Changes the security stage of a running cluster. */
export default class SecurityStageChange extends ClientCommand {
  static override readonly summary = 'switch TLS and login on or off, without downtime';

  static override readonly description = `At off, nodes talk to each other in plain. At optional, they use TLS, and clients may. At required, every connection needs TLS and every client a login.

Connect over TLS as an admin. Before each step forward, every node dials the others over TLS, or a sample of them in a large cluster; if one fails, the step is not taken. From off, required passes through optional. Go back one stage at a time. Before you leave required, restart each node that listens beyond loopback with --insecure.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> optional',
    '<%= config.bin %> <%= command.id %> required --dry-run',
    '<%= config.bin %> <%= command.id %> required',
  ];

  static override readonly args = {
    stage: Args.custom<SecurityStage>({})({
      description: 'the new stage',
      options: [...SECURITY_STAGES],
      ignoreStdin: true,
      required: true,
    }),
  };

  static override readonly flags = {
    'dry-run': Flags.boolean({
      summary: 'run the checks without changing anything',
      default: false,
    }),
    'skip-down': Flags.boolean({ summary: 'do not check nodes that are down', default: false }),
    yes: Flags.boolean({ char: 'y', summary: 'confirm without a prompt' }),
    'no-input': Flags.boolean({ summary: 'never prompt' }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(SecurityStageChange);
    const { stage } = args;
    const { 'dry-run': dryRun, 'skip-down': skipDown } = flags;
    await this.withClient(flags, async (client) => {
      const step = (request: { stage: SecurityStage; dryRun: boolean }): Promise<StageChanged> =>
        sendSecurityChange(client, (calls) =>
          calls.setStage({ skipDown, ...request }, flags.timeout ?? STEP_MS),
        );
      const { cluster, viewedFrom, nodes } = await client.status();
      const before = securitySummary(nodes);
      const first = before.stage === 'off' && stage === 'required' ? 'optional' : stage;
      // Check first, so that nobody confirms a change that is then refused.
      let changed = await step({ stage: first, dryRun: true });
      const anonymousClients = stage === 'required' ? before.anonymousClients : [];
      if (anonymousClients.length > 0 && !this.wantsJson)
        await this.note(anonymousLines(anonymousClients, this.noteOptions).join('\n'));
      const what = confirmationOf(before, stage);
      if (!dryRun && what !== undefined)
        await confirmYes({
          what,
          given: flags.yes,
          interactive: this.mayPrompt(flags),
        });
      if (!dryRun)
        for (const next of new Set([first, stage])) changed = await step({ stage: next, dryRun });
      const result = { from: before.stage, stage, dryRun, anonymousClients, ...changed };
      await this.print({
        cluster,
        viewedFrom,
        result,
        warnings: dryRun ? [] : await unconfirmed(client, changed.epoch),
        text: (options) => (this.quiet ? '' : renderStageChange(result, options)),
      });
    });
  }
}

/** Returns what to confirm, if the change cuts clients off or gives up protection. */
function confirmationOf(before: SecuritySummary, stage: SecurityStage): string | undefined {
  if (before.stage === stage) return undefined;
  if (before.stage === 'required') return 'Let anyone read and change everything without a login';
  if (stage === 'off') return 'Send the traffic between nodes in plain';
  if (stage !== 'required' || before.anonymousConnections === 0) return undefined;
  return `Cut off the anonymous clients at ${anonymousHosts(before)}`;
}
