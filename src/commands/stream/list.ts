import { ClientCommand } from '../../cli/client-command.js';
import { streamsFacts } from '../../cli/output/results.js';
import { renderStreams, streamRows } from '../../cli/rebalance/render-streams.js';

/** Lists the streams of a ring change. */
export default class StreamList extends ClientCommand {
  static override readonly summary = 'list the active streams of a ring change and their rates';

  static override readonly description =
    'Each row is a group of ranges being streamed. ON is the node that runs the stream, FROM lists the sources and TO the receivers. Records go straight into the receiving store. For the progress of the whole plan, use `kv job show`; for data moved by repairs, use `kv job list`.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    const { flags } = await this.parse(StreamList);
    const view = await this.withClient(flags, (client) => client.status());
    await this.print({
      ...streamsFacts(view, streamRows(view)),
      text: (options) => renderStreams(view, options),
    });
  }
}
