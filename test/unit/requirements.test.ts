import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';

const ROOT = new URL('../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, ROOT), 'utf8');
const filesIn = (folder: string): string[] =>
  readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' }).map(
    (path) => folder + path,
  );

/** These were given, not chosen. Do not replace one because something else is smaller or faster. */
describe('the fixed requirements of the project', () => {
  const packageJson = JSON.parse(read('package.json')) as Record<string, object>;
  const { commands } = JSON.parse(read('oclif.manifest.json')) as Record<string, object>;

  it.each([
    ['@oclif/core', 'src/commands/'],
    ['ink', 'src/tui/'],
    ['react', 'src/tui/'],
    ['classic-level', 'src/store/'],
    ['@grpc/grpc-js', 'src/node/'],
    ['cli-table3', 'src/cli/output/'],
  ])('%s is a runtime dependency that %s imports', (name, folder) => {
    const imported = new RegExp(`^import (?!type )[^;]+ from '${name}';`, 'm');
    const sources = filesIn(folder).filter((path) => /\.tsx?$/.test(path));

    expect(packageJson['dependencies']).toHaveProperty([name]);
    expect(sources.some((path) => imported.test(read(path)))).toBe(true);
  });

  it('the source is TypeScript, and vitest tests it', () => {
    expect(filesIn('src/').filter((path) => /\.[cm]?jsx?$/.test(path))).toEqual([]);
    expect(packageJson).toHaveProperty('devDependencies.typescript');
    expect(packageJson).toHaveProperty('devDependencies.vitest');
    expect(packageJson).toHaveProperty('scripts.test', expect.stringMatching(/^vitest run/));
  });

  it.each([
    'package.json',
    'bin/',
    'src/commands/',
    'src/node/',
    'src/tui/',
    'proto/',
    'test/',
    'oclif.manifest.json',
  ])('%s exists', (path) => {
    expect(existsSync(new URL(path, ROOT))).toBe(true);
  });

  it.each(['node start', 'ring show', 'repair', 'dashboard'])('kv %s is a command', (words) => {
    expect(commands).toHaveProperty([words.replace(' ', ':')]);
  });

  it.each(['get', 'put'])('kv %s takes --consistency quorum', (command) => {
    expect(commands).toHaveProperty(
      [command, 'flags', 'consistency', 'summary'],
      expect.stringContaining('quorum'),
    );
  });
});
