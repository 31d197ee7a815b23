import { expect, it } from 'vitest';
import { open } from '../open-dashboard.js';

it.each([
  [
    80,
    24,
    /log +4.0 GiB in 9 segments; garbage 1.0 GiB \(25.0%\)[^]*L2 8.0 MiB[^]*running, 3 of 8 parts +scrub +40.0%/,
  ],
  [160, 48, /LEVEL +FILES[^]*garbage +1.0 GiB[^]*compact +running[^]*scrub +40.0%[^]*events of n1/],
])('the Node view shows the store at %ix%i', async (columns, rows, store) => {
  const { see, tty } = open({ initialView: 'node' }, [columns, rows]);
  await see(store);
  tty.type(':node n4\r');
  expect(await see('how peers see n4')).not.toContain('segments');
});
