import { CommandHelp, Errors, Help, type Command, type Interfaces } from '@oclif/core';
import { reportUnknown } from './errors/unknown-command.js';

/** The first word of every command: the dozen of daily work, and then the others by task. */
const GROUPS = {
  'DAILY WORK': 'get put delete scan shell status latency dashboard events job node backup',
  'WORK WITH DATA': 'exists add txn siblings import export snapshot changes mirror namespace',
  DIAGNOSE: 'gossip ring hot explain debug',
  'RUN AND RESIZE': 'cluster dc router stream',
  'PROTECT AND MAINTAIN': 'restore repair hints storage compact',
  'CONNECT AND SECURE': 'context whoami user cert security',
  'TRY AND TEST': 'dev bench sim',
  OTHER: 'help autocomplete version',
};

const EXAMPLES = [
  ['kv dev up', 'start a cluster on this machine'],
  ['kv put greeting hello', 'write a key'],
  ['kv get greeting', 'read it'],
  ['kv status -e HOST:7400', 'check another cluster'],
  ['kv help node', 'show the subcommands or flags of any command'],
];

/** The plugins' own summaries are in another style. */
const SUMMARIES: Readonly<Record<string, string>> = {
  help: 'show the help of a command',
  autocomplete: 'set up completion for bash, zsh or PowerShell',
};

/** Most readers want a line to copy, so the examples follow the usage and precede the flags. */
class ExamplesFirst extends CommandHelp {
  protected override sections(): ReturnType<CommandHelp['sections']> {
    const place = ({ header }: { header: string }): number =>
      -['EXAMPLES', 'USAGE'].indexOf(header);
    return super.sections().sort((a, b) => place(a) - place(b));
  }
}

/**
 * oclif's help, but the first page is grouped by task, usage lines list only arguments, and an
 * unknown command gives the same error as running it.
 */
export class KvHelp extends Help {
  protected override CommandHelpClass = ExamplesFirst;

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

  protected override async showRootHelp(): Promise<void> {
    if (this.opts.all === true) {
      await super.showRootHelp();
      return;
    }
    const { pjson } = this.config;
    const list = (title: string, rows: (string | undefined)[][]): string =>
      this.section(title, this.renderList(rows, { indentation: 2 }));
    const row = (name: string): (string | undefined)[] => [
      name.padEnd('autocomplete'.length),
      SUMMARIES[name] ??
        pjson.oclif.topics?.[name]?.description ??
        this.config.findCommand(name)?.summary,
    ];
    const groups = Object.entries(GROUPS).map(([task, all]) => list(task, all.split(' ').map(row)));
    const usage = this.section(
      'USAGE',
      `${this.config.bin} COMMAND [SUBCOMMAND] [ARGUMENTS] [FLAGS]`,
    );
    // The examples come last, where they stay on a small screen.
    this.log([pjson['description'], usage, ...groups, list('START HERE', EXAMPLES)].join('\n\n'));
  }

  // oclif rewrites the ids of the commands that it formats, and the shell still needs them.
  protected override formatCommand(command: Command.Loadable): string {
    return super.formatCommand({ ...command });
  }

  protected override formatCommands(commands: Command.Loadable[]): string {
    return super.formatCommands(commands.map((command) => ({ ...command })));
  }
}

function unknownId(error: unknown): string | undefined {
  if (!(error instanceof Errors.CLIError)) return undefined;
  return /^Command (\S+) not found\.$/.exec(error.message)?.[1];
}
