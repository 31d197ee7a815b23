import { ClientCommand } from '../../cli/client-command.js';
import { renderUsers } from '../../cli/security/render-users.js';
import { callUsers, stageWarnings } from '../../cli/security/user-calls.js';

/** Lists the cluster's users. */
export default class UserList extends ClientCommand {
  static override readonly summary = 'list users and their roles';

  static override readonly description = `The user admin is built in. Every enabled user can log in with a certificate from the cluster's authority.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(UserList);
    const view = await callUsers(this, flags, (calls, ms) => calls.list(ms));
    const { cluster, viewedFrom, epoch, stage, users } = view;
    await this.print({
      cluster,
      viewedFrom,
      result: { epoch, stage, users },
      warnings: stageWarnings(view),
      text: (options) => renderUsers(users, options),
    });
  }
}
