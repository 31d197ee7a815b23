import { userNamed } from '../../core/security/security-changes.js';
import type {
  UserCalls,
  UserChange,
  UserChanged,
  UserView,
  UserViewSource,
} from '../../core/security/user-views.js';
import { assert } from '../../stdx/assert.js';
import { namesText } from '../../stdx/wording.js';
import type { Printer } from '../base-command.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { confirmByName } from '../confirm.js';
import type { Warning } from '../output/envelope.js';
import { document } from '../output/lines.js';
import { changeLines } from '../setting-change.js';
import { renderUser, rolesText } from './render-users.js';

interface ConfirmFlags extends ConnectionFlags {
  readonly confirm: string | undefined;
  readonly 'no-input': boolean;
}

/** Longer than for other calls, because a new password may queue behind logins. */
const CALL_MS = 15_000;

const DONE: Readonly<Record<UserChange['action'], string>> = {
  create: 'created',
  grant: 'changed the roles of',
  revoke: 'changed the roles of',
  'set-password': 'set the password of',
  'remove-password': 'removed the password of',
  disable: 'disabled',
  enable: 'enabled',
  'revoke-certs': 'revoked the certificates of',
  delete: 'deleted',
};

/**
 * Asks the first node that responds. Does not fail over, because an unanswered change may have
 * been applied.
 */
export async function callUsers<T>(
  command: ClientCommand,
  flags: ConnectionFlags,
  query: (users: UserCalls, timeoutMs: number) => Promise<T>,
): Promise<T> {
  return await command.withClient(flags, async (client) => {
    const users = await client.askAny(async (node, ms) => {
      // The first call includes the login, which may queue behind others.
      await node.describe(Math.max(ms, (flags.timeout ?? 0) / 2));
      return node.users;
    });
    assert(users !== undefined, 'a gRPC connection has the user calls');
    return await query(users, flags.timeout ?? CALL_MS);
  });
}

/** Makes a change and prints the result. */
export async function changeUser(
  command: ClientCommand,
  flags: ConnectionFlags,
  change: UserChange,
): Promise<void> {
  const setsRoles = change.action === 'grant' || change.action === 'revoke';
  const changed = await callUsers(command, flags, async (users, ms) => {
    // A caller who may not list the users gets the refusal of the change, which the audit log needs.
    const [listed] = await Promise.allSettled(setsRoles ? [users.list(ms)] : []);
    const before = listed?.status === 'fulfilled' ? listed.value.users : [];
    const previous = before.find(({ name }) => name === change.name);
    return { previous, ...(await users.change(change, ms)) };
  });
  await printUserChanged(command, change, changed);
}

/** Checks that the user exists, then asks for the name to be typed. */
export async function confirmUser(
  command: ClientCommand,
  flags: ConfirmFlags,
  { name, what }: { readonly name: string; readonly what: string },
): Promise<void> {
  userNamed(await callUsers(command, flags, (users, ms) => users.list(ms)), name);
  const interactive = command.mayPrompt(flags);
  await confirmByName({ name, what, given: flags.confirm, interactive });
}

/** `more` follows the user, in the JSON and in the text. */
export async function printUserChanged(
  printer: Printer,
  { action, name }: UserChange,
  changed: UserChanged & {
    readonly previous?: UserView | undefined;
    readonly more?: { readonly result: object; readonly text: string } | undefined;
  },
): Promise<void> {
  const { cluster, viewedFrom, epoch, user, previous, behind, more } = changed;
  const lines =
    previous && user ? changeLines({ roles: rolesText(previous) }, { roles: rolesText(user) }) : [];
  const head = document([`${DONE[action]} user ${name}, epoch ${epoch}`, ...lines]);
  await printer.print({
    cluster,
    viewedFrom,
    result: { action, name, epoch, user, previous, behind, ...more?.result },
    warnings: [...behindWarnings(behind), ...stageWarnings(changed)],
    text: (options) =>
      printer.quiet
        ? ''
        : [head, user && renderUser(user, options), more?.text].filter(Boolean).join('\n'),
  });
}

/** Warns that roles restrict nobody who can also connect without a login. */
export function stageWarnings({ stage }: UserViewSource): readonly Warning[] {
  if (stage === 'required') return [];
  const message = `security is ${stage}, so clients without a login can still read and change all data`;
  return [{ code: 'KV_OPEN_ACCESS', message }];
}

function behindWarnings(behind: readonly string[]): readonly Warning[] {
  if (behind.length === 0) return [];
  const message = `${namesText(behind)} ${behind.length === 1 ? 'has' : 'have'} not confirmed the change yet, and may apply the old rights until then`;
  return [{ code: 'KV_NODES_BEHIND', message }];
}
