import { Command, Errors, type Interfaces } from '@oclif/core';
import { badUsage, KvError } from '../core/errors.js';
import { inertJson } from '../stdx/inert-text.js';
import { readVariable, isSwitchedOn } from '../stdx/variables.js';
import { hasUser } from './confirm.js';
import { earlyFlags } from './early-flags.js';
import {
  advised,
  adviseWith,
  type Advise,
  type GivenFlags,
  type KnownCommand,
} from './errors/advice.js';
import { errorText } from './errors/error-text.js';
import { EXIT, failureOf, Interrupted, type Failure } from './errors/exit-codes.js';
import { usageError } from './errors/usage-error.js';
import { OUTPUT_FLAGS, type OutputFormat } from './flags.js';
import { listedKeyWarning } from './keys/listed-key.js';
import {
  colourPaint,
  plainPaint,
  showsUnicode,
  wantsColour,
  type ColourChoice,
  type Paint,
} from './output/colour.js';
import {
  errorEnvelope,
  fewWarnings,
  successEnvelope,
  type Facts,
  type Warning,
} from './output/envelope.js';
import { Output, ReaderGone } from './output/output.js';
import type { RenderOptions } from './output/render-options.js';
import { cleanText } from './output/show-key.js';
import type { SharedConnection } from './shell/shared-connection.js';
import { trimVariables } from './variables.js';

/** A command's result and its text rendering. */
export interface CommandResult extends Facts {
  /** Renders the same facts as `result` for people. Bytes are written unchanged. */
  readonly text: (options: RenderOptions) => string | Uint8Array;
  /** Per-key results of a multi-key command: the lines of `-o ndjson`. */
  readonly each?: readonly Facts[] | undefined;
  /** The exit code, when it is not 0. */
  readonly exit?: number | undefined;
}

interface OutputChoice {
  readonly format: OutputFormat;
  readonly colour: ColourChoice;
  readonly header: boolean;
  readonly quiet: boolean;
  readonly verbose: boolean;
}

/** What a workflow needs of a command to print its progress and its result. */
export type Printer = Pick<
  BaseCommand,
  | 'print'
  | 'note'
  | 'warnOnce'
  | 'mayPrompt'
  | 'confirmPlan'
  | 'output'
  | 'format'
  | 'wantsJson'
  | 'quiet'
  | 'verbose'
  | 'renderOptions'
  | 'noteOptions'
>;

type ParsedOutputFlags = Partial<Interfaces.InferredFlags<typeof OUTPUT_FLAGS>>;

/**
 * Handles output, errors and exit codes for every command.
 *
 * Text or JSON goes to standard output and everything else to standard error. An error prints its
 * code and next steps, and the code determines the exit code. oclif's JSON and error printing are
 * not used.
 */
export abstract class BaseCommand extends Command {
  static override baseFlags = OUTPUT_FLAGS;

