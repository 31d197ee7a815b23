import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect, it } from 'vitest';

const ROOT = new URL('../../', import.meta.url);
const read = (path: string): Buffer => readFileSync(new URL(path, ROOT));

it('names no registry in the lock file', () => {
  expect(read('package-lock.json').includes('"resolved"')).toBe(false);
});

it('names every peer of its dependencies, because yarn 1 installs none by itself', () => {
  const { packages } = JSON.parse(String(read('package-lock.json'))) as {
    packages: Record<string, { peer?: boolean; dev?: boolean; optional?: boolean }>;
  };
  const unnamed = Object.entries(packages).filter(
    ([, { peer, dev, optional }]) => peer === true && dev !== true && optional !== true,
  );
  expect(unnamed.map(([path]) => path)).toEqual([]);
});

it('pins the packages that write and read the index', () => {
  const { dependencies } = JSON.parse(String(read('package.json'))) as Record<string, object>;
  for (const name of ['classic-level', 'snappy'])
    expect(dependencies).toHaveProperty([name], expect.stringMatching(/^\d+\.\d+\.\d+$/));
});

it('has a notice with the checksum of the Lua engine', () => {
  const checksum = createHash('sha256').update(read('src/redis/io/redis_lua.wasm')).digest('hex');
  expect(String(read('THIRD_PARTY_NOTICES.md'))).toContain(checksum);
});

it('admits only versions of Node.js that all its dependencies admit', () => {
  // npm judges `engines` with this package, which oclif brings along.
  const fromOclif = createRequire(new URL('node_modules/@oclif/core/', ROOT));
  const { satisfies } = fromOclif('semver') as {
    satisfies: (version: string, range?: string) => boolean;
  };
  const { packages } = JSON.parse(String(read('package-lock.json'))) as {
    packages: Record<string, { dev?: boolean; engines?: { node?: string } }>;
  };
  const own = JSON.parse(String(read('package.json'))) as { engines: { node: string } };
  const admitted = Array.from(
    { length: 1000 },
    (_, i) => `${Math.floor(i / 30)}.${i % 30}.0`,
  ).filter((version) => satisfies(version, own.engines.node));
  expect(admitted[0]).toBe('26.0.0');
  const stricter = Object.entries(packages).filter(
    ([, { dev, engines }]) =>
      dev !== true && !admitted.every((version) => satisfies(version, engines?.node ?? '*')),
  );
  expect(stricter.map(([path]) => path)).toEqual([]);
});
