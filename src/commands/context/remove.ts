import { Args } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { Contexts } from '../../cli/security/contexts.js';
import { contextView } from '../../cli/security/render-contexts.js';

/** Removes a context. */
export default class ContextRemove extends BaseCommand {
  static override readonly summary = 'remove a context, keeping its certificates and keys';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> test'];

  static override readonly args = {
    name: Args.string({ description: "the context's name", required: true, ignoreStdin: true }),
  };

  async run(): Promise<void> {
    const { name } = (await this.parse(ContextRemove)).args;
    const contexts = new Contexts(process.env);
    const removed = contextView(contexts, name);
    contexts.all.delete(name);
    if (removed.current) contexts.current = undefined;
    await contexts.save();
    const now = removed.current ? '; no context is selected now' : '';
    await this.print({ result: { removed }, text: () => `removed the context ${name}${now}\n` });
  }
}
