import { ClientCommand } from '../../cli/client-command.js';
import { changeUser, confirmUser } from '../../cli/security/user-calls.js';
import { CONFIRM_USER_FLAGS, USER_ARGS } from '../../cli/security/user-flags.js';

/** Deletes a user. */
export default class UserDelete extends ClientCommand {
  static override readonly summary = 'delete a user and revoke their certificates';

  static override readonly description = `Closes the user's connections and leaves all keys in place. A new user with the same name inherits no roles, password or certificates.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> app',
    '<%= config.bin %> <%= command.id %> app --confirm app',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = CONFIRM_USER_FLAGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserDelete);
    const { name } = args;
    const what = `This permanently deletes user ${name} and revokes their certificates.`;
    await confirmUser(this, flags, { name, what });
    await changeUser(this, flags, { action: 'delete', name, nowMs: Date.now() });
  }
}
