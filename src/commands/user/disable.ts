import { ClientCommand } from '../../cli/client-command.js';
import { changeUser } from '../../cli/security/user-calls.js';
import { USER_ARGS } from '../../cli/security/user-flags.js';

/** Locks a user out. */
export default class UserDisable extends ClientCommand {
  static override readonly summary = "refuse a user's logins and close their connections";

  static override readonly description = `The user keeps their roles, password and certificates for \`kv user enable\`. A node that is cut off from the others accepts the user until it catches up.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> app'];

  static override readonly args = USER_ARGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserDisable);
    await changeUser(this, flags, { action: 'disable', name: args.name });
  }
}
