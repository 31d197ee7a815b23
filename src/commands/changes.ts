import { fstatSync, fsyncSync } from 'node:fs';
import { Flags } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { fileError } from '../cli/data/file-errors.js';
import { CursorFile } from '../cli/feed/cursor-file.js';
import { FEED_FLAGS, feedOptions } from '../cli/feed/feed-flags.js';
import { changeLine, renderChange } from '../cli/feed/render-changes.js';
import { pathFlag } from '../cli/flags.js';
import { cleanText } from '../cli/output/show-key.js';
import type { Change } from '../client/feed.js';
import { badUsage } from '../core/errors.js';

/** Prints the change feed of a namespace. */
export default class Changes extends ClientCommand {
  static override readonly summary = 'print the changes of a namespace, or follow them';
  static override readonly description = `Prints the state of each key that was written, deleted or has expired. Quick changes of one key may merge into the last, keys come in no order, and a resumed feed may repeat changes. It misses none: if the nodes no longer have them, it fails with KV_CHANGES_GAP. Turn the feed on with \`kv namespace alter NAME --changes 24h\`.

The feed starts now, unless --snapshot, --history or a cursor file says otherwise. Without --follow, it ends once it has caught up.

A terminal gets one line per change. A pipe gets JSON Lines, which \`kv import\` reads; --json and -o table choose either.

A cursor file says what was printed. If the reader of a pipe fails, those changes are lost, so the command refuses to combine the two. Append the output to a file, or copy with \`kv mirror\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> -n shop --prefix order: --follow',
    '<%= config.bin %> <%= command.id %> -n shop --history',
    '<%= config.bin %> <%= command.id %> -n shop --snapshot --follow --cursor-file shop.cursor',
    '<%= config.bin %> <%= command.id %> -n shop --follow --worker 3/16 --cursor-file shop.3.cursor',
  ];

  static override readonly flags = {
    ...FEED_FLAGS,
    snapshot: Flags.boolean({
      summary: 'without a cursor: print every key first, then what changed since that began',
      exclusive: ['history'],
    }),
    history: Flags.boolean({
      summary: 'without a cursor: start at the oldest change that is kept',
    }),
    'cursor-file': pathFlag({
      summary: 'continue from this file if it exists, and keep it up to date',
    }),
    'accept-pipe-loss': Flags.boolean({
      summary: 'save the cursor although the reader of the pipe may fail and lose changes',
      dependsOn: ['cursor-file'],
    }),
  };

  protected override readonly follows = true;

  protected override readonly describesFirst = true;

  async run(): Promise<void> {
    const { flags, metadata } = await this.parse(Changes);
    const { snapshot, history, follow } = flags;
    const isChosen = metadata.flags['output']?.setFromDefault !== true;
    const { renderOptions } = this;
    const isText = !this.wantsJson && (isChosen || renderOptions.bounded);
    const sink = fstatSync(process.stdout.fd);
    const isPiped = !isText && (sink.isFIFO() || sink.isSocket());
    if (isPiped && flags['cursor-file'] !== undefined && !flags['accept-pipe-loss'])
      throw badUsage(
        'with --cursor-file, changes are lost if the reader of the pipe fails: append the output to a file with >>, copy with a mirror, or pass --accept-pipe-loss',
        { hints: ['kv help mirror'] },
      );
    const file = new CursorFile(flags['cursor-file'], '', sink.isFile() ? syncOutput : undefined);
    const options = { cursor: await file.load(), snapshot, history, ...feedOptions(flags, this) };
    const namespace = cleanText(flags.namespace ?? 'default');
    const render = (one: Change): string =>
      isText ? renderChange(one, renderOptions) : changeLine(one, namespace);
    let pages = 0;
    let count = 0;
    if (options.cursor !== undefined && (snapshot || history))
      await this.note('continuing from the cursor file');
    try {
      await this.withClient(flags, async (client, signal) => {
        for await (const { changes, cursor } of client.changes({ signal, ...options }).pages()) {
          if (pages++ === 0 && follow && renderOptions.bounded)
            await this.note(`following the changes of namespace ${namespace}; Ctrl-C ends it`);
          await this.output.data(changes.map(render).join(''));
          await file.advance(cursor);
          count += changes.length;
        }
      });
    } catch (error) {
      throw file.explain(error);
    } finally {
      await file.save();
    }
    const isFromNow = options.cursor === undefined && !snapshot && !history;
    if (isFromNow && flags['cursor-file'] === undefined)
      await this.note(
        'the feed starts now, so it has no changes yet: add --follow, --history or --snapshot',
      );
    else if (count === 0) await this.note(`no changes in namespace ${namespace}`);
  }
}

/** A power cut must not keep a cursor and lose the lines before it. @throws KvError */
function syncOutput(): void {
  try {
    fsyncSync(process.stdout.fd);
  } catch (cause) {
    throw fileError('write standard output', cause);
  }
}
