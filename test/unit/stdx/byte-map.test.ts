import { expect, it } from 'vitest';
import { ByteMap } from '../../../src/stdx/byte-map.js';
import { murmur3_x86_32 } from '../../../src/stdx/murmur3.js';
import { Prng } from '../../../src/stdx/prng.js';

interface Place {
  readonly text: string;
  readonly space: number;
}

/** Returns two places whose hashes agree in the bits that the map uses. */
function collision(next: () => Place): readonly Place[] {
  const seen = new Map<number, Place>();
  for (;;) {
    const place = next();
    const hash = murmur3_x86_32(Buffer.from(place.text), place.space) >>> 2;
    const other = seen.getOrInsert(hash, place);
    if (other.text !== place.text || other.space !== place.space) return [other, place];
  }
}

it('a byte map holds the same entries as a Map, also if keys or spaces share a hash', () => {
  const random = new Prng(1);
  const places = [
    ...collision(() => ({ text: `account-${random.int(2 ** 30)}`, space: 0 })),
    ...collision(() => ({ text: `order-${random.int(2 ** 30)}`, space: 7 })),
    ...collision(() => ({ text: 'fees', space: random.int(2 ** 30) })),
    { text: '', space: 0 },
    { text: '', space: 1 },
  ];
  const [map, model] = [new ByteMap<number>(), new Map<Place, number>()];
  for (let step = 0; step < 3_000; step++) {
    const place = places[random.int(places.length)]!;
    if (random.int(2) === 0) {
      map.set(Buffer.from(place.text), step, place.space);
      model.set(place, step);
    } else {
      map.delete(Buffer.from(place.text), place.space);
      model.delete(place);
    }
    const found = places.map(({ text, space }) => map.get(Buffer.from(text), space));
    expect([map.size, found, [...map.values()]]).toEqual([
      model.size,
      places.map((one) => model.get(one)),
      [...model.values()],
    ]);
  }
});
