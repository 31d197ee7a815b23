import { expect, it } from 'vitest';
import { Exploration, type Round } from '../../../scripts/test/exploration.js';

const FILES = Array.from({ length: 30 }, (_, i) => `${i}.test.ts`);

/** A round of seeds takes three times as long as the others. */
function roundsOf(seed: number): readonly Round[] {
  const exploration = new Exploration(seed, FILES);
  return Array.from({ length: 9 }, () => {
    const round = exploration.next();
    exploration.charge(round.kind, round.kind === 'seeds' ? 3000 : 1000);
    return round;
  });
}

it('divides the time between seeds, properties and crash points', () => {
  for (const kind of ['seeds', 'properties', 'crash points'])
    expect(roundsOf(1).filter((round) => round.kind === kind)).toHaveLength(3);
});

it('gives every round of every run new inputs', () => {
  const seeds = [1, 2].flatMap(roundsOf).map(({ command }) => /\d+/.exec(command)?.[0]);
  expect(new Set(seeds).size).toBe(seeds.length);
});

it('runs every file of properties before it repeats one', () => {
  const run = roundsOf(1).flatMap(({ command }) => command.match(/\d+\.test\.ts/g) ?? []);
  expect(run.toSorted()).toEqual(FILES.toSorted());
});
