import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Checks whether dist/ is up to date without building.
 *
 * The stamp is a file in dist/ with two digests: one of the build's inputs and one of its outputs.
 */
const STAMP = '.stamp.json';
const MANIFEST = 'oclif.manifest.json';
const BUILDERS = [
  'bin/bundled-commands.mjs',
  'bin/servers.js',
  'scripts/build/build.mjs',
  'scripts/build/build-commonjs.mjs',
  'scripts/build/build-stamp.mjs',
  'scripts/build/build-tui.mjs',
  'scripts/build/bundle-commands.mjs',
  'scripts/build/bundle-licences.mjs',
  'scripts/build/ink-patches.mjs',
  'scripts/build/publish-types.mjs',
  'scripts/build/write-manifest.mjs',
];
const INPUTS = [
  'src',
  ...BUILDERS,
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
];

/**
 * Hashes all build inputs. Call it before the build, so that an edit during the build triggers a
 * rebuild.
 */
export function digestInputs() {
  const hash = createHash('sha256');
  const files = INPUTS.flatMap((path) =>
    existsSync(path) && statSync(path).isDirectory() ? listFiles(path) : path,
  );
  for (const file of files) {
    hash.update(`\0${file}\0`);
    if (existsSync(file)) hash.update(readFileSync(file));
  }
  return hash.digest('hex');
}

/** Records in `dist` which inputs it was built from. Call it last, when `dist` is complete. */
export function writeStamp({ dist, inputs, manifest }) {
  const outputs = digestOutputs(dist, manifest);
  writeFileSync(
    join(dist, STAMP),
    `${JSON.stringify({ inputs, outputs, node: process.version })}\n`,
  );
}

/**
 * Returns whether dist/ is unchanged since its build, and whether that build used these inputs. It
 * is current only for the release of Node.js that made it, because it includes compiled code.
 */
export function readStamp(inputs) {
  let stamp;
  try {
    stamp = JSON.parse(readFileSync(join('dist', STAMP), 'utf8'));
  } catch {
    // Never built, or built by another version of this script.
    return { isIntact: false, hasInputs: false, isCurrent: false };
  }
  const isIntact = stamp.outputs === digestOutputs('dist', MANIFEST);
  const hasInputs = isIntact && stamp.inputs === inputs;
  return { isIntact, hasInputs, isCurrent: hasInputs && stamp.node === process.version };
}

/**
 * Names and sizes are enough to notice an interrupted copy or a deleted file. The output of other
 * build scripts may have another layout, so it does not count as intact.
 */
function digestOutputs(dist, manifest) {
  const hash = createHash('sha256');
  for (const file of BUILDERS) if (existsSync(file)) hash.update(readFileSync(file));
  for (const file of listFiles(dist)) {
    if (file === join(dist, STAMP)) continue;
    hash.update(`${file.slice(dist.length)}:${statSync(file).size}\n`);
  }
  if (existsSync(manifest)) hash.update(readFileSync(manifest));
  return hash.digest('hex');
}

export function listFiles(folder) {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
}
