import { expect, it } from 'vitest';
import { ChurnMap } from '../../../src/stdx/churn-map.js';
import { Prng } from '../../../src/stdx/prng.js';

it('a churn map holds the same entries as a Map, across many renewals', () => {
  const random = new Prng(1);
  const [map, model] = [new ChurnMap<number, number>(), new Map<number, number>()];
  for (let step = 0; step < 5_000; step++) {
    const [key, isSet] = [random.int(20), random.int(2) === 0];
    for (const one of [map, model])
      if (isSet) one.set(key, step);
      else one.delete(key);
    expect([map.size, map.get(key), map.entries()]).toEqual([
      model.size,
      model.get(key),
      [...model],
    ]);
  }
});
