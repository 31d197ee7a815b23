import { limitReply, type ErrorReply } from './reply.js';

/** A compiled pattern of `KEYS`, `SCAN` or `HSCAN`. */
export interface Glob {
  /** The bytes that every match starts with. */
  readonly prefix: Uint8Array;
  matches(text: Uint8Array): boolean;
}

/** Enough for the longest key with every byte escaped. */
const PATTERN_BYTES_MAX = 4_096 + 16;

const STAR = 0x2a;
const DASH = 0x2d;
const ANY = 0x3f;
const OPEN = 0x5b;
const ESCAPE = 0x5c;
const CLOSE = 0x5d;
const NOT = 0x5e;

/** A part of a pattern that matches one byte: a literal, or a flag for each byte value. */
type Step = number | Uint8Array;

const ANY_BYTE = new Uint8Array(256).fill(1);

/**
 * Compiles a Redis pattern: `*`, `?`, `[a-c]`, `[^a]` and `\` for escapes. Matching never
 * backtracks: bit N of its state is set while the text so far can match the first N steps.
 */
export function compileGlob(pattern: Uint8Array): Glob | ErrorReply {
  if (pattern.length > PATTERN_BYTES_MAX)
    return limitReply(`ERR the pattern is longer than ${PATTERN_BYTES_MAX} bytes`);
  const { steps, stars } = parse(pattern);
  if (pattern.length === 1 && pattern[0] === STAR)
    return { prefix: new Uint8Array(0), matches: () => true };
  const words = (steps.length >>> 5) + 1;
  const loops = new Int32Array(words);
  for (const at of stars) loops[at >>> 5]! |= 1 << at;
  const entries = new Int32Array(256 * words);
  for (const [i, step] of steps.entries()) {
    const allow = (byte: number): void => {
      entries[byte * words + ((i + 1) >>> 5)]! |= 1 << (i + 1);
    };
    if (typeof step === 'number') allow(step);
    else for (let byte = 0; byte < 256; byte++) if (step[byte] === 1) allow(byte);
  }
  const matches = (text: Uint8Array): boolean => {
    if (text.length === 0 || text.length < steps.length) return pattern.length === 0;
    const state = new Int32Array(words);
    state[0] = 1;
    for (const byte of text) {
      let carry = 0;
      let live = 0;
      for (let word = 0; word < words; word++) {
        const before = state[word]!;
        const advanced = ((before << 1) | carry) & entries[byte * words + word]!;
        live |= state[word] = advanced | (before & loops[word]!);
        carry = before >>> 31;
      }
      if (live === 0) return false;
    }
    return (state[words - 1]! & (1 << steps.length)) !== 0;
  };
  return { prefix: literalsOf(steps.slice(0, stars[0])), matches };
}

/** `stars` holds the number of steps before each star. */
function parse(pattern: Uint8Array): { readonly steps: Step[]; readonly stars: number[] } {
  const steps: Step[] = [];
  const stars: number[] = [];
  for (let at = 0; at < pattern.length; at++) {
    const byte = pattern[at]!;
    if (byte === STAR) stars.push(steps.length);
    else if (byte === ANY) steps.push(ANY_BYTE);
    else if (byte === ESCAPE && at + 1 < pattern.length) steps.push(pattern[++at]!);
    else if (byte !== OPEN) steps.push(byte);
    else {
      const { flags, end } = parseClass(pattern, at + 1);
      steps.push(flags);
      at = end;
    }
  }
  return { steps, stars };
}

/** As in Redis, a class without a closing bracket ends with the pattern. */
function parseClass(pattern: Uint8Array, start: number): { flags: Uint8Array; end: number } {
  const isNegated = pattern[start] === NOT;
  const flags = new Uint8Array(256);
  let at = isNegated ? start + 1 : start;
  for (; at < pattern.length && pattern[at] !== CLOSE; at++) {
    const byte = pattern[at]!;
    if (byte === ESCAPE && at + 1 < pattern.length) flags[pattern[++at]!] = 1;
    else if (pattern[at + 1] !== DASH || at + 2 >= pattern.length) flags[byte] = 1;
    else {
      at += 2;
      flags.fill(1, Math.min(byte, pattern[at]!), Math.max(byte, pattern[at]!) + 1);
    }
  }
  return { flags: isNegated ? flags.map((flag) => 1 - flag) : flags, end: at };
}

function literalsOf(steps: readonly Step[]): Uint8Array {
  const literals: number[] = [];
  for (const step of steps) {
    if (typeof step !== 'number') break;
    literals.push(step);
  }
  return Uint8Array.from(literals);
}
