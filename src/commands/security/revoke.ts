import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { confirmByName } from '../../cli/confirm.js';
import type { RenderOptions } from '../../cli/output/render-options.js';
import { renderRevoked, renderRouterRevoked } from '../../cli/security/render-security.js';
import { sendSecurityChange } from '../../cli/security/security-change.js';
import { badUsage, KvError } from '../../core/errors.js';
import { isName } from '../../core/metadata/names.js';
import { securitySummary } from '../../core/security/security-summary.js';
import type { StatusView } from '../../core/views/status-views.js';
import { namesText } from '../../stdx/wording.js';

/** Revokes the certificates of a node or router name. */
export default class SecurityRevoke extends ClientCommand {
  static override readonly summary = 'revoke all certificates issued so far for a node or router';

  static override readonly description = `Use it when a node's key has leaked. The other nodes disconnect the node until it has a certificate that was issued afterwards. Removing a node revokes its certificates automatically.

A router is named as in its certificate. Nodes refuse it and its clients at once. Pass --router if it is not running, or if a node has the same name.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n3',
    '<%= config.bin %> <%= command.id %> n3 --confirm n3',
    '<%= config.bin %> <%= command.id %> edge --router',
  ];

  static override readonly args = {
    node: Args.string({ description: 'node or router name', ignoreStdin: true, required: true }),
  };

  static override readonly flags = {
    router: Flags.boolean({ summary: "the name is a router's" }),
    confirm: Flags.string({
      helpValue: 'NAME',
      summary: 'confirm without a prompt by giving the name',
    }),
    'no-input': Flags.boolean({ summary: 'never prompt' }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(SecurityRevoke);
    const { node: name } = args;
    if (!isName(name))
      throw badUsage(`${JSON.stringify(name)} is not a ${flags.router ? 'router' : 'node'} name`, {
        hints: [flags.router ? 'kv security status' : 'kv node list'],
      });
    await this.withClient(flags, async (client) => {
      const { cluster, name: viewedFrom, nodes } = await client.describe();
      const member = nodes.some((node) => node.name === name && node.membership !== 'removed');
      const routers = flags.router || !member ? routerNames(await client.status()) : [];
      const running = routers.includes(name);
      const isRouter = flags.router || running;
      const absent = isRouter && !running ? absentText(name, routers) : undefined;
      await confirmByName({
        name,
        what: isRouter ? effectOnRouter(name, absent) : effectOnNode(name, member),
        given: flags.confirm,
        interactive: this.mayPrompt(flags),
      });
      const { epoch } = await sendSecurityChange(client, (calls, ms) =>
        calls[isRouter ? 'revokeRouter' : 'revokeNode'](name, ms, Date.now()),
      ).catch((error: unknown) => {
        throw isRouter || member ? error : withRouterAdvice(error);
      });
      const text = (options: RenderOptions): string =>
        isRouter
          ? renderRouterRevoked(name, options)
          : renderRevoked({ node: name, member }, options);
      await this.print({
        cluster,
        viewedFrom,
        result: isRouter ? { router: name, running, epoch } : { node: name, member, epoch },
        warnings: absent === undefined ? [] : [{ code: 'KV_ROUTER_NOT_RUNNING', message: absent }],
        text: (options) => (this.quiet ? '' : text(options)),
      });
    });
  }
}

/** The names in the certificates of the running routers. */
function routerNames({ nodes }: StatusView): readonly string[] {
  return [...new Set(securitySummary(nodes).routers.map(({ name }) => name))];
}

function absentText(name: string, routers: readonly string[]): string {
  const others = routers.length === 0 ? 'none' : namesText(routers, { separator: ', ' });
  return `no running router is named ${name} (running routers: ${others})`;
}

function effectOnRouter(name: string, absent: string | undefined): string {
  return absent === undefined
    ? `This stops every router named ${name} until it has a new certificate.`
    : `This revokes any certificates of router ${name}, but ${absent}.`;
}

function effectOnNode(name: string, isMember: boolean): string {
  return isMember
    ? `This cuts ${name} off from the cluster until it has a new certificate.`
    : `${name} is not a member. This stops its existing certificates from being used to join.`;
}

/** The cluster knows only the routers that are running. */
function withRouterAdvice(error: unknown): unknown {
  if (!(error instanceof KvError) || error.code !== 'KV_USAGE') return error;
  const message = `${error.message}. For a router that is not running, add --router`;
  return new KvError(error.code, message, { hints: error.hints, cause: error });
}
