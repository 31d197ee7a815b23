import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const FENCED = /^```(\w*)\n(.*?)^```$/gms;

export const SOURCE_FOLDERS = 'bench bin clients deploy docs examples proto scripts src test'.split(
  ' ',
);

/** The files and folders of the project, relative to its root. */
export const PATHS: readonly string[] = [
  ...readdirSync(root),
  ...SOURCE_FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map(
      (path) => `${folder}/${path}`,
    ),
  ),
];

export const PAGES = PATHS.filter((path) => path.endsWith('.md'));
/** The pages whose examples run. Of the internals, only the simulator's page is for users too. */
export const USER_PAGES = PAGES.filter((page) =>
  /^(?:README\.md|docs\/(?!internals\/)|docs\/internals\/scenarios\.md)/.test(page),
);

export function textOf(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

/** Returns a page without its fenced blocks. */
export function proseOf(page: string): string {
  return textOf(page).replace(FENCED, '');
}

/** Returns the anchors of a text's headings, as GitHub derives them. */
export function anchorsOf(prose: string): readonly string[] {
  return [...prose.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

/** A fenced block. */
export interface Block {
  /** The page and the anchor of the heading above the block. */
  readonly section: string;
  readonly language: string;
  readonly code: string;
}

export function blocksOf(page: string): readonly Block[] {
  const text = textOf(page);
  return [...text.matchAll(FENCED)].map(({ 1: language = '', 2: code = '', index }) => {
    const anchor = anchorsOf(text.slice(0, index).replace(FENCED, '')).at(-1) ?? '';
    return { section: `${page}#${anchor}`, language, code };
  });
}

/** A block that a reader can run: a script, a transcript or a program. */
export interface Example extends Block {
  /** The section, followed by ` (2)` for its second example, and so on. */
  readonly id: string;
}

/** Returns a program's output, which the comment after each `console.log` states. */
export function printedBy({ code }: Block): string {
  return (code.match(/(?<=console\.log\(.*\); \/\/ ).*\n/g) ?? []).join('');
}

/** Whether a block is a program that needs only kv's types, and so must pass as TypeScript too. */
export function isTypedProgram({ language, code }: Block): boolean {
  return language === 'js' && !code.includes("from 'node:");
}

export const EXAMPLE_LANGUAGES: readonly string[] = ['sh', 'console', 'js'];

export function examplesOf(page: string): readonly Example[] {
  return blocksOf(page)
    .filter(({ language }) => EXAMPLE_LANGUAGES.includes(language))
    .map((block, at, all) => {
      const earlier = all.slice(0, at).filter(({ section }) => section === block.section).length;
      return { id: earlier === 0 ? block.section : `${block.section} (${earlier + 1})`, ...block };
    });
}

/** Returns a block's whole commands with their comments. Those that span lines are joined. */
export function commandLinesOf({ language, code }: Block): readonly string[] {
  const prompt =
    language === 'console' ? /^\$ (.*)/ : language === 'sh' ? /^([^#].*)/ : /^(kv [a-z].*)/;
  const all = code.replace(/(?:\\|(?<=\|))\n\s*/g, ' ').split('\n');
  return all.flatMap((line) => prompt.exec(line)?.[1] ?? []);
}

/** A fenced block with a `kv` command. */
interface ShellBlock {
  readonly section: string;
  /** False for a transcript, which shows one state of a cluster. */
  readonly isScript: boolean;
  readonly lines: readonly string[];
}

export function shellBlocksOf(page: string): readonly ShellBlock[] {
  return blocksOf(page).flatMap((block) => {
    const lines = commandLinesOf(block);
    const hasKv = lines.some((line) => kvCommandsIn(line).length > 0);
    return hasKv ? [{ section: block.section, isScript: block.language === 'sh', lines }] : [];
  });
}

/** Returns the `kv` commands of a shell line, without redirections and comments. */
export function kvCommandsIn(line: string): readonly string[] {
  const command =
    /(?:^|[|;&(] *)(?:\w+=\S+ )*(?:npx )?(kv(?: +(?:'[^']*'|"[^"]*"|[^\s'"|;&()<>#])+)*)/g;
  return [...line.replace(/ \d>/g, ' >').matchAll(command)].map(([, found = '']) => found);
}
