/** A replica of a key. */
export interface Owner {
  readonly name: string;
  readonly dc: string;
}

/** Some replicas of a key, and how many of them a level needs. */
export interface LevelGroup {
  readonly names: readonly string[];
  readonly needed: number;
}

/**
 * What a level requires of a key's owners for a client in `dc`, written independently of the
 * coordinator's rules. Levels that ignore data centres, except `quorum` and `all`, have no groups.
 */
export function groupsOf(
  level: string,
  owners: readonly Owner[],
  dc: string,
): readonly LevelGroup[] {
  const namesIn = (wanted?: string): readonly string[] =>
    owners.filter((owner) => owner.dc === (wanted ?? owner.dc)).map(({ name }) => name);
  switch (level) {
    case 'local-one':
      return [{ names: namesIn(dc), needed: 1 }];
    case 'local-quorum':
      return [majorityOf(namesIn(dc))];
    case 'each-quorum':
      return [...new Set(owners.map((owner) => owner.dc))].map((one) => majorityOf(namesIn(one)));
    case 'quorum':
      return [majorityOf(namesIn())];
    case 'all':
      return [{ names: namesIn(), needed: owners.length }];
    default:
      return [];
  }
}

function majorityOf(names: readonly string[]): LevelGroup {
  return { names, needed: Math.floor(names.length / 2) + 1 };
}
