import type { Block } from './pages.js';

/** What differs from run to run. Everything else, including counts, must be as on the page. */
const VARYING: Readonly<Record<string, RegExp>> = {
  AUTHORITY: /\bca-[\da-f-]+/g,
  TIME: /\d{4}-\d\d-\d\d(?:[ T][\d:.]+Z(?: n\d)?)?/g,
  ID: /\b[\da-f]{8,}-[\da-f-]+|\b(?:p-|epoch |running )\d+|\b(?:r-|ring |trace )[\da-f]+/g,
  ADDRESS: /127\.0\.0\.1:\d+/g,
  DURATION: /\b(?:[\d.]+(?:ms|s|m|h))+\b/g,
  SIZE: /[\d.]+ (?:[KMGTP]i)?B\b/g,
  // Tokens are random, so a quarter of three replicas is not always 75.0 %.
  SHARE: /\b(?:33|7[45])\.\d%/g,
  RING: /(?<=^ n\d )[|:#. ]+(?= SHARE)/gm,
  SCRUB: /(?<=SIZE )(?:[\d.]+% |SHARE )?read\b.*/g,
  // Each guide adds namespaces.
  HOMES: /(?<=^dc\d up .* SIZE \d+) .*/gm,
  STATES: /^(?: n\d (?:up|down DURATION)){3}$/gm,
  NODES: /(?<=by|primary|replica|%)(?: n\d)+|^ n\d(?= up)/gm,
};

/** A number, a share that is already replaced, or the dash that stands for a missing figure. */
const FIGURE = /\bSHARE\b|(?<![\w.])\d[\d.]*[x%]?|(?<= )-(?=\s)/g;

/** One command of a `console` block. */
export interface Step {
  readonly command: string;
  readonly shown: string;
}

export function stepsOf({ code }: Block): readonly Step[] {
  return code
    .split(/^\$ /m)
    .slice(1)
    .map((step) => {
      const end = step.indexOf('\n');
      return { command: step.slice(0, end), shown: step.slice(end + 1) };
    });
}

/** Returns the exit code that a command's comment announces. */
export function exitCodeOf(command: string): number {
  return Number(/# .*exits with (\d+)/.exec(command)?.[1] ?? 0);
}

/** Whether a command printed what the page shows. There, a line `...` stands for any lines. */
export function isShown(output: string, shown: string, { figuresVary = false } = {}): boolean {
  const normalise = (text: string): string =>
    Object.entries(figuresVary ? { ...VARYING, FIGURE } : VARYING).reduce(
      (rest, [name, pattern]) => rest.replace(pattern, name),
      `${text.trimEnd()}\n`.replace(/ +/g, ' '),
    );
  const parts = normalise(shown)
    .split(/^\.\.\.\n/m)
    .map((part) => part.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
  return new RegExp(`^${parts.join('(?:.*\n)*')}$`).test(normalise(output));
}
