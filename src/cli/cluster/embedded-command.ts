import type { Config } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { missingRole } from '../../core/security/authorize.js';
import { assert } from '../../stdx/assert.js';
import type { CommandCall } from '../../tui/source.js';
import type { CommandResult } from '../base-command.js';
import type { ClientCommand } from '../client-command.js';
import type { GivenFlags } from '../errors/advice.js';
import { plainPaint } from '../output/colour.js';
import { Output, type Sink } from '../output/output.js';
import type { RenderOptions } from '../output/render-options.js';

type CommandClass = new (
  argv: string[],
  config: Config,
) => ClientCommand & { run(): Promise<void> };

/**
 * Runs a command of the CLI on the dashboard's connection, with its output and its confirmation
 * in the dashboard. Returns whether it succeeded. @throws KvError
 */
export async function runEmbedded(
  call: CommandCall,
  client: KvClient,
  config: Config,
): Promise<boolean> {
  const loaded: unknown = await config.findCommand(call.id, { must: true }).load();
  const sink: Sink = {
    write(chunk, done) {
      call.print(String(chunk));
      done();
      return true;
    },
  };
  const options: RenderOptions = {
    ...{ width: call.width, bounded: true, wide: false, header: true, unicode: false },
    paint: plainPaint,
    advise: () => undefined,
  };
  let exitCode = 0;
  class Embedded extends (loaded as CommandClass) {
    override readonly output = new Output(sink, sink);

    override get renderOptions(): RenderOptions {
      return options;
    }

    override get noteOptions(): RenderOptions {
      return options;
    }

    protected override async prepareConnection(): Promise<GivenFlags> {
      return {};
    }

    override withClient<T>(
      _flags: unknown,
      use: (client: KvClient, signal: AbortSignal) => Promise<T>,
    ): Promise<T> {
      return use(client, call.signal);
    }

    override confirmPlan(): Promise<void> {
      return call.confirm();
    }

    override print({ exit = 0, ...result }: CommandResult): Promise<void> {
      exitCode = exit;
      // A plan already contains its warnings.
      return super.print(call.args.includes('--dry-run') ? { ...result, warnings: [] } : result);
    }
  }
  await new Embedded([...call.args, '--output=table', '--no-color'], config).run();
  return exitCode === 0;
}

/** Refuses before a plan is shown. The nodes check each change again. @throws KvError */
export async function requireOperator(client: KvClient): Promise<void> {
  const user = await client.askAny(async ({ users }, ms) => {
    assert(users !== undefined, 'a gRPC connection has the user calls');
    return (await users.whoAmI(ms)).user;
  });
  const roles = user?.grants.filter((one) => one.allNamespaces).map(({ role }) => role) ?? [];
  if (user !== undefined && !roles.includes('operator') && !roles.includes('admin'))
    throw missingRole({ user: user.name }, 'change-cluster', undefined);
}
