import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  anchorsOf,
  PAGES,
  PATHS,
  proseOf,
  SOURCE_FOLDERS,
  textOf,
} from '../../support/docs/pages.js';

const paths = new Set(PATHS);
const fileNames = new Set(PATHS.map((path) => posix.basename(path)));
/** A path from the project's root, up to any wildcard or placeholder. */
const ROOT_PATH = new RegExp(
  String.raw`(?<![\w./-])(?:${SOURCE_FOLDERS.join('|')})/(?:[\w.@-]+(?![\w.@*{<-])/?)*`,
  'g',
);

const exists = (path: string): boolean => paths.has(path.replace(/[./]+$/, ''));
const matchesOf = (text: string, pattern: RegExp): readonly string[] => text.match(pattern) ?? [];

function leadsSomewhere(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : posix.join(posix.dirname(page), path);
  return exists(target) && (anchor === undefined || anchorsOf(proseOf(target)).includes(anchor));
}

describe('the documentation', () => {
  it('links only to files and headings that exist', () => {
    const broken = PAGES.flatMap((page) =>
      matchesOf(proseOf(page), /(?<=\]\()(?!https?:)[^)\s]+(?=\))/g)
        .filter((link) => !leadsSomewhere(page, link))
        .map((link) => `${page}: ${link}`),
    );
    expect(broken).toEqual([]);
  });

  it('names only paths and source files that exist', () => {
    const missing = PAGES.flatMap((page) =>
      [
        ...matchesOf(textOf(page), ROOT_PATH).filter((path) => !exists(path)),
        ...matchesOf(proseOf(page), /(?<=`)[\w.-]+\.tsx?(?=`)/g).filter((n) => !fileNames.has(n)),
      ].map((path) => `${page}: ${path}`),
    );
    expect(missing).toEqual([]);
  });

  it('has every page that the sources and the .proto files name', () => {
    const missing = PATHS.filter((path) =>
      /^(?:src|proto)\/.*\.(?:tsx?|proto)$/.test(path),
    ).flatMap((file) =>
      matchesOf(textOf(file), /(?<![\w/])docs\/[\w/.-]+/g)
        .filter((path) => !exists(path))
        .map((path) => `${file}: ${path}`),
    );
    expect(missing).toEqual([]);
  });

  it('describes every folder of the core, the store, the server, the node and the CLI', () => {
    const page = textOf('docs/internals/architecture.md');
    const folders = PATHS.filter((path) =>
      /^src\/(?:(?:core|store|server|node|cli)\/)?[\w-]+$/.test(path),
    );
    const isNamed = (folder: string): boolean =>
      page.includes(`| \`${folder}/`) ||
      page.includes(`\`${folder}/\``) ||
      (folder.startsWith('src/cli/') && page.includes(`\`${posix.basename(folder)}/\``));
    expect(folders.filter((folder) => !isNamed(folder))).toEqual([]);
  });

  it('names every limits file', () => {
    const page = textOf('docs/internals/architecture.md');
    const files = PATHS.filter((path) => /^src\/.*limits\.ts$/.test(path));
    expect(files.filter((file) => !page.includes(file))).toEqual([]);
  });

  it('lists every decision record in the index', () => {
    const index = textOf('docs/internals/adr/README.md');
    const records = PAGES.filter((page) => /\/adr\/\d/.test(page)).map((one) =>
      posix.basename(one),
    );
    expect(records.filter((record) => !index.includes(`(${record})`))).toEqual([]);
  });
});
