import { namesText } from '../../stdx/wording.js';

/**
 * The consistency levels that one coordinator can meet in some namespaces. A level that their
 * replication never allows is in no list.
 */
export interface LevelsView {
  readonly namespaces: readonly string[];
  readonly defaultLevel: string;
  /** Levels at which every key can be read and written. */
  readonly working: readonly string[];
  /** Levels that fail for some keys, and for all keys. */
  readonly partial: readonly string[];
  readonly failing: readonly string[];
}

/** The levels that a sentence names, from the weakest. The others mostly repeat these. */
const NAMED_LEVELS = ['one', 'quorum', 'all', 'serial'];
const NAMED_CENTRE_LEVELS = ['local-one', 'local-quorum', 'one', 'quorum', 'each-quorum', 'all'];
const MAX_CLAUSES = 4;

/** Says which levels work: `local-one and local-quorum work, but quorum and all fail`. */
export function levelsText(levels: readonly LevelsView[], hasCentres: boolean): string {
  const named = hasCentres ? [...NAMED_CENTRE_LEVELS, 'serial'] : NAMED_LEVELS;
  const byClause = new Map<string, string[]>();
  for (const view of levels)
    byClause.getOrInsert(clauseOf(view, named), []).push(...view.namespaces);
  const clauses = [...byClause].map(([clause, names]) =>
    byClause.size === 1 ? clause : `${clause} (${namespacesText(names)})`,
  );
  return namesText(clauses, { max: MAX_CLAUSES, separator: '; ' });
}

function clauseOf({ working, partial, failing }: LevelsView, named: readonly string[]): string {
  const subject = (levels: readonly string[], verb: string): readonly string[] => {
    const shown = named.filter((level) => levels.includes(level));
    const last = shown.pop();
    if (last === undefined) return [];
    return [shown.length === 0 ? `${last} ${verb}s` : `${shown.join(', ')} and ${last} ${verb}`];
  };
  const works = subject(working, 'work');
  const some = subject(partial, 'fail').map((text) => `${text} for some keys`);
  if (works.length + some.length === 0 && !failing.includes('serial')) return 'no level works';
  const failures = [...some, ...subject(failing, 'fail')].join(', and ');
  return [...works, ...(failures === '' ? [] : [failures])].join(', but ');
}

/** Lists the first few namespaces. */
export function namespacesText(names: readonly string[]): string {
  return namesText(names, { max: 3, separator: ', ' });
}

/** Whether a level that the replication allows fails for any key. */
export function fails({ partial, failing }: LevelsView, level: string): boolean {
  return partial.includes(level) || failing.includes(level);
}
