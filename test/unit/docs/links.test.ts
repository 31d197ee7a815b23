import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  anchorsOf,
  PAGES,
  PATHS,
  proseOf,
  SOURCE_FOLDERS,
  textOf,
  USER_PAGES,
} from '../../support/docs/pages.js';

const paths = new Set(PATHS);
const fileNames = new Set(PATHS.map((path) => posix.basename(path)));
/** A path from the project's root, up to any wildcard or placeholder. */
const ROOT_PATH = new RegExp(
  String.raw`(?<![\w./-])(?:${SOURCE_FOLDERS.join('|')})/(?:[\w.@-]+(?![\w.@*{<-])/?)*`,
  'g',
);
/** The text files, other than pages and tests, that may send a reader to a page. */
const SOURCES = PATHS.filter((path) =>
  /^(?:bench|bin|deploy|examples|proto|scripts|src)\/.*(?:Dockerfile|\.(?:tsx?|m?js|proto|ya?ml|toml|conf|json|txt|tpl|sh|service|py|go|java))$/.test(
    path,
  ),
);

const exists = (path: string): boolean => paths.has(path.replace(/[./]+$/, ''));
const matchesOf = (text: string, pattern: RegExp): readonly string[] => text.match(pattern) ?? [];

const anchors = new Map(PAGES.map((page) => [page, anchorsOf(proseOf(page))]));

function leadsSomewhere(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : posix.join(posix.dirname(page), path);
  return exists(target) && (anchor === undefined || anchors.get(target)?.includes(anchor) === true);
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

  it('has every page and heading that messages, alert rules, the chart and other files name', () => {
    const missing = SOURCES.flatMap((file) =>
      matchesOf(textOf(file), /(?<![\w/])docs\/[\w/.-]+(?:#[\w-]+)?/g)
        .filter((link) => !leadsSomewhere('README.md', link))
        .map((link) => `${file}: ${link}`),
    );
    expect(missing).toEqual([]);
  });

  it('has every section that a message names by its title', () => {
    const missing = SOURCES.flatMap((file) =>
      [...textOf(file).matchAll(/"([^"\n]+)" in (docs\/[\w/-]+\.md)/g)]
        .filter(([, title = '', page = '']) => !proseOf(page).includes(`# ${title}\n`))
        .map(([mention]) => `${file}: ${mention}`),
    );
    expect(missing).toEqual([]);
  });

  it('links to every page of the manual from its index', () => {
    const index = textOf('docs/README.md');
    const pages = USER_PAGES.filter((page) => !page.endsWith('README.md'));
    expect(pages.filter((page) => !index.includes(`](${posix.relative('docs', page)})`))).toEqual(
      [],
    );
  });

  it('sends users to the internals only from the pages that introduce them', () => {
    const pages = USER_PAGES.filter((page) => /\]\([\w./]*internals\//.test(proseOf(page)));
    expect(pages.toSorted()).toEqual([
      'README.md',
      'docs/README.md',
      'docs/benchmarks.md',
      'docs/concepts.md',
      'docs/reference/protocol.md',
    ]);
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
