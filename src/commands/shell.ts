import { join } from 'node:path';
import { isatty } from 'node:tty';
import { Args, Flags, run } from '@oclif/core';
import { normalizeArgv } from '@oclif/core/help';
import { stateDir } from '../host/dev-state.js';
import { ClientCommand, untilInterrupted } from '../cli/client-command.js';
import { Input } from '../cli/data/input.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { LEVEL_FLAGS, OUTPUT_FLAGS } from '../cli/flags.js';
import { NAMESPACE_FLAG } from '../cli/namespace/namespace-flags.js';
import { cleanText } from '../cli/output/show-key.js';
import type { CommandClass } from '../cli/run-alone.js';
import { completions } from '../cli/shell/completions.js';
import { History } from '../cli/shell/history.js';
import { scriptLines, typedLines } from '../cli/shell/line-sources.js';
import { lineWords } from '../cli/shell/line-words.js';
import type { SharedConnection } from '../cli/shell/shared-connection.js';
import { requireInput, reserveInput } from '../cli/shell/standard-input.js';
import { knownLevel } from '../core/consistency-level.js';
import { KvError } from '../core/errors.js';
import { asError } from '../stdx/as-error.js';
import { quoted } from '../stdx/nearest.js';
import { readVariable } from '../stdx/variables.js';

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

  static override readonly description = `Type commands with or without "kv". Quotes and # work as in sh; there are no variables or pipes. \`use NAMESPACE\` and \`consistency LEVEL\` apply to later commands, as do the shell's flags. Tab completes, Ctrl-C stops a command, and \`exit\` or Ctrl-D leaves. If the node fails, the shell moves to another in its data centre.

The history is in ~/.local/state/kv/history, and includes keys and values. It omits answers to prompts, mistyped commands, and lines that start with a space or mention a password or secret.

A script, from FILE or a pipe, stops at the first command whose exit code is not 0, and exits with that code.`;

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
    let [number, failure] = [0, 0];
    // The launcher would exit with 0, although the rest of the script has not run.
    process.stdout.once('error', () => process.exit(EXIT.unread));
    for await (const line of scriptLines(script)) {
      number += 1;
      const exit = await this.#execute(line);
      if (exit === 'leave') break;
      if (exit === EXIT.done) continue;
      failure ||= exit;
      const stops = !keepsGoing || exit === EXIT.interrupted;
      const where = `line ${number} of ${cleanText(script.name)}`;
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
    const prompt = (): string => `${this.#place()}> `;
    for await (const lines of typedLines({ prompt, history: history.lines, completer }))
      for (const line of lines) {
        interrupts = 0;
        const exit = await this.#execute(line);
        if (exit === 'leave') return;
        await history.add(line, exit);
        if (exit === EXIT.interrupted) break;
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
      const name = words[0]?.toLowerCase();
      if (name === 'exit' || name === 'quit') return 'leave';
      if (name === 'use' || name === 'consistency') await this.#select(name, words.slice(1));
      else if (name !== undefined) await this.#runCommand(words);
    } catch (error) {
      await this.catch(asError(error));
    }
    return process.exitCode;
  }

  async #select(what: 'use' | 'consistency', [name, extra]: readonly string[]): Promise<void> {
    if (extra !== undefined) throw new KvError('KV_USAGE', `${what} takes one name`);
    if (name === undefined) await this.output.data(`${this.#place()}\n`);
    else if (what === 'use') await this.#use(name);
    else process.env['KV_CONSISTENCY'] = /^default$/i.test(name) ? '' : knownLevel(name);
  }

  /** Reads the namespaces again, and selects one if it is named. */
  async #use(name: string | undefined): Promise<void> {
    await this.checkShared(this.#connection);
    const client = this.#connection.client(this.clusterOptions());
    const view = await untilInterrupted(() => client.askAny((node, ms) => node.namespaces(ms)));
    this.#levels = new Map(view.namespaces.map((one) => [one.name, one.defaultLevel]));
    if (name === undefined) return;
    if (!this.#levels.has(name))
      throw new KvError('KV_NAMESPACE_UNKNOWN', `namespace ${quoted(name)} does not exist`, {
        hints: ['kv namespace list'],
      });
    process.env['KV_NAMESPACE'] = name;
  }

  async #runCommand(words: readonly string[]): Promise<void> {
    const [id = '', ...argv] = normalizeArgv(this.config, [...words]);
    const head = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
    const found = this.config.findCommand(id);
    if (found?.pluginName !== this.config.name || head.includes('--help') || head.includes('-h')) {
      await run([...words], this.config);
      if (words.join() === 'help') await this.output.data(`\n${OWN_HELP}`);
      return;
    }
    if (OUTSIDE.includes(id))
      throw new KvError('KV_USAGE', `run "${id.replace(':', ' ')}" outside the shell`);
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
    await new Loaded([...inherited, ...argv], this.config).runInShell(this.#connection);
    const altersPrompt = this.#hasPrompt && /^(?:namespace|dc|restore)\b/.test(id);
    if (altersPrompt && process.exitCode === EXIT.done) await this.#use(undefined);
  }
}
