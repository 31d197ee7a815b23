import { namesText } from '../../stdx/wording.js';
import { fewWarnings, missingWarnings, type MissingPart } from '../output/envelope.js';

/** Reports once when a node stops responding, and once when it recovers. */
export class MissingNodes {
  #missing: ReadonlySet<string> = new Set();

  /** Returns a line per change. @param responded names of the nodes that responded to this poll */
  take(missing: readonly MissingPart[], responded: readonly string[]): readonly string[] {
    const before = this.#missing;
    this.#missing = new Set(missing.map(({ node }) => node));
    const gone = missingWarnings(missing.filter(({ node }) => !before.has(node)));
    const back = responded.filter((node) => before.has(node));
    return [
      ...fewWarnings(gone).map(({ message }) => message),
      ...(back.length === 0
        ? []
        : [`${namesText(back)} ${back.length === 1 ? 'is' : 'are'} responding again`]),
    ];
  }
}
