import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const read = (...path) => readFileSync(resolve(root, ...path), 'utf8').trim();

/**
 * Writes the licences of all packages in a bundle into a file beside it. A package without a licence
 * file fails the build, unless THIRD_PARTY_NOTICES.md has a heading for it.
 */
export function writeLicences(bundle, { inputs }) {
  const folders = Object.keys(inputs).flatMap(
    (file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? [],
  );
  const notices = new Set([...new Set(folders)].map(noticeOf).sort());
  writeFileSync(resolve(root, `${bundle}.LICENSES.txt`), [...notices].join('\n'));
}

function noticeOf(folder) {
  const { name, version, license } = JSON.parse(read(folder, 'package.json'));
  const texts = readdirSync(resolve(root, folder))
    .filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
    .map((file) => read(folder, file));
  if (texts.length === 0 && !read('THIRD_PARTY_NOTICES.md').includes(`# ${name}\n`))
    throw new Error(`${name} has no licence file: add its notice to THIRD_PARTY_NOTICES.md`);
  const text = texts.join('\n\n') || 'THIRD_PARTY_NOTICES.md has its copyright and licence.';
  return `=== ${name} ${version} (${license})\n\n${text}\n`;
}
