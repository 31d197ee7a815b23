/** A key name such as `space`, `ctrl-d`, `up` or `esc`, or a literal character such as `G`. */
export type Keystroke = string;

/** A terminal's reply, a control sequence, an Alt combination, or one character. */
const TOKEN =
  /\x1b[\]P_][^\0-\x1f]*(?:\x07|\x1b\\)|(?:\x1b\[\[?|\x9b)(?:\d+\$(?!y)|[ -?]*[@-~]?)|\x1b[ON?][\d;]*[ -~]?|\x1b[^\x1b\x03]|[^]/gu;
/** A control sequence with its first number and its last character. Modifiers are ignored. */
const SEQUENCE = /^\x1b(?:O|\[|\[\[(?=\d))(\d*)(?:;\d+)?(.)$/;

const BY_LETTER: Readonly<Record<string, Keystroke>> = {
  A: 'up',
  B: 'down',
  C: 'right',
  D: 'left',
  H: 'home',
  F: 'end',
  Z: 'shift-tab',
};
const BY_NUMBER: Readonly<Record<string, Keystroke>> = {
  1: 'home',
  3: 'backspace',
  4: 'end',
  5: 'pgup',
  6: 'pgdn',
  7: 'home',
  8: 'end',
};
const NAMED: Readonly<Record<string, Keystroke>> = {
  ' ': 'space',
  '\r': 'enter',
  '\n': 'enter',
  '\t': 'tab',
  '\b': 'backspace',
  '\x7f': 'backspace',
  '\x1b': 'esc',
  '\x1b\t': 'shift-tab',
};

/** Splits input into keystrokes. It drops unknown sequences whole, because one may end in `q`. */
export function keystrokesOf(input: string): readonly Keystroke[] {
  return (input.match(TOKEN) ?? []).flatMap((token) => NAMED[token] ?? keystrokeOf(token) ?? []);
}

function keystrokeOf(token: string): Keystroke | undefined {
  const [, number = '', last] = SEQUENCE.exec(token) ?? [];
  if (last !== undefined) return '~^$'.includes(last) ? BY_NUMBER[number] : BY_LETTER[last];
  const code = token.charCodeAt(0);
  if (code === 0x1b || code === 0x9b) return undefined;
  return code < 0x20 ? `ctrl-${String.fromCharCode(code + 0x60)}` : token;
}
