import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { callUsers, changeUser } from '../../cli/security/user-calls.js';
import { NEW_PASSWORD_FLAGS, newPassword, USER_ARGS } from '../../cli/security/user-flags.js';
import { checkUserName, userNamed } from '../../core/security/security-changes.js';

/** Sets or removes a user's password. */
export default class UserPasswd extends ClientCommand {
  static override readonly summary = "set or remove a user's password";

  static override readonly description = `Closes the connections that use the old password. An admin can change any password, and users who log in with a password can change their own.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> app',
    '<%= config.bin %> <%= command.id %> app --new-password-file app.password',
    '<%= config.bin %> <%= command.id %> app --remove',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = {
    remove: Flags.boolean({
      summary: 'remove the password, so that only certificates work',
      exclusive: ['new-password-file'],
    }),
    ...NEW_PASSWORD_FLAGS,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserPasswd);
    const { name } = args;
    checkUserName(name);
    // Report a failed login or an unknown user before asking for the password.
    await callUsers(this, flags, async (users, ms) => {
      const { user } = await users.whoAmI(ms);
      if (user?.name !== name) userNamed(await users.list(ms), name);
    });
    const password = flags.remove ? undefined : await newPassword(name, flags);
    const action = flags.remove ? 'remove-password' : 'set-password';
    await changeUser(this, flags, { action, name, password });
  }
}
