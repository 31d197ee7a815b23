import { ClientCommand } from '../../cli/client-command.js';
import { renderUser } from '../../cli/security/render-users.js';
import { callUsers } from '../../cli/security/user-calls.js';
import { USER_ARGS } from '../../cli/security/user-flags.js';
import { userNamed } from '../../core/security/security-changes.js';

/** Shows one user. */
export default class UserShow extends ClientCommand {
  static override readonly summary = "show a user's roles and logins";

  static override readonly description = `Needs the role admin. Other users see their own roles with \`kv whoami\`.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> app'];

  static override readonly args = USER_ARGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserShow);
    const view = await callUsers(this, flags, (users, ms) => users.list(ms));
    const { cluster, viewedFrom, epoch } = view;
    const user = userNamed(view, args.name);
    await this.print({
      cluster,
      viewedFrom,
      result: { epoch, user },
      text: (options) => renderUser(user, options),
    });
  }
}
