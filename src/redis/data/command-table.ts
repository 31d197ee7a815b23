import type { CommandSpec } from './command.js';

/** The commands that touch keys, by their names in lower case. */
export const DATA_COMMANDS: ReadonlyMap<string, CommandSpec> = new Map();
