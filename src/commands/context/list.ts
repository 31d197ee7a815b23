import { BaseCommand } from '../../cli/base-command.js';
import { Contexts } from '../../cli/security/contexts.js';
import { contextView, renderContexts } from '../../cli/security/render-contexts.js';
import { readVariable } from '../../stdx/variables.js';

/** Lists the saved contexts. */
export default class ContextList extends BaseCommand {
  static override readonly summary = 'list the saved contexts';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --json',
  ];

  async run(): Promise<void> {
    await this.parse(ContextList);
    const saved = new Contexts(process.env);
    saved.current = readVariable(process.env, 'KV_CONTEXT') ?? saved.current;
    const contexts = [...saved.all.keys()].sort().map((name) => contextView(saved, name));
    await this.print({
      result: { file: saved.file, contexts },
      text: (options) => renderContexts(contexts, options),
    });
  }
}
