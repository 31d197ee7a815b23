import { parseSize } from '../../src/stdx/size.js';

export function numberOf(name: string, text: string): number {
  const value = Number(text);
  if (text.trim() !== '' && value >= 0 && value < Infinity) return value;
  throw new Error(`${name} must be a number, not "${text}"`);
}

export function positiveOf(name: string, text: string): number {
  const value = numberOf(name, text);
  if (value > 0) return value;
  throw new Error(`${name} must be above 0`);
}

export function sizeOf(name: string, text: string): number {
  const bytes = parseSize(text);
  if (bytes !== undefined && bytes > 0) return bytes;
  throw new Error(`${name} must be a size such as 10KiB, not "${text}"`);
}

/** Reads a flag's number from the command line. */
export function numberFlag(name: string, fallback: number): number {
  const at = process.argv.indexOf(name);
  return at < 0 ? fallback : numberOf(name, process.argv[at + 1] ?? '');
}
