import { Flags } from '@oclif/core';
import { ClientCommand, whileRead } from '../cli/client-command.js';
import { WatchText } from '../cli/cluster/watch-text.js';
import { FailoverClient } from '../cli/failover-client.js';
import { durationFlag } from '../cli/flags.js';
import { latencyFacts, renderLatency } from '../cli/latency/render-latency.js';
import { fetchSlow, renderSlow, slowFacts } from '../cli/latency/slow-list.js';
import { repeatPoll } from '../cli/poll.js';
import type { KvClient } from '../client/client.js';
import { LATENCY_LIMITS, latencyQueryRefusal } from '../core/latency/latency-views.js';
import { SLOW_LIMITS } from '../core/views/slow-views.js';
import { VIEW_LIMITS } from '../core/views/view-limits.js';

const INTERVAL_MS = 2000;

/** Says why the cluster is slow. */
export default class Latency extends ClientCommand {
  static override readonly summary = 'show why requests fail or are slow, and on which node';

  static override readonly description = `Failed attempts come first, with their rate and commonest error. The causes of delay follow, with their evidence, the largest first. Otherwise it says that the nodes are fast, that there are too few requests, or that it does not know. The exit code is 0 in each case. The most contended keys of serial namespaces follow, with their waiters, as in kv hot.

The percentiles run from the moment at which a node reads a request to its response, and leave out the attempts that it refused. FAILED is a share of the node's attempts, which include retries. CLIENTS, BACKGROUND and WAITS FOR CPU are shares of the node's time. CACHE is the share of reads that the record cache answered. In a stall, a node answers nothing.

--slow lists single requests that took longer than the target, and where each waited. A key is shown as (hidden) unless you have the reader role for its namespace.

Nodes keep their measurements for an hour, or until they restart.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --since 15m --node n2',
    '<%= config.bin %> <%= command.id %> --watch --since 10s',
    '<%= config.bin %> <%= command.id %> --slow --since 1h',
  ];

  static override readonly flags = {
    since: durationFlag({ summary: 'how far to look back, up to 1h [default: 1m]' }),
    node: Flags.string({ helpValue: 'NAME', summary: 'show only this node' }),
    slow: Flags.boolean({ summary: 'list the slowest requests' }),
    limit: Flags.integer({
      helpValue: 'N',
      summary: `maximum number of requests for --slow [default: ${SLOW_LIMITS.defaultRows}]`,
      min: 1,
      max: SLOW_LIMITS.maxRows,
      dependsOn: ['slow'],
    }),
    watch: Flags.boolean({ char: 'w', summary: 'refresh continuously' }),
    interval: durationFlag({ summary: 'refresh interval for --watch [default: 2s]' }),
  };

  protected override readonly describesFirst = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(Latency);
    const query = { sinceMs: flags.since, node: flags.node };
    const refusal = latencyQueryRefusal(query);
    if (refusal !== undefined) throw refusal;
    const screen = new WatchText(process.stdout);
    const place = (text: string): string => (flags.watch ? screen.next(text) : text);
    let intervalMs = flags.interval ?? INTERVAL_MS;
    const show = async (client: KvClient): Promise<void> => {
      if (flags.slow) {
        const { since: sinceMs = LATENCY_LIMITS.defaultMs, limit = SLOW_LIMITS.defaultRows } =
          flags;
        const list = await fetchSlow(client, { sinceMs, limit, node: flags.node });
        // Each refresh asks every node.
        intervalMs = Math.max(intervalMs, (1000 * list.nodes) / VIEW_LIMITS.watchReportsPerSecond);
        await this.print({
          ...slowFacts(list),
          text: (options) => place(renderSlow(list, options)),
        });
        return;
      }
      const view = await client.askAny((node, ms) => node.latency(query, ms));
      await this.print({
        ...latencyFacts(view),
        text: (options) => place(renderLatency(view, options)),
      });
    };
    if (!flags.watch) {
      await this.withClient(flags, show);
      return;
    }
    const client = new FailoverClient(this.endpoints(), (all) => this.connect(flags, all));
    await whileRead(async (signal) => {
      await client.query(show);
      const poll = (): Promise<void> => client.use(show);
      const lost = ({ message }: Error): Promise<void> => this.note(`${message}; retrying`);
      await repeatPoll({ intervalMs, poll, lost }, signal);
    }).finally(() => client.close());
  }
}