  /** True for commands that change data. Their errors report whether the change took effect. */
  protected readonly writes: boolean = false;
  /**
   * Exit code when the reader closes standard output. Use `EXIT.unread` if 0 would imply an
   * outcome.
   */
  protected unreadExit: number = EXIT.done;
  readonly output = new Output(process.stdout, process.stderr);
  #choice: OutputChoice = {
    ...earlyFlags(this.argv),
    header: true,
    quiet: false,
    verbose: false,
  };
  #advise: Advise = adviseWith(() => [], {});
  #commands = (): readonly KnownCommand[] => this.config.commands;
  /** Warnings about the whole command, by code. Every JSON document repeats them. */
  readonly #warnings = new Map<string, Warning>();
  /** The name of the context in use, for JSON output. */
  protected contextName: string | undefined;
  /** Set if the command runs inside `kv shell`. */
  protected shell: SharedConnection | undefined;

  /** True if the output format is JSON or NDJSON. */
  get wantsJson(): boolean {
    return this.#choice.format === 'json' || this.#choice.format === 'ndjson';
  }

  get format(): OutputFormat {
    return this.#choice.format;
  }

  get quiet(): boolean {
    return this.#choice.quiet;
  }

  get verbose(): boolean {
    return this.#choice.verbose;
  }

  /** The command name as typed, such as `ring owners`. */
  protected get commandName(): string {
    return (this.id ?? '').replaceAll(':', ' ');
  }

  /** Rendering options for standard output. */
  get renderOptions(): RenderOptions {
    const { stdout } = process;
    const wide = this.#choice.format === 'wide';
    return {
      width: stdout.isTTY ? Math.max(40, stdout.columns || 80) : 80,
      bounded: stdout.isTTY,
      wide,
      header: this.#choice.header,
      unicode: showsUnicode(stdout, process.env),
      paint: this.#paint(stdout),
      advise: this.#advise,
    };
  }

  /** Rendering options for standard error. */
  get noteOptions(): RenderOptions {
    const { stderr } = process;
    return {
      width: stderr.isTTY ? Math.max(40, stderr.columns || 80) : 80,
      bounded: stderr.isTTY,
      wide: false,
      header: true,
      unicode: showsUnicode(stderr, process.env),
      paint: this.#paint(stderr),
      advise: this.#advise,
    };
  }

  /** Runs the command with a configuration that lists no commands. Advice uses `commands` instead. */
  async runKnowing(commands: () => readonly KnownCommand[]): Promise<void> {
    this.#commands = commands;
    await this._run();
  }

  async runInShell(shell: SharedConnection): Promise<void> {
    this.shell = shell;
    await this._run();
    await this.output.endLine();
  }

  protected override async parse<
    F extends Interfaces.OutputFlags<Interfaces.FlagInput>,
    B extends Interfaces.OutputFlags<Interfaces.FlagInput>,
    A extends Interfaces.OutputArgs<Interfaces.ArgInput>,
  >(
    options?: Interfaces.Input<F, B, A>,
    argv?: string[],
  ): Promise<Interfaces.ParserOutput<F, B, A>> {
    trimVariables(process.env);
    const parsed = await super.parse<F, B, A>(options, argv);
    const given = (name: string): string | undefined =>
      parsed.raw.find((token) => token.type === 'flag' && token.flag === name)?.input;
    const typed = Object.entries<unknown>(parsed.flags).flatMap(([name, value]) =>
      typeof value === 'string' && given(name) !== undefined ? [[name, value] as const] : [],
    );
    // Advice omits `-n default`, which is wrong if KV_NAMESPACE selects another namespace.
    const namespace =
      readVariable(process.env, 'KV_NAMESPACE') === undefined ? undefined : given('namespace');
    // Every command has the base flags, but the type of `options` cannot express that.
    const flags = parsed.flags as ParsedOutputFlags;
    this.#choice = {
      format: flags.json === true ? 'json' : (flags.output ?? 'table'),
      colour: flags['no-color'] === true ? 'never' : (flags.color ?? 'auto'),
      header: flags['no-header'] !== true,
      quiet: flags.quiet === true,
      verbose: flags.verbose === true,
    };
    const listed = listedKeyWarning(parsed.raw, { ...this.ctor.flags });
    if (listed !== undefined) this.warnOnce(listed);
    const connection = await this.prepareConnection(Object.fromEntries(typed));
    // For a node whose join is rejected, --join is the only known address of the cluster.
    const endpoint = given('endpoint') ?? given('join');
    const backups = {
      's3-endpoint': given('s3-endpoint'),
      'backup-key-file': given('backup-key-file'),
    };
    this.#advise = adviseWith(this.#commands, { namespace, endpoint, ...backups, ...connection });
    return parsed;
  }

  /** Receives the text flags on the command line, and returns those that advice must repeat. */
  protected async prepareConnection(_typed: GivenFlags): Promise<GivenFlags> {
    return {};
  }

  /** Prints the result and its warnings in the requested format and sets the exit code. */
  async print(result: CommandResult): Promise<void> {
    if (result.exit !== undefined) process.exitCode = result.exit;
    if (this.wantsJson) {
      const documents = this.#choice.format === 'ndjson' ? (result.each ?? [result]) : [result];
      for (const facts of documents) {
        const warnings = [...(facts.warnings ?? []), ...this.#warnings.values()];
        const whole = { context: this.contextName, ...facts, warnings };
        await this.#printJson(successEnvelope(this.commandName, whole, Date.now()));
      }
      return;
    }
    for (const warning of fewWarnings(result.warnings ?? [])) await this.#noteWarning(warning);
    await this.output.data(result.text(this.renderOptions));
  }

  /** Reports a warning at once, so that it also precedes an error or a stream of results. */
  warnOnce(warning: Warning): void {
    if (this.#warnings.has(warning.code)) return;
    this.#warnings.set(warning.code, warning);
    this.#noteWarning(warning).catch(() => {
      // Standard error is closed, so there is nowhere to report that.
    });
  }

  async #noteWarning({ message }: Warning): Promise<void> {
    await this.note(`${this.#paint(process.stderr)('warn', 'warning:')} ${cleanText(message)}`);
  }

  /** Prints a line to standard error unless -q is set. */
  async note(text: string): Promise<void> {
    if (!this.#choice.quiet) await this.output.note(`${text}\n`);
  }

  /** Whether a person can answer a prompt, and has not asked for none. */
  mayPrompt(flags: { readonly 'no-input'?: boolean }): boolean {
    return hasUser() && flags['no-input'] !== true && !this.wantsJson;
  }

  /** Confirms a plan that has been shown. The dashboard asks in its own way instead. */
  confirmPlan(ask: () => Promise<void>): Promise<void> {
    return ask();
  }

  /** Maps any thrown value to an error and an exit code. */
  protected failureOf(thrown: unknown): Failure {
    const accepts = {
      command: this.commandName,
      argv: this.argv,
      flags: { ...this.ctor.baseFlags, ...this.ctor.flags },
    };
    const failure = failureOf(usageError(thrown, accepts) ?? thrown);
    const { error } = failure;
    if (error.code !== 'KV_USAGE' || error.hints.length > 0) return failure;
    const hints = [`kv help ${this.commandName}`];
    return { ...failure, error: badUsage(error.message, { hints, cause: error }) };
  }

  /** Prints an error to standard error and, in JSON mode, an error document to standard output. */
  protected async printFailure({ error: thrown, exit }: Failure): Promise<void> {
    const failure = { error: this.#withAdvice(thrown), exit };
    if (this.wantsJson) {
      await this.#printJson(errorEnvelope(this.commandName, failure, Date.now()));
      await this.output.note(`Error: ${firstLine(failure.error)}\n`);
      return;
    }
    const debug = isSwitchedOn(process.env, 'KV_DEBUG');
    await this.output.note(
      errorText(failure.error, { ...this.noteOptions, writes: this.writes, debug }),
    );
  }

  #withAdvice(error: KvError): KvError {
    const { code, message, outcome, replicas, condition, trace, unsafeRetry } = error;
    const hints = advised(error.hints, this.#advise);
    if (hints.every((hint, i) => hint === error.hints[i]) && hints.length === error.hints.length)
      return error;
    return new KvError(code, message, {
      outcome,
      replicas,
      hints,
      condition,
      trace,
      unsafeRetry,
      retryAfterMs: error.retryAfterMs,
      cause: error,
    });
  }

  protected override async catch(thrown: Error): Promise<void> {
    // `this.exit(n)` is not an error; oclif sets the exit code.
    if (thrown instanceof Errors.ExitError) throw thrown;
    process.exitCode = await this.#end(thrown);
  }

  async #end(thrown: Error): Promise<number> {
    if (thrown instanceof ReaderGone) return this.unreadExit;
    if (thrown instanceof Interrupted) {
      const outcome = thrown.outcome ?? (this.writes ? 'the write may have taken effect' : '');
      if (outcome !== '') await this.note(`interrupted: ${outcome}`);
      return EXIT.interrupted;
    }
    const failure = this.failureOf(thrown);
    try {
      await this.printFailure(failure);
    } catch (error) {
      if (!(error instanceof ReaderGone)) throw error;
    }
    return failure.exit;
  }

  async #printJson(document: object): Promise<void> {
    const indent = this.#choice.format === 'ndjson' ? 0 : 2;
    await this.output.data(`${inertJson(JSON.stringify(document, shortNumbers, indent))}\n`);
  }

  #paint(stream: NodeJS.WriteStream): Paint {
    return wantsColour(this.#choice.colour, stream, process.env) ? colourPaint : plainPaint;
  }
}

/** Rounds away the floating-point noise left by subtracting two times. */
function shortNumbers(_name: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isInteger(value) ? Number(value.toFixed(6)) : value;
}

function firstLine(error: KvError): string {
  return cleanText(error.message.split('\n')[0] ?? '');
}
