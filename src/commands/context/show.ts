import { Args } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { NO_CONTEXT } from '../../cli/security/config-dir.js';
import { Contexts } from '../../cli/security/contexts.js';
import { contextView, renderContext } from '../../cli/security/render-contexts.js';
import { badUsage } from '../../core/errors.js';
import { readVariable } from '../../stdx/variables.js';

/** Shows one context. */
export default class ContextShow extends BaseCommand {
  static override readonly summary = "show a context's endpoints and files";

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> prod --json',
  ];

  static override readonly args = {
    name: Args.string({
      description: "the context's name [default: the current context]",
      ignoreStdin: true,
    }),
  };

  async run(): Promise<void> {
    const { args } = await this.parse(ContextShow);
    const contexts = new Contexts(process.env);
    contexts.current = readVariable(process.env, 'KV_CONTEXT') ?? contexts.current;
    const name = args.name ?? contexts.current ?? NO_CONTEXT;
    if (name === NO_CONTEXT)
      throw badUsage('no context is selected: name one', {
        hints: ['kv context list'],
      });
    const view = contextView(contexts, name);
    await this.print({ result: view, text: (options) => renderContext(view, options) });
  }
}
