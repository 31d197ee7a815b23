import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { writeAtomically } from '../../cli/data/atomic-file.js';
import { BundleCollector } from '../../cli/debug/bundle-collector.js';
import { redactedJson } from '../../cli/debug/redacted-json.js';
import { TAR_END, tarEntry } from '../../cli/debug/tar-gz.js';
import { durationFlag } from '../../cli/flags.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { timeText } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { badUsage } from '../../core/errors.js';
import { formatSize } from '../../stdx/size.js';

/** Writes an archive for a bug report. */
export default class DebugBundle extends ClientCommand {
  static override readonly summary = 'write an archive of the cluster state for a bug report';

  static override readonly description = `Collects the status, ring, gossip and plans, and the events, jobs, storage figures, settings and metrics of every node that responds. One reachable node is enough. bundle.json in the archive lists what is missing and why.

The archive holds no keys, values, passwords, private keys or audit records, and quoted text is removed from messages. It does hold addresses, paths, and the names of nodes, namespaces and users.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> outage.tar.gz --max-time 30s',
  ];

  static override readonly args = {
    file: Args.string({
      description: 'file to create or replace, or - for stdout [default: kv-debug-TIME.tar.gz]',
      ignoreStdin: true,
    }),
  };

  static override readonly flags = {
    'max-time': durationFlag({ summary: 'ask no more nodes after this time [default: 2m]' }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(DebugBundle);
    const atMs = Date.now();
    const root = `kv-debug-${timeText(atMs).replace(/[-:]/g, '')}`;
    const { file = `${root}.tar.gz` } = args;
    const isPiped = file === '-' || file === '/dev/stdout';
    if (file === '' || (isPiped && (process.stdout.isTTY || this.wantsJson)))
      throw badUsage('name a file, or redirect the archive without --json');
    let bytes = 0;
    const fill = (write: (chunk: Uint8Array) => Promise<void>): Promise<BundleCollector> =>
      this.withClient(flags, async (client, signal) => {
        const endMs = performance.now() + (flags['max-time'] ?? 120_000);
        let written = Promise.resolve();
        const append = (chunk: Uint8Array): Promise<void> => {
          signal.throwIfAborted();
          bytes += chunk.length;
          return (written = written.then(() => write(chunk)));
        };
        const add = (path: string, text: string): Promise<void> =>
          append(tarEntry(`${root}/${path}`, text, atMs));
        const isLate = (): boolean => performance.now() > endMs;
        const collector = new BundleCollector({ client, add, isLate });
        if (process.stderr.isTTY) await this.note('Collecting from all nodes...');
        await collector.collect();
        const about = { at: timeText(atMs), cli: this.config.userAgent, ...collector.counts };
        await add('bundle.json', redactedJson({ ...about, missing: collector.missing }));
        await append(TAR_END);
        return collector;
      });
    const { counts, missing } = await (isPiped
      ? fill((chunk) => this.output.data(chunk))
      : writeAtomically(file, fill));
    const summary = `${formatSize(bytes)} from ${counts.responded} of ${counts.nodes} nodes`;
    await this.print({
      result: { file, bytes, ...counts },
      partial: missing,
      warnings: missingWarnings([...new Map(missing.map((one) => [one.node, one])).values()]),
      text: () => (isPiped ? '' : `Wrote ${cleanText(file)}: ${summary}.\n`),
    });
    if (!this.wantsJson)
      await this.note('It holds names, addresses and paths, but no keys, values or secrets.');
  }
}
