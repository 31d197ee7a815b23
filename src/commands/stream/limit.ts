import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { document } from '../../cli/output/lines.js';
import { streamsFacts } from '../../cli/output/results.js';
import { changeTopology } from '../../cli/rebalance/plan-workflow.js';
import { limitText, streamRows } from '../../cli/rebalance/render-streams.js';
import { changeLines } from '../../cli/setting-change.js';
import { badUsage } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { exactSize, formatSize, parseSize } from '../../stdx/size.js';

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
    const { before, view } = await this.withClient(flags, async (client) => {
      const status = await client.status();
      if (rate === undefined) return { before: undefined, view: status };
      const bytesPerSecond = rate === DEFAULT_ARGUMENT ? undefined : rate;
      await changeTopology({ client }, { action: 'limit', bytesPerSecond });
      return { before: status, view: await client.status() };
    });
    const facts = streamsFacts(view, streamRows(view));
    const previous = before && { limitBytesPerSecond: before.streamBytesPerSecond };
    const lines = changeLines(
      { limit: `${exactSize((before ?? view).streamBytesPerSecond)}/s` },
      { limit: `${exactSize(view.streamBytesPerSecond)}/s` },
    );
    await this.print({
      ...facts,
      result: { ...facts.result, previous },
      text: () => (rate !== undefined && this.quiet ? '' : document([...lines, limitText(view)])),
    });
  }
}

/** @throws KvError KV_USAGE */
function rateIn(text: string): number | typeof DEFAULT_ARGUMENT {
  if (text === DEFAULT_ARGUMENT) return DEFAULT_ARGUMENT;
  const bytes = parseSize(text.replace(/\/s$/, ''));
  const min = LIMITS.planMinBytesPerSecond;
  const max = LIMITS.planMaxBytesPerSecond;
  if (bytes !== undefined && bytes >= min && bytes <= max) return bytes;
  throw badUsage(
    `${JSON.stringify(text)} is not a valid rate: use ${formatSize(min)} to ${formatSize(max)} per second, or ${DEFAULT_ARGUMENT}`,
    { hints: ['kv stream list', 'kv help stream limit'] },
  );
}
