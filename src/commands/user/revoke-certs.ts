import { ClientCommand } from '../../cli/client-command.js';
import { changeUser, confirmUser } from '../../cli/security/user-calls.js';
import { CONFIRM_USER_FLAGS, USER_ARGS } from '../../cli/security/user-flags.js';

/** Revokes a user's certificates. */
export default class UserRevokeCerts extends ClientCommand {
  static override readonly summary = 'revoke all certificates issued to a user so far';

  static override readonly description = `Closes the connections that use them, including your own. The password keeps working. Afterwards, issue a new certificate with \`kv cert user\`, which needs the authority's key.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> app',
    '<%= config.bin %> <%= command.id %> app --confirm app',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = CONFIRM_USER_FLAGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserRevokeCerts);
    const { name } = args;
    const what = `This permanently revokes all certificates of user ${name}.`;
    await confirmUser(this, flags, { name, what });
    await changeUser(this, flags, { action: 'revoke-certs', name, nowMs: Date.now() });
  }
}
