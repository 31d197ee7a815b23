import type { Key } from 'ink';

/** A key name such as `space`, `ctrl-d`, `up` or `esc`, or a literal character such as `G`. */
export type Keystroke = string;

const NAMED: readonly (readonly [keyof Key, Keystroke])[] = [
  ['upArrow', 'up'],
  ['downArrow', 'down'],
  ['leftArrow', 'left'],
  ['rightArrow', 'right'],
  ['pageUp', 'pgup'],
  ['pageDown', 'pgdn'],
  ['home', 'home'],
  ['end', 'end'],
  ['return', 'enter'],
  ['escape', 'esc'],
  // Backspace arrives as `delete` on most terminals.
  ['backspace', 'backspace'],
  ['delete', 'backspace'],
];

/** Splits input into keystrokes. Terminals deliver fast typing and pasted text as one chunk. */
export function keystrokesOf(input: string, key: Key): readonly Keystroke[] {
  if (key.tab) return [key.shift ? 'shift-tab' : 'tab'];
  for (const [name, keystroke] of NAMED) if (key[name] === true) return [keystroke];
  if (key.ctrl) return input === '' ? [] : [`ctrl-${input}`];
  // Ignore Alt combinations, mouse reports and unknown escape sequences.
  if (key.meta || input.startsWith('[')) return input === '[' ? ['['] : [];
  return Array.from(input, keystrokeOf);
}

function keystrokeOf(character: string): Keystroke {
  switch (character) {
    case ' ':
      return 'space';
    case '\r':
    case '\n':
      return 'enter';
    case '\t':
      return 'tab';
    case '\b':
    case '\x7f':
      return 'backspace';
    default: {
      const code = character.charCodeAt(0);
      return code < 0x20 ? `ctrl-${String.fromCharCode(code + 0x60)}` : character;
    }
  }
}
