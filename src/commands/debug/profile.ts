import { setTimeout } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { Args } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { ClientCommand } from '../../cli/client-command.js';
import { writeAtomically } from '../../cli/data/atomic-file.js';
import { queryNodes } from '../../cli/each-node.js';
import { durationFlag } from '../../cli/flags.js';
import { timeText } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { badUsage } from '../../core/errors.js';
import { PROFILE_MS, profileRefusal } from '../../core/views/slow-views.js';
import { assert } from '../../stdx/assert.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatSize } from '../../stdx/size.js';

/** Each node on the way keeps a tenth of a call's time for itself. */
const DEADLINE_FACTOR = 1.3;
/** Time to cancel after the warning. A prompt would block scripts that run in a terminal. */
const NOTICE_MS = 3_000;

/** Saves a CPU profile of a running node. */
export default class DebugProfile extends ClientCommand {
  static override readonly summary = 'save a CPU profile of a running node';

  static override readonly description = `Samples the node's main thread, and writes a file for the Performance panel of Chrome's developer tools. It needs the admin role, and opens no port on the node.

The node stands still while the profile starts, however short it is: for 0.1 to 0.5 s of processor time, and longer on a busy machine. The command warns of this first, and in a terminal gives you 3 s to cancel. The node takes one profile at a time. The file holds the names and paths of functions, but no keys or values.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n1',
    '<%= config.bin %> <%= command.id %> n1 busy.cpuprofile --duration 30s',
  ];

  static override readonly args = {
    node: Args.string({ description: 'name of the node', required: true, ignoreStdin: true }),
    file: Args.string({
      description: 'file to create or replace, or - for stdout [default: kv-NODE-TIME.cpuprofile]',
      ignoreStdin: true,
    }),
  };

  static override readonly flags = {
    duration: durationFlag({ summary: 'how long to sample, from 100ms to 45s [default: 10s]' }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(DebugProfile);
    const { duration: durationMs = PROFILE_MS.byDefault } = flags;
    const stem = `kv-${args.node.replace(/[^\w.-]/g, '_')}-${timeText(Date.now()).replace(/[-:]/g, '')}`;
    const { node, file = `${stem}.cpuprofile` } = args;
    const isPiped = file === '-' || file === '/dev/stdout';
    const refusal = profileRefusal(durationMs);
    if (refusal !== undefined) throw refusal;
    if (file === '' || (isPiped && this.wantsJson))
      throw badUsage('name a file, or redirect the profile without --json');
    const fill = async (write: (chunk: Uint8Array) => Promise<void>): Promise<number> => {
      const profile = await this.withClient(flags, (client) =>
        this.#take(client, node, durationMs),
      );
      await write(profile);
      return profile.length;
    };
    const bytes = await (isPiped
      ? fill((chunk) => this.output.data(chunk))
      : writeAtomically(file, fill));
    const summary = `Wrote ${file}: ${formatDuration(durationMs)} of ${node}, ${formatSize(bytes)}.\n`;
    await this.print({
      result: { node, file, durationMs, bytes },
      text: () => (isPiped ? '' : cleanText(summary)),
    });
    if (!this.wantsJson && !isPiped)
      await this.note("Open it in the Performance panel of Chrome's developer tools.");
  }

  /** V8 walks the whole heap to list its functions when a profile starts, and nothing avoids that. */
  async #announce(name: string, durationMs: number): Promise<void> {
    this.warnOnce({
      code: 'KV_PROFILE_STALL',
      message: `${name} will stand still for up to half a second when the profile starts, and longer on a busy machine; requests to it wait meanwhile`,
    });
    if (!this.mayPrompt({})) return;
    await this.note(`Starting in ${formatDuration(NOTICE_MS)}. Press Ctrl-C to cancel.`);
    await setTimeout(NOTICE_MS);
    await this.note(`Profiling ${name} for ${formatDuration(durationMs)}...`);
  }

  async #take(client: KvClient, node: string, durationMs: number): Promise<Uint8Array> {
    const { responses } = await queryNodes(client, node, async ({ name, endpoint }) => {
      await this.#announce(name, durationMs);
      return await client.askNode(
        endpoint,
        async (one, ms) => await one.profile(durationMs, ms + DEADLINE_FACTOR * durationMs),
      );
    });
    assert(responses[0] !== undefined, 'a gRPC connection has every admin method');
    return gunzipSync(responses[0]);
  }
}
