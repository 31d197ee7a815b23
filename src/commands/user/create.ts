import { Flags } from '@oclif/core';
import { ClientCommand, type ConnectionFlags } from '../../cli/client-command.js';
import { promptOnTerminal } from '../../cli/confirm.js';
import type { GivenFlags } from '../../cli/errors/advice.js';
import { pathFlag } from '../../cli/flags.js';
import { changeNamespace } from '../../cli/namespace/change-namespace.js';
import { defaultModeOf } from '../../cli/namespace/default-mode.js';
import { document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { Authority, issueTime, type IssuedCertificate } from '../../cli/security/authority.js';
import { findAuthority, ISSUE_FLAGS } from '../../cli/security/find-authority.js';
import { issuedLines } from '../../cli/security/render-certificates.js';
import { callUsers, printUserChanged } from '../../cli/security/user-calls.js';
import {
  NEW_PASSWORD_FLAGS,
  newPassword,
  roleFlag,
  SCOPE_FLAG,
  USER_ARGS,
} from '../../cli/security/user-flags.js';
import { badUsage, KvError } from '../../core/errors.js';
import { newOptions, unknownNamespace } from '../../core/metadata/namespaces.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { checkUserName } from '../../core/security/security-changes.js';
import { userExists } from '../../core/security/user-entry.js';

/** Creates a user with a password or a certificate. */
export default class UserCreate extends ClientCommand {
  static override readonly summary = 'create a user with a password or a certificate';

  static override readonly description = `Asks for a password, unless you pass --cert or --no-password. A user without a role can only view the cluster; \`kv user grant --help\` describes the roles. On a terminal, it offers to create a namespace that does not exist yet.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> app --role writer --namespace orders',
    '<%= config.bin %> <%= command.id %> alice --role operator --cert',
    '<%= config.bin %> <%= command.id %> reports --role reader --new-password-file reports.password',
  ];

  static override readonly args = USER_ARGS;

  static override readonly flags = {
    role: roleFlag(),
    ...SCOPE_FLAG,
    cert: Flags.boolean({
      summary: "issue a certificate with the authority's key; --cert FILE is your own login",
    }),
    'login-cert': pathFlag({ hidden: true }),
    authority: needingCert(ISSUE_FLAGS.authority),
    out: needingCert(ISSUE_FLAGS.out),
    lifetime: needingCert(ISSUE_FLAGS.lifetime),
    'no-password': Flags.boolean({
      summary: 'set no password, for a certificate that is issued separately',
      exclusive: ['new-password-file'],
    }),
    ...NEW_PASSWORD_FLAGS,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(UserCreate, separateLoginCert(this.argv));
    const { name } = args;
    checkUserName(name);
    // Report what would fail before asking for a password or creating the user.
    const { cluster, users } = await callUsers(this, flags, (calls, ms) => calls.list(ms));
    if (users.some((user) => user.name === name)) throw userExists(name);
    const authority = flags.cert ? authorityOf(cluster, flags.authority) : undefined;
    const missing = await this.#agreeOnMissing(flags, flags.role && flags.namespace);
    const hasPassword =
      flags['new-password-file'] !== undefined || !(flags.cert || flags['no-password']);
    const password = hasPassword ? await newPassword(name, flags) : undefined;
    for (const namespace of missing) await this.#createNamespace(flags, namespace);
    const { role: roles, namespace: namespaces } = flags;
    const change = { action: 'create', name, roles, namespaces, password } as const;
    const changed = await callUsers(this, flags, (calls, ms) => calls.change(change, ms));
    const certsSinceMs = changed.user?.certsSinceMs ?? 0;
    const certificate = authority && (await issue(authority, { name, certsSinceMs }, flags));
    const more = certificate && {
      result: { certificate },
      text: document(issuedLines(certificate)),
    };
    await printUserChanged(this, change, { more, ...changed });
    for (const warning of authority?.warnings ?? []) await this.note(cleanText(warning));
  }

  /** A role needs an existing namespace. Returns the missing ones, if the user wants them created. */
  async #agreeOnMissing(
    flags: ConnectionFlags & { readonly 'no-input': boolean },
    wanted: readonly string[] = [],
  ): Promise<readonly string[]> {
    if (wanted.length === 0) return [];
    const { namespaces } = await this.withClient(flags, (client) => client.namespaces());
    const names = userNamespaces(namespaces).map(({ name }) => name);
    const missing = [...new Set(wanted)].filter((name) => !names.includes(name));
    const interactive = this.mayPrompt(flags);
    for (const name of missing) {
      const error = unknownNamespace(names, name);
      if (!interactive) throw error;
      await this.note(cleanText(error.message));
      const typed = await promptOnTerminal(
        `Create ${cleanText(name)} with the default settings? [y/N] `,
      );
      if (!/^y(es)?$/i.test(typed?.trim() ?? '')) throw error;
    }
    return missing;
  }

  async #createNamespace(flags: ConnectionFlags, name: string): Promise<void> {
    await this.withClient(flags, (client) =>
      changeNamespace(client, async () => {
        const mode = await defaultModeOf(client, name);
        const namespace = { name, mode, replication: undefined, ...newOptions(mode, {}) };
        return { action: 'create', namespace };
      }),
    );
    await this.note(`created namespace ${name}`);
  }

  protected override async prepareConnection(typed: GivenFlags): Promise<GivenFlags> {
    return await super.prepareConnection({ ...typed, cert: typed['login-cert'] });
  }
}

/** `--cert FILE` is the caller's own login, as in every other command. */
function separateLoginCert(argv: readonly string[]): string[] {
  return argv.map((word, at) => {
    const hasFile =
      word === '--cert' && /^(?!-).*([/\\]|\.(crt|cer|pem)$)/.test(argv[at + 1] ?? '');
    return hasFile || word.startsWith('--cert=') ? word.replace('cert', 'login-cert') : word;
  });
}

/** @throws KvError if this machine does not have the key of the cluster's authority */
function authorityOf(cluster: string, dir: string | undefined): Authority {
  const authority = new Authority(findAuthority({ cluster, authority: dir }), cluster);
  if (authority.cluster === cluster) return authority;
  throw badUsage(`${authority.dir} is not the authority of cluster ${cluster}: check --authority`);
}

async function issue(
  authority: Authority,
  { name, certsSinceMs }: { readonly name: string; readonly certsSinceMs: number },
  { out, lifetime }: { readonly out: string | undefined; readonly lifetime: number | undefined },
): Promise<IssuedCertificate> {
  try {
    // A user with this name may just have been deleted, by a clock that is ahead of this one.
    const nowMs =
      certsSinceMs === 0 ? Date.now() : Math.max(await issueTime(), certsSinceMs + 1000);
    return await authority.issue({ kind: 'user', name, lifetimeMs: lifetime, nowMs }, out);
  } catch (cause) {
    if (!(cause instanceof KvError)) throw cause;
    throw new KvError(
      cause.code,
      `user ${name} was created, but issuing the certificate failed: ${cause.message}`,
      { cause, outcome: 'applied', hints: ['kv help cert user'] },
    );
  }
}

function needingCert<Flag>(flag: Flag): Flag {
  return { ...flag, dependsOn: ['cert'] };
}
