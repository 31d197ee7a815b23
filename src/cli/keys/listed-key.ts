import { fromHex } from '../../stdx/bytes.js';
import { keyText } from '../../stdx/inert-text.js';
import { quoted } from '../../stdx/nearest.js';
import type { Warning } from '../output/envelope.js';

/** A parsed word of the command line. */
interface Token {
  readonly input: string;
  readonly arg?: string;
  readonly flag?: string;
}

/** The arguments and flags that hold a part of a key, which may be printable although the key is not. */
const KEY_PARTS = ['prefix', 'tag', 'from', 'to'];

/** Warns of text that is how a listing shows a key in hex, but that is taken literally. */
export function listedKeyAdvice(text: string, isPart = false): string | undefined {
  const [, hex, cut] = /^0x([\da-f]+)(…)?$/i.exec(text) ?? [];
  if (hex === undefined) return undefined;
  const bytes = fromHex(hex);
  const isListed = bytes !== undefined && keyText(bytes) === text.toLowerCase();
  if (!isListed && !isPart && cut === undefined) return undefined;
  return `${quoted(text)} is taken as text; for a key that a listing shows in hex, pass --key-encoding hex`;
}

/** Checks the keys and prefixes of any command, unless the user has chosen their encoding. */
export function listedKeyWarning(
  tokens: readonly Token[],
  flags: Readonly<Record<string, { readonly name?: string; readonly helpValue?: unknown }>>,
): Warning | undefined {
  if (!('key-encoding' in flags) || tokens.some(({ flag }) => flag === 'key-encoding'))
    return undefined;
  for (const { input, arg, flag } of tokens) {
    const name = arg ?? flag ?? '';
    const isPart = KEY_PARTS.includes(name);
    const form = arg === undefined ? String(flags[name]?.helpValue) : name.toUpperCase();
    if (!isPart && !form.includes('KEY')) continue;
    // A transaction's flags have an operator and a value after the key.
    const key = form.includes('=') ? input.replace(/\s*[=<>!][^]*/, '') : input;
    const advice = listedKeyAdvice(key, isPart);
    if (advice !== undefined)
      return { code: 'KV_INPUT_AMBIGUOUS', message: `${advice}, or utf8 to confirm the text` };
  }
  return undefined;
}
