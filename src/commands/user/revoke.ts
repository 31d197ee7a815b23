import { ClientCommand } from '../../cli/client-command.js';
import { changeUser } from '../../cli/security/user-calls.js';
import { roleFlag, SCOPE_FLAG, USER_ARGS } from '../../cli/security/user-flags.js';

/** Takes roles from a user. */
export default class UserRevoke extends ClientCommand {
  static override readonly summary = 'take a role from a user';

  static override readonly description = `Also applies to open connections. Without --namespace, the user loses the role everywhere. To revoke certificates, use \`kv user revoke-certs\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> app --role writer --namespace orders',
    '<%= config.bin %> <%= command.id %> alice --role operator',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = { role: roleFlag({ required: true }), ...SCOPE_FLAG };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserRevoke);
    const { role: roles, namespace: namespaces } = flags;
    await changeUser(this, flags, { action: 'revoke', name: args.name, roles, namespaces });
  }
}
