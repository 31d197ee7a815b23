import { join } from 'node:path';
import { isatty } from 'node:tty';
import { Args, Flags, run } from '@oclif/core';
import { normalizeArgv } from '@oclif/core/help';
import { userNamespaces } from '../core/metadata/restart-lease.js';
import { stateDir } from '../host/dev-state.js';
import { ClientCommand, untilInterrupted } from '../cli/client-command.js';
import { Input } from '../cli/data/input.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { LEVEL_FLAGS, OUTPUT_FLAGS } from '../cli/flags.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { cleanText } from '../cli/output/show-key.js';
import type { CommandClass } from '../cli/run-alone.js';
import { CommandEditor } from '../cli/shell/command-editor.js';
import { completions } from '../cli/shell/completions.js';
import { expandPaths } from '../cli/shell/expand-paths.js';
import { History } from '../cli/shell/history.js';
import { lineWords } from '../cli/shell/line-words.js';
import { scriptCommands } from '../cli/shell/script-commands.js';
import type { SharedConnection } from '../cli/shell/shared-connection.js';
import { requireInput, reserveInput } from '../cli/shell/standard-input.js';
import { knownLevel } from '../core/consistency-level.js';
import { badUsage, KvError } from '../core/errors.js';
import { asError } from '../stdx/as-error.js';
import { quoted } from '../stdx/nearest.js';
import { shellQuote, type ShellWord } from '../stdx/shell-words.js';
import { readVariable } from '../stdx/variables.js';
import { countOf } from '../stdx/wording.js';

const OWN_HELP = `IN THE SHELL
  use NAMESPACE      select the namespace of later commands
  consistency LEVEL  select their level; "default" is the namespace's own
  exit               leave, as Ctrl-D does; Ctrl-C stops only the command
`;

/** These take over their process, or would only seem to change the shell's cluster. */
const OUTSIDE = ['shell', 'bench', 'router', 'node:start', 'dev', 'dev:supervise', 'context:use'];

/** Runs commands from a terminal or a script in one process. */
export default class Shell extends ClientCommand {
  static override readonly summary =
    'run commands over one connection, with history and completion';

