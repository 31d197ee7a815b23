import { createHash } from 'node:crypto';

/** `.ci/run` has the same number. */
export const SHARES = 4;

/** Each of these files belongs to one share. The others run every time. */
const IN_TURNS = /\.(?:long|timed)\.test\.tsx?$|^test\/(?:deploy|redis|s3|releases)\//;
/** The soak tests take hours, and have their own command. */
const SOAK = /^test\/soak\//;
/** These run in two lanes of their own, so each share needs an equal part of them. */
const BESIDE = /^test\/(?:e2e\/dev|redis|s3|deploy|releases)\//;
/** The time that a run spends on tests of the changed features outside its share. */
export const CHANGES_SECONDS = 60;
/** The estimate for a file that `.ci/seconds.tsv` does not list yet. */
export const UNKNOWN_SECONDS = 15;
/** Any number works, but another one moves the unlisted files between shares. */
const SHARE_SALT = 64_435;

interface Run {
  readonly files: readonly string[];
  /** The time that each file adds to a run. */
  readonly seconds: ReadonlyMap<string, number>;
  /** From 1 to `SHARES`. */
  readonly share: number;
  /** The paths that changed since the last run that passed. */
  readonly changed: readonly string[];
}

/** Returns the test files of one run of CI, and those of changed features that did not fit. */
export function planRun({ files, seconds, share, changed }: Run): {
  readonly chosen: readonly string[];
  readonly deferred: readonly string[];
} {
  const shares = assignShares(seconds);
  const isDue = (file: string): boolean =>
    !IN_TURNS.test(file) || (shares.get(file) ?? shareByName(file)) === share;
  const candidates = files.filter((file) => !SOAK.test(file));
  const chosen = candidates.filter(isDue);

  const features = new Set(changed.flatMap(featuresOf));
  const secondsOf = (file: string): number => seconds.get(file) ?? UNKNOWN_SECONDS;
  const edited = (file: string): number => Number(changed.includes(file));
  const affected = candidates
    .filter((file) => !isDue(file))
    .filter((file) => edited(file) > 0 || namesIn(file).some((name) => features.has(name)))
    .sort((a, b) => edited(b) - edited(a) || secondsOf(a) - secondsOf(b));
  const deferred: string[] = [];
  let leftSeconds = CHANGES_SECONDS;
  for (const file of affected) {
    const fits = secondsOf(file) <= leftSeconds;
    if (fits) leftSeconds -= secondsOf(file);
    (fits ? chosen : deferred).push(file);
  }
  return { chosen, deferred };
}

/**
 * Gives each file, the slowest first, to the shortest share. The result depends only on the
 * recorded times, so a fix that adds or removes a test moves no other test out of a failed share.
 */
function assignShares(seconds: Run['seconds']): ReadonlyMap<string, number> {
  const noTime = (): number[] => Array.from({ length: SHARES }, () => 0);
  const [beside, others] = [noTime(), noTime()];
  const shares = new Map<string, number>();
  for (const [file, cost] of [...seconds].sort((a, b) => b[1] - a[1])) {
    if (!IN_TURNS.test(file)) continue;
    const totals = BESIDE.test(file) ? beside : others;
    const shortest = totals.indexOf(Math.min(...totals));
    totals[shortest]! += cost;
    shares.set(file, shortest + 1);
  }
  return shares;
}

/** Ignores the folder and the suffix, so a file that moves keeps its share. */
function shareByName(file: string): number {
  const name = `${SHARE_SALT} ${namesIn(file).at(-1)}`;
  return 1 + (createHash('sha256').update(name).digest().readUInt32BE() % SHARES);
}

/** A feature has the same name in every layer and suite. */
function featuresOf(path: string): readonly string[] {
  if (/^(?:docs\/(?!internals\/).+|docs\/internals\/scenarios|README)\.md$/.test(path))
    return ['manual'];
  if (/^(?:deploy|examples)\//.test(path)) return ['deploy'];
  if (/^(?:package|bin\/)/.test(path)) return ['install'];
  if (!/^(?:src|test\/support)\//.test(path)) return [];
  // These two layers hold every feature, so their own names say nothing about a file in a folder.
  return namesIn(path.replace(/^src\/(?:node|cli)\/(?=.*\/)/, 'src/'));
}

function namesIn(path: string): readonly string[] {
  return path.replace(/\..*/, '').split('/').slice(1);
}

export interface FileCost {
  readonly file: string;
  readonly cpuSeconds: number;
}

/**
 * Returns the files of `npm test` that exceed their budget. A budget is a part of the CPU time of
 * all files, so it holds on a slow machine too. Real processes get a larger part.
 */
export function overBudget(costs: readonly FileCost[]): readonly FileCost[] {
  const total = costs.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
  return costs.filter(
    ({ file, cpuSeconds }) => cpuSeconds > total * (file.startsWith('test/e2e/') ? 0.15 : 0.03),
  );
}
