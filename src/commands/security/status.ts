import { ClientCommand } from '../../cli/client-command.js';
import { statusFacts } from '../../cli/output/results.js';
import { renderSecurity } from '../../cli/security/render-security.js';
import {
  certificateFaults,
  SECURITY_ALERTS,
  securitySummary,
} from '../../core/security/security-summary.js';

/** Shows the security stage, the certificates and the remaining anonymous clients. */
export default class SecurityStatus extends ClientCommand {
  static override readonly summary = 'show the stage, certificates and anonymous clients';

  static override readonly description = `CLIENTS and ANONYMOUS count open connections, including this command's. ANONYMOUS also counts the clients of routers. Stage required refuses the anonymous ones. Remove an old authority from ca.crt once it has no nodes and no connections.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -o wide',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(SecurityStatus);
    const status = await this.withClient(flags, (client) => client.status());
    const view = {
      ...status,
      alerts: status.alerts.filter(({ code }) => SECURITY_ALERTS.includes(code)),
    };
    const faults = certificateFaults(view.nodes);
    const nodes = view.nodes.map(({ name, state, report, error }) => ({
      name,
      state,
      error,
      ...report?.security,
      certificateFault: faults.get(name),
    }));
    await this.print({
      ...statusFacts(view),
      result: { ...securitySummary(view.nodes), nodes },
      text: (options) => renderSecurity(view, options),
    });
  }
}