  static override readonly description = `Type commands with or without "kv". Quotes, backslashes and # work as in sh, so a quoted value can span lines. In the name of a file, ~, *, ? and [...] expand as in sh; keys and values never expand. There are no variables or pipes, so put $ and \` in single quotes. \`use NAMESPACE\` and \`consistency LEVEL\` apply to later commands, as do the shell's flags. Tab completes, Ctrl-C stops a command, and \`exit\` or Ctrl-D leaves. If the node fails, the shell moves to another in its data centre.

Pasted text is taken as it is, including its tabs. A command whose exit code is not 0 ends the paste: the lines after it are dropped.

The history is in ~/.local/state/kv/history, and includes keys and values. It omits answers to prompts, mistyped commands, commands of several lines, and lines that start with a space or mention a password or secret.

A script, from FILE or a pipe, stops at the first command whose exit code is not 0, and exits with that code. With --keep-going, commands that depend on a failed \`use\` or \`consistency\` fail too.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -n shop -c local-quorum',
    '<%= config.bin %> <%= command.id %> setup.kv -o ndjson',
  ];

  static override readonly args = {
    file: Args.string({ description: 'script with one command a line', ignoreStdin: true }),
  };

  static override readonly flags = {
    ...NAMESPACE_FLAG,
    consistency: LEVEL_FLAGS.consistency,
    rack: LEVEL_FLAGS.rack,
    'keep-going': Flags.boolean({ summary: 'run the rest of a script after a command fails' }),
  };

  #connection!: SharedConnection;
  /** The default level of each namespace. */
  #levels: ReadonlyMap<string, string> = new Map();
  #hasPrompt = false;
  #outputFlags: readonly { readonly flag: string; readonly input: string }[] = [];

  async run(): Promise<void> {
    const { flags, args, raw } = await this.parse(Shell);
    this.#outputFlags = raw
      .filter((one) => one.type === 'flag')
      .filter(({ flag }) => flag in OUTPUT_FLAGS);
    // Every command already takes its defaults from these variables.
    Object.assign(process.env, {
      KV_CONSISTENCY: flags.consistency ?? '',
      KV_RACK: flags.rack ?? '',
      KV_TIMEOUT: flags.timeout === undefined ? '' : `${flags.timeout}ms`,
      KV_DIAL_TIMEOUT: flags['dial-timeout'] === undefined ? '' : `${flags['dial-timeout']}ms`,
    });
    const { SharedConnection } = await import('../cli/shell/shared-connection.js');
    this.#connection = new SharedConnection(await this.connectionStart(flags));
    this.#hasPrompt = args.file === undefined && isatty(0);
    const script = this.#hasPrompt ? undefined : await Input.open(args.file ?? '-');
    reserveInput();
    try {
      await this.#use(flags.namespace);
      if (script === undefined) await this.#converse();
      process.exitCode = script ? await this.#runScript(script, flags['keep-going']) : EXIT.done;
    } finally {
      script?.close();
      this.#connection.close();
      for (const warning of script?.warnings ?? [])
        await this.note(cleanText(`warning: ${warning}`));
    }
  }

  async #runScript(script: Input, keepsGoing: boolean): Promise<number> {
    let failure = 0;
    // The launcher would exit with 0, although the rest of the script has not run.
    process.stdout.once('error', () => process.exit(EXIT.unread));
    for await (const { text, line } of scriptCommands(script)) {
      const exit = await this.#execute(text);
      if (exit === 'leave') break;
      if (exit === EXIT.done) continue;
      failure ||= exit;
      const stops = !keepsGoing || exit === EXIT.interrupted;
      const where = `line ${line} of ${cleanText(script.name)}`;
      await this.note(`${stops ? 'stopped: ' : ''}${where} exited with ${exit}`);
      if (stops) return exit;
    }
    return failure;
  }

  async #converse(): Promise<void> {
    const history = new History(
      () => join(stateDir(process.env), 'history'),
      (message) => this.note(`warning: ${message}`),
    );
    await history.load();
    const node = cleanText(this.#connection.described?.name ?? '');
    await this.note(`Connected to ${node}. Type help for the commands, and exit to leave.`);
    const completer = (line: string): [string[], string] =>
      completions(line, {
        commands: this.config.commands.filter(({ id, hidden }) => !hidden && !OUTSIDE.includes(id)),
        namespaces: [...this.#levels.keys()],
        nodes: this.#connection.described?.nodes.map(({ name }) => name) ?? [],
      });
    let interrupts = 0;
    process.on('SIGINT', () => {
      const isHandled = process.listenerCount('SIGINT') > 1;
      if (!isHandled && ++interrupts > 1) process.exit(EXIT.interrupted);
      process.stderr.write(isHandled ? '\n' : '\npress Ctrl-C again to end the shell too\n');
    });
    const output = process.stderr.isTTY ? process.stderr : process.stdout;
    const input = process.stdin;
    const editor = new CommandEditor({ input, output, history: history.lines, completer });
    for (;;) {
      const line = await editor.read(`${this.#place()}> `);
      interrupts = 0;
      if (line === undefined) return;
      const exit = await this.#execute(line);
      if (exit === 'leave') return;
      // The dashboard leaves the input unreferenced.
      input.ref();
      await history.add(line, exit);
      const dropped = exit === EXIT.done ? 0 : await editor.discardInput();
      if (dropped > 0)
        await this.note(`stopped: exit code ${exit}; dropped the next ${countOf(dropped, 'line')}`);
    }
  }

  /** `prod/shop quorum` */
  #place(): string {
    const namespace = readVariable(process.env, 'KV_NAMESPACE') ?? 'default';
    const level = readVariable(process.env, 'KV_CONSISTENCY') ?? this.#levels.get(namespace);
    const cluster = this.contextName ?? this.#connection.described?.cluster;
    return cleanText(`${cluster}/${namespace} ${level ?? '(dropped)'}`);
  }

  /** Runs one line, prints its errors, and returns its exit code. */
  async #execute(line: string): Promise<number | 'leave'> {
    process.exitCode = EXIT.done;
    try {
      const words = lineWords(line);
      const [first, ...others] = words.map(({ text }) => text);
      const name = first?.toLowerCase();
      if (name === 'exit' || name === 'quit') return 'leave';
      if (name === 'use' || name === 'consistency') await this.#select(name, others);
      else if (name !== undefined) await this.#runCommand(words);
    } catch (error) {
      await this.catch(asError(error));
    }
    return process.exitCode;
  }

  async #select(what: 'use' | 'consistency', names: readonly string[]): Promise<void> {
    const [name, extra] = names;
    // A script that keeps going must not go on in the earlier namespace, or at the earlier level.
    if (!this.#hasPrompt && name !== undefined)
      process.env[what === 'use' ? 'KV_NAMESPACE' : 'KV_CONSISTENCY'] = shellQuote(names.join(' '));
    if (extra !== undefined) throw badUsage(`${what} takes one name`);
    if (name === undefined) await this.output.data(`${this.#place()}\n`);
    else if (what === 'use') await this.#use(name);
    else process.env['KV_CONSISTENCY'] = /^default$/i.test(name) ? '' : knownLevel(name);
  }

  /** Reads the namespaces again, and selects one if it is named. */
  async #use(name: string | undefined): Promise<void> {
    await this.checkShared(this.#connection);
    const client = this.#connection.client(this.clusterOptions());
    const view = await untilInterrupted(() => client.askAny((node, ms) => node.namespaces(ms)));
    this.#levels = new Map(
      userNamespaces(view.namespaces).map((one) => [one.name, one.defaultLevel]),
    );
    if (name === undefined) return;
    if (!this.#levels.has(name))
      throw new KvError('KV_NAMESPACE_UNKNOWN', `namespace ${quoted(name)} does not exist`, {
        hints: ['kv namespace list'],
      });
    process.env['KV_NAMESPACE'] = name;
  }

  async #runCommand(typed: readonly ShellWord[]): Promise<void> {
    const words = typed.map(({ text }) => text);
    const [id = '', ...argv] = normalizeArgv(this.config, [...words]);
    const head = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
    const found = this.config.findCommand(id);
    if (found?.pluginName !== this.config.name || head.includes('--help') || head.includes('-h')) {
      await run([...words], this.config);
      if (words.join() === 'help') await this.output.data(`\n${OWN_HELP}`);
      return;
    }
    if (OUTSIDE.includes(id)) throw badUsage(`run "${id.replace(':', ' ')}" outside the shell`);
    if (head.some((word) => word.endsWith('/dev/stdin'))) requireInput('name a file');
    const inherited = this.#outputFlags.flatMap(({ flag, input }) => {
      const { helpGroup, type, char } = found.flags[flag] ?? {};
      const isOwn = head.some(
        (word) => word.startsWith(`--${flag}`) || word.startsWith(`-${char}`),
      );
      if (helpGroup !== 'OUTPUT' || isOwn) return [];
      return type === 'boolean' ? `--${flag}` : `--${flag}=${input}`;
    });
    const Loaded = (await found.load()) as unknown as CommandClass;
    const expanded = await expandPaths(typed.slice(words.length - argv.length), found);
    await new Loaded([...inherited, ...expanded], this.config).runInShell(this.#connection);
    const altersPrompt = this.#hasPrompt && /^(?:namespace|dc|restore)\b/.test(id);
    if (altersPrompt && process.exitCode === EXIT.done) await this.#use(undefined);
  }
}
