import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { MirrorSide } from '../../cli/feed/mirror-side.js';
import { partialMarks } from '../../cli/feed/partial-mark.js';
import { cleanText } from '../../cli/output/show-key.js';
import { SystemClock } from '../../host/system-clock.js';

/** Removes the marks that mirrors have left on a partial copy. */
export default class NamespaceAcceptCopy extends ClientCommand {
  static override readonly summary = "accept a mirror's partial copy as it is";

  static override readonly description = `A mirror marks its target while that is between two moments of a serial source. If the mirror cannot finish, the copy may hold part of a transaction, such as a debit without its credit. Check and correct it first.

This command only removes the mark. The alert ends, and the namespace can be the source of a mend. It needs the writer role.`;

  static override readonly examples = ['<%= config.bin %> <%= command.id %> bank'];

  static override readonly args = {
    name: Args.string({ description: 'namespace name', ignoreStdin: true, required: true }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceAcceptCopy);
    const namespace = args.name;
    const changed = await this.withClient(flags, async (client, signal) => {
      const side = await MirrorSide.open({ client, namespace, signal, clock: new SystemClock() });
      const marks = await partialMarks(side);
      for (const { key } of marks) await side.store({ key, values: [] });
      return marks.length > 0;
    });
    const text = `${namespace} is ${changed ? 'no longer' : 'not'} marked as a partial copy\n`;
    await this.print({
      result: { namespace, changed },
      text: () => (this.quiet ? '' : cleanText(text)),
    });
  }
}
