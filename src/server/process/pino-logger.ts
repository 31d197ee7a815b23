import { pino, type DestinationStream, type Logger as Pino } from 'pino';
import { KvError } from '../../core/errors.js';
import type { LogFields, Logger } from '../../env/log.js';
import { inertJson } from '../../stdx/inert-text.js';
import type { LogLevel } from '../settings/setting-values.js';

/** Logs JSON lines to a stream. The level can change at run time (SIGHUP). */
export class PinoLogger implements Logger {
  readonly #root: Pino;
  readonly #pino: Pino;
  readonly #children: Pino[];

  private constructor(root: Pino, own: Pino, children: Pino[]) {
    this.#root = root;
    this.#pino = own;
    this.#children = children;
  }

  /** Creates a root logger that adds the node name to every line. */
  static create(stream: DestinationStream, level: LogLevel, node: string): PinoLogger {
    const root = pino(
      {
        level,
        base: { node },
        timestamp: pino.stdTimeFunctions.isoTime,
        messageKey: 'msg',
        hooks: { streamWrite: inertJson },
        serializers: { error: logError },
      },
      stream,
    );
    return new PinoLogger(root, root, []);
  }

  debug(message: string, fields: LogFields = {}): void {
    this.#pino.debug(fields, message);
  }

  info(message: string, fields: LogFields = {}): void {
    this.#pino.info(fields, message);
  }

  warn(message: string, fields: LogFields = {}): void {
    this.#pino.warn(fields, message);
  }

  error(message: string, fields: LogFields = {}): void {
    this.#pino.error(fields, message);
  }

  child(component: string): Logger {
    const child = this.#root.child({ component });
    this.#children.push(child);
    return new PinoLogger(this.#root, child, this.#children);
  }

  level(): string {
    return this.#root.level;
  }

  /** Sets the level of the root logger and all its children. */
  setLevel(level: LogLevel): void {
    this.#root.level = level;
    for (const child of this.#children) child.level = level;
  }
}

/**
 * Serialises an error and its causes for the log. Includes the stack only for unexpected errors.
 */
function logError(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const { message, cause } = error;
  return {
    code: 'code' in error ? error.code : undefined,
    message,
    stack: error instanceof KvError || 'code' in error ? undefined : error.stack,
    cause: cause === undefined ? undefined : logError(cause),
  };
}
