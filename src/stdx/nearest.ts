/** Maximum word length for suggestions. Longer words are too slow to compare. */
const WORD_MAX = 64;
/** Characters shown of a longer word. */
const SHOWN = 32;

/**
 * Returns the candidate closest to a mistyped word. Undefined if none is close or the word exceeds
 * 64 characters.
 */
export function nearest(word: string, candidates: readonly string[]): string | undefined {
  if (word.length > WORD_MAX) return undefined;
  let best: string | undefined;
  let bestDistance = Math.max(1, Math.floor(word.length / 3)) + 1;
  for (const candidate of candidates) {
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** Truncates a word longer than 64 characters for use in a message. */
export function shortened(word: string): string {
  return word.length > WORD_MAX ? `${word.slice(0, SHOWN).toWellFormed()}...` : word;
}

/**
 * Returns a message of at most `max` characters. It shortens long words first, and then the middle,
 * because the start names the fault and the end gives the advice.
 */
export function boundedText(text: string, max: number): string {
  if (text.length <= max) return text;
  const ends = (whole: string, length: number): string =>
    `${whole.slice(0, length)} ... ${whole.slice(-length)}`.toWellFormed();
  const words = (text.length > 16 * max ? ends(text, 8 * max) : text).replace(/\S+/g, shortened);
  return words.length <= max ? words : ends(words, Math.floor((max - 5) / 2));
}

/**
 * Returns the minimum number of insertions, deletions, substitutions and adjacent swaps between two
 * words.
 */
export function editDistance(a: string, b: string): number {
  let before: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const cost = a[i - 1] === b[j - 1] ? 0 : 1;
      let min = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + cost);
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (swapped) min = Math.min(min, before[j - 2]! + 1);
      row.push(min);
    }
    before = last;
    last = row;
  }
  return last[b.length]!;
}

/** Quotes the user's text for a one-line message. */
export function quoted(text: string): string {
  return JSON.stringify(shortened(text));
}
