import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { confirmByName, hasUser } from '../../cli/confirm.js';
import { renderRevoked } from '../../cli/security/render-security.js';
import { sendSecurityChange } from '../../cli/security/security-change.js';
import { KvError } from '../../core/errors.js';
import { isName } from '../../core/metadata/names.js';

/** Revokes the certificates of a node name. */
export default class SecurityRevoke extends ClientCommand {
  static override readonly summary = 'revoke all certificates issued so far for a node';

  static override readonly description = `Use it when a node's key has leaked. The other nodes disconnect the node until it has a certificate that was issued afterwards. Removing a node revokes its certificates automatically.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n3',
    '<%= config.bin %> <%= command.id %> n3 --confirm n3',
  ];

  static override readonly args = {
    node: Args.string({ description: 'node name', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    confirm: Flags.string({
      helpValue: 'NAME',
      summary: 'confirm without a prompt by giving the node name',
    }),
    'no-input': Flags.boolean({ summary: 'never prompt' }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(SecurityRevoke);
    const { node } = args;
    if (!isName(node))
      throw new KvError('KV_USAGE', `${JSON.stringify(node)} is not a node name`, {
        hints: ['kv node list'],
      });
    await this.withClient(flags, async (client) => {
      const { cluster, name: viewedFrom, nodes } = await client.describe();
      const member = nodes.some(
        ({ name, membership }) => name === node && membership !== 'removed',
      );
      await confirmByName({
        name: node,
        what: member
          ? `This cuts ${node} off from the cluster until it has a new certificate.`
          : `${node} is not a member. This stops its existing certificates from being used to join.`,
        given: flags.confirm,
        interactive: hasUser() && !flags['no-input'] && !this.wantsJson,
      });
      const { epoch } = await sendSecurityChange(client, (calls, ms) =>
        calls.revokeNode(node, ms, Date.now()),
      );
      const result = { node, member, epoch };
      await this.print({
        cluster,
        viewedFrom,
        result,
        text: (options) => (this.quiet ? '' : renderRevoked(result, options)),
      });
    });
  }
}
