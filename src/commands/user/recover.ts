import { BaseCommand } from '../../cli/base-command.js';
import { untilInterrupted } from '../../cli/client-command.js';
import { durationFlag, pathFlag } from '../../cli/flags.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { NEW_PASSWORD_FLAGS, newPassword, USER_ARGS } from '../../cli/security/user-flags.js';
import { checkUserName } from '../../core/security/security-changes.js';

const WAIT_MS = 10_000;

/** Resets a password through a node's data directory. */
export default class UserRecover extends BaseCommand {
  static override readonly summary = 'reset a password without logging in';

  static override readonly description = `Use this when no admin can log in and the authority's key is lost; with the key, run \`kv cert user admin\` instead. Run it on a running node's machine, as the owner of its data directory or as root. It sets the password and enables the user, and needs a majority of the voters. All nodes show an alert for a day.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> admin --data-dir /var/lib/kv',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = {
    'data-dir': pathFlag({
      helpValue: 'DIR',
      required: true,
      summary: 'data directory of a running node',
    }),
    timeout: durationFlag({ summary: 'how long to wait for the node [default: 10s]' }),
    ...NEW_PASSWORD_FLAGS,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserRecover);
    const { name } = args;
    const { 'data-dir': dataDir, timeout: timeoutMs = WAIT_MS } = flags;
    const { checkDataDir, requestRecovery } =
      await import('../../node/security/io/user-recovery.js');
    const { hashPassword } = await import('../../host/security/scrypt.js');
    checkUserName(name);
    checkDataDir(dataDir);
    const password = await hashPassword(await newPassword(name, flags));
    const epoch = await untilInterrupted((signal) =>
      requestRecovery(dataDir, { name, password }, { timeoutMs, signal }),
    );
    const done = `reset the password of user ${name}, epoch ${epoch}`;
    await this.print({
      result: { action: 'recover', name, epoch },
      text: (options) =>
        this.quiet ? '' : document([done, ...adviceLines([`kv whoami --user ${name}`], options)]),
    });
  }
}
