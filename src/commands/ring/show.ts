import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { ringFacts } from '../../cli/output/results.js';
import { fetchRingView } from '../../cli/ring/fetch-ring.js';
import { renderRing } from '../../cli/ring/render-ring.js';
import { ringSnapshot } from '../../cli/ring/ring-snapshot.js';
import { plannedRing } from '../../cli/ring/show-view.js';

/** Shows token ownership. */
export default class RingShow extends ClientCommand {
  static override readonly summary = 'show token ownership and balance';

  static override readonly description = `While a plan is staged or running, AFTER is each node's share after the plan, + marks a joining node and - a leaving one. With --all, each range shows which nodes lose (-) and gain (+) it.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --all',
    '<%= config.bin %> <%= command.id %> --all --json',
  ];

  static override readonly flags = {
    all: Flags.boolean({ summary: 'list every range and its replicas' }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RingShow);
    const responses = await this.withClient(flags, (client) => fetchRingView(client, flags));
    const { ring } = responses;
    const snapshot = ringSnapshot(responses);
    const planned = plannedRing(snapshot, ring);
    await this.print({
      ...ringFacts(ring, planned),
      text: (options) => renderRing(ring, options, planned),
    });
  }
}
