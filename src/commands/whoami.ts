import { ClientCommand } from '../cli/client-command.js';
import { renderCaller } from '../cli/security/render-users.js';
import { callUsers } from '../cli/security/user-calls.js';

/** Shows the identity and roles of the caller. */
export default class Whoami extends ClientCommand {
  static override readonly summary = 'show your user and roles';

  static override readonly description = `Shows how the node sees this connection, with the current context, variables and flags.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --user app',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(Whoami);
    const view = await callUsers(this, flags, (users, ms) => users.whoAmI(ms));
    const { cluster, viewedFrom, user = null, auth, address, stage } = view;
    await this.print({
      cluster,
      viewedFrom,
      result: { user, auth, address, stage },
      text: (options) => renderCaller(view, options),
    });
  }
}
