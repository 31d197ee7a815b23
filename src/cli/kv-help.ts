import { Errors, Help, type Interfaces } from '@oclif/core';
import { reportUnknown } from './errors/unknown-command.js';

/**
 * oclif's help with two changes: usage lines list only arguments, and an unknown command gives the
 * same error as running it.
 */
export class KvHelp extends Help {
  constructor(config: Interfaces.Config, options: Partial<Interfaces.HelpOptions> = {}) {
    super(config, { ...options, docopts: false });
  }

  override async showHelp(argv: string[]): Promise<void> {
    try {
      await super.showHelp(argv);
    } catch (error) {
      const id = unknownId(error);
      if (id === undefined) throw error;
      const rest = argv.filter((word) => word.startsWith('-'));
      reportUnknown({ words: id.split(':'), rest, wantsHelp: true }, this.config.commands);
    }
  }
}

function unknownId(error: unknown): string | undefined {
  if (!(error instanceof Errors.CLIError)) return undefined;
  return /^Command (\S+) not found\.$/.exec(error.message)?.[1];
}
