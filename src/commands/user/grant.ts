import { ClientCommand } from '../../cli/client-command.js';
import { changeUser } from '../../cli/security/user-calls.js';
import { roleFlag, SCOPE_FLAG, USER_ARGS } from '../../cli/security/user-flags.js';

/** Adds roles to a user. */
export default class UserGrant extends ClientCommand {
  static override readonly summary = 'give a user a role';

  static override readonly description = `A reader reads keys, and a writer also changes them. An operator changes the cluster but reads no values; with --namespace, an operator may only alter, repair and drop those namespaces, but not change their rate limits. An admin may do everything, in all namespaces.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> app --role writer --namespace orders',
    '<%= config.bin %> <%= command.id %> alice --role operator',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = { role: roleFlag({ required: true }), ...SCOPE_FLAG };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserGrant);
    const { role: roles, namespace: namespaces } = flags;
    await changeUser(this, flags, { action: 'grant', name: args.name, roles, namespaces });
  }
}
