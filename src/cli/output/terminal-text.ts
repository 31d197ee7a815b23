import { textWidth, wrapText } from '../../host/text-width.js';

interface Screen {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
}

const INDENT = 2;
/** Matches a suggested command after its label. The terminal wraps it, so it copies as one line. */
const COMMAND = /^(?:\s+(?:\S+\s+)?|\w+: )(?:npx )?kv /;

/** Word-wraps long lines on a terminal, except commands. Text for other streams is unchanged. */
export function terminalText(text: string, { isTTY, columns = 0 }: Screen): string {
  if (isTTY !== true) return text;
  // A terminal of unknown size reports 0.
  const width = columns > 0 ? columns : 80;
  const lines = text.split('\n');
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
