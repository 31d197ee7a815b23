import { writeSync } from 'node:fs';
import { relative } from 'node:path';
import { parseArgs } from 'node:util';
import { errorCode } from '../../src/stdx/as-error.js';
import { parseSize } from '../../src/stdx/size.js';

/** A mistake in a benchmark's command line. */
export class BadOption extends Error {}

// Every benchmark imports this file, so each reports such a mistake in one line.
process.on('uncaughtExceptionMonitor', (error) => {
  if (!(error instanceof BadOption || errorCode(error).startsWith('ERR_PARSE_ARGS'))) return;
  const message = error.message.replaceAll('\n', ' ').replace(/\.$/, '');
  writeSync(2, `${message}; the top of ${relative('', process.argv[1] ?? '')} lists the options\n`);
  process.exit(2);
});

export function numberOf(name: string, text: string): number {
  const value = Number(text);
  if (text.trim() !== '' && value >= 0 && value < Infinity) return value;
  throw new BadOption(`${name} must be a number, not "${text}"`);
}

export function positiveOf(name: string, text: string): number {
  const value = numberOf(name, text);
  if (value > 0) return value;
  throw new BadOption(`${name} must be above 0`);
}

export function sizeOf(name: string, text: string): number {
  const bytes = parseSize(text);
  if (bytes !== undefined && bytes > 0) return bytes;
  throw new BadOption(`${name} must be a size such as 10KiB, not "${text}"`);
}

/** Parses the command line of a benchmark whose only option is `--json`. */
export function jsonOption(): { readonly json: boolean } {
  return parseArgs({ options: { json: { type: 'boolean', default: false } } }).values;
}

/** Reads the flag `--mode`. */
export function isSerialOf(mode: string): boolean {
  if (mode === 'lww' || mode === 'serial') return mode === 'serial';
  throw new BadOption(`--mode must be lww or serial, not "${mode}"`);
}
