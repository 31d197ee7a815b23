/** Structured fields of a log message. */
export type LogFields = Readonly<Record<string, unknown>>;

/** A structured logger for one component. */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  child(component: string): Logger;
}
