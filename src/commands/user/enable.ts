import { ClientCommand } from '../../cli/client-command.js';
import { changeUser } from '../../cli/security/user-calls.js';
import { USER_ARGS } from '../../cli/security/user-flags.js';

/** Lets a disabled user log in again. */
export default class UserEnable extends ClientCommand {
  static override readonly summary = 'let a disabled user log in again';

  static override readonly description = `The password and certificates work again. If they may have leaked, first run \`kv user passwd\` and \`kv user revoke-certs\`.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> app'];

  static override readonly args = USER_ARGS;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserEnable);
    await changeUser(this, flags, { action: 'enable', name: args.name });
  }
}
