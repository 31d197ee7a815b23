import { badUsage } from '../../core/errors.js';
import { BadFrame } from './bad-frame.js';

/**
 * Builds a parser for an enum-like string field. The parser throws BadFrame for any other value.
 */
export function wordOf<W extends string>(...words: readonly W[]): (text: string) => W {
  const known = new Set<string>(words);
  return (text) => {
    if (!known.has(text)) throw new BadFrame(`an unknown enum value: ${text.slice(0, 40)}`);
    // The cast is safe, because the set holds exactly the members of W.
    return text as W;
  };
}

/** Like `wordOf`, for a field of a request. The parser throws KV_USAGE and lists the choices. */
export function choiceOf<W extends string>(what: string, words: readonly W[]): (text: string) => W {
  return (text) => {
    const word = words.find((one) => one === text);
    if (word !== undefined) return word;
    const message = `unknown ${what} ${JSON.stringify(text)}: use ${words.join(', ')}`;
    throw badUsage(message);
  };
}
