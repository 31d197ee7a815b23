import { textWidth, wrapText } from '../../host/text-width.js';
import { inertLines } from '../../stdx/inert-text.js';

interface Screen {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
}

const INDENT = 2;
/** Matches a suggested command after its label. The terminal wraps it, so it copies as one line. */
const COMMAND = /^(?:\s+(?:\S+\s+)?|\w+: )(?:npx )?kv /;

/** The sequences by which kv itself colours and redraws its output. */
const OWN_SEQUENCE = /(\r?\x1b\[[\d;]*[mFHJK])/;

/** Escapes any character that would act on a terminal, in case a command has let one through. */
export function inertOutput(text: string): string {
  return text
    .split(OWN_SEQUENCE)
    .map((part, i) => (i % 2 === 0 ? inertLines(part) : part))
    .join('');
}

/**
 * Makes text inert for a terminal, and word-wraps its long lines, except commands. Text for other
 * streams is unchanged.
 */
export function terminalText(text: string, { isTTY, columns = 0 }: Screen): string {
  if (isTTY !== true) return text;
  // A terminal of unknown size reports 0.
  const width = columns > 0 ? columns : 80;
  const lines = inertOutput(text).split('\n');
  const fits = (line: string): boolean => textWidth(line) <= width || COMMAND.test(line);
  return lines.flatMap((line) => (fits(line) ? line : broken(line, width))).join('\n');
}

/** Wraps a line with a hanging indent, aligned after its label if it has one. */
function broken(line: string, width: number): readonly string[] {
  const [head = ''] = /^ *(?:\S+ {2,})?/.exec(line) ?? [];
  const indent = Math.max(INDENT, textWidth(head));
  return wrapText(line.slice(head.length), width - indent).map(
    (part, i) => `${i === 0 ? head : ' '.repeat(indent)}${part}`,
  );
}
