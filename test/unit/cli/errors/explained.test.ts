import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { allCodes, explained } from '../../../../src/cli/errors/explained.js';
import { CLI_VARIABLES } from '../../../../src/cli/variables.js';
import { ALERTS } from '../../../../src/core/alert-codes.js';

const src = fileURLToPath(new URL('../../../../src', import.meta.url));

/** All source files except the alert table. */
const sources = readdirSync(src, { recursive: true, encoding: 'utf8' })
  .filter((file) => /\.tsx?$/.test(file) && !file.endsWith('alert-codes.ts'))
  .map((file) => readFileSync(join(src, file), 'utf8'));

function namesIn(pattern: RegExp): ReadonlySet<string> {
  return new Set(
    sources.flatMap((text) => [...text.matchAll(pattern)].map(([, name]) => name ?? '')),
  );
}

const named = namesIn(/'(KV_[A-Z_]*[A-Z])'/g);

describe('kv explain', () => {
  it('covers every code used in the sources', () => {
    const codes = new Set<string>(allCodes().map(({ code }) => code));

    expect([...named].filter((name) => !codes.has(name) && !CLI_VARIABLES.includes(name))).toEqual(
      [],
    );
  });

  it('has no unused alerts', () => {
    expect(Object.keys(ALERTS).filter((code) => !named.has(code))).toEqual([]);
  });

  it('lists each code once', () => {
    const codes = allCodes().map(({ code }) => code);

    expect(codes).toEqual([...new Set(codes)]);
    expect(codes).toContain('KV_RECOVERING');
    expect(codes).toContain('KV_USAGE');
  });

  it.each(['KV_RECOVERING', 'recovering', 'Recovering'])('recognises %s as an alert', (text) => {
    expect(explained(text)).toMatchObject({ kind: 'alert', code: 'KV_RECOVERING' });
  });

  it('recognises an error code', () => {
    expect(explained('disk-full')).toMatchObject({ kind: 'error', code: 'KV_DISK_FULL', exit: 75 });
  });

  it('suggests the closest error or alert code', () => {
    expect(() => explained('KV_REPAIR_LAET')).toThrow(/did you mean KV_REPAIR_LATE\?/);
    expect(() => explained('KV_UNAVALABLE')).toThrow(/did you mean KV_UNAVAILABLE\?/);
  });
});
