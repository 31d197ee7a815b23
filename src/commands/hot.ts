import { Flags } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { durationFlag, KEY_FLAGS } from '../cli/flags.js';
import { hotFacts, renderHot } from '../cli/hot/render-hot.js';
import { HOT_LIMITS } from '../core/hot/hot-limits.js';
import { hotQueryRefusal } from '../core/hot/hot-views.js';

/** Shows the busiest keys of the cluster. */
export default class Hot extends ClientCommand {
  static override readonly summary = 'show the busiest keys of the cluster';

  static override readonly description = `Lists the keys with at least ${HOT_LIMITS.listedPerSecond} operations a second over all nodes, as an average of the last 10 seconds. A key is hot from ${HOT_LIMITS.hotPerSecond}. In LOAD/S, which decides that, an operation counts once more for each 16 KiB.

It also lists the contended keys of serial namespaces, whatever their rates. WAITERS is the average number of calls that waited for the locks of a key. A key is contended from ${HOT_LIMITS.contendedWaiters}.

SHARE is the key's part of all operations. LIMITED/S is how many of its operations a limit refused. {TAG}* stands for all keys with that hash tag. A key is shown as (hidden) unless you have the reader role for its namespace.

With --since, each row shows the busiest 10 seconds of its key. Nodes remember them for an hour, or until they restart.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --since 15m',
    '<%= config.bin %> <%= command.id %> -n default --limit 5 --json',
  ];

  static override readonly flags = {
    since: durationFlag({ summary: 'show the peaks within this time, from 10s to 1h' }),
    namespace: Flags.string({
      char: 'n',
      helpValue: 'NAME',
      summary: 'only keys of this namespace [default: all]',
    }),
    limit: Flags.integer({
      helpValue: 'N',
      summary: `maximum number of keys, up to ${HOT_LIMITS.maxRows}`,
      default: HOT_LIMITS.defaultRows,
      min: 1,
      max: HOT_LIMITS.maxRows,
    }),
    'key-encoding': KEY_FLAGS['key-encoding'],
  };

  protected override readonly describesFirst = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(Hot);
    const query = { sinceMs: flags.since, namespace: flags.namespace, limit: flags.limit };
    const refusal = hotQueryRefusal(query);
    if (refusal !== undefined) throw refusal;
    const view = await this.withClient(flags, (client) =>
      client.askAny((node, ms) => node.hot(query, ms)),
    );
    const shown = { view, query, encoding: flags['key-encoding'] };
    await this.print({ ...hotFacts(shown), text: (options) => renderHot(shown, options) });
  }
}
