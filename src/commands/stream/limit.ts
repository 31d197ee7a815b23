import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { streamsFacts } from '../../cli/output/results.js';
import { changeTopology } from '../../cli/rebalance/plan-workflow.js';
import { limitText, streamRows } from '../../cli/rebalance/render-streams.js';
import { badUsage } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { formatSize, parseSize } from '../../stdx/size.js';

/** The argument that restores the default rate. */
const DEFAULT_ARGUMENT = 'default';

/** Shows or sets the streaming rate limit. */
export default class StreamLimit extends ClientCommand {
  static override readonly summary = 'show or set the streaming rate limit for ring changes';

  static override readonly description = `The limit is in bytes per second per receiving node, and several nodes can receive in parallel. A new limit applies immediately to the whole cluster and persists until you change it. A slow node receives less than the limit.

Without RATE, prints the current limit. \`${DEFAULT_ARGUMENT}\` is ${formatSize(LIMITS.planBytesPerSecond)}/s.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> 8MiB',
    `<%= config.bin %> <%= command.id %> ${DEFAULT_ARGUMENT}`,
  ];

  static override readonly args = {
    rate: Args.string({
      description: `bytes per second, such as 8MiB, or ${DEFAULT_ARGUMENT}`,
      ignoreStdin: true,
    }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(StreamLimit);
    const rate = args.rate === undefined ? undefined : rateIn(args.rate);
    const view = await this.withClient(flags, async (client) => {
      if (rate !== undefined)
        await changeTopology(
          { client },
          {
            action: 'limit',
            bytesPerSecond: rate === DEFAULT_ARGUMENT ? undefined : rate,
          },
        );
      return await client.status();
    });
    await this.print({
      ...streamsFacts(view, streamRows(view)),
      text: () => (rate !== undefined && this.quiet ? '' : `${limitText(view)}\n`),
    });
  }
}

/** @throws KvError KV_USAGE */
function rateIn(text: string): number | typeof DEFAULT_ARGUMENT {
  if (text === DEFAULT_ARGUMENT) return DEFAULT_ARGUMENT;
  const bytes = parseSize(text.replace(/\/s$/, ''));
  const [min, max] = [LIMITS.planMinBytesPerSecond, LIMITS.planMaxBytesPerSecond];
  if (bytes !== undefined && bytes >= min && bytes <= max) return bytes;
  throw badUsage(
    `${JSON.stringify(text)} is not a valid rate: use ${formatSize(min)} to ${formatSize(max)} per second, or ${DEFAULT_ARGUMENT}`,
    { hints: ['kv stream list', 'kv help stream limit'] },
  );
}
