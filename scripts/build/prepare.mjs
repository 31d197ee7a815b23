import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { digestInputs, readStamp } from './build-stamp.mjs';

/**
 * Builds kv when npm installs or packs it.
 *
 * npm runs `prepare` after `npm install` and `npm ci` in a clone, when it installs kv from a git address, and when it
 * packs. Before it packs, npm runs `prepack` too, which calls this script with `--pack`.
 */
const TOOLS = ['typescript-native', 'typescript', 'esbuild', '@types/node', '@types/react'];

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));

process.exitCode =
  checkNode() || (process.argv.includes('--pack') ? buildForPackage() : buildForUse());

/**
 * Returns 1 if Node.js is too old for kv. npm's `engine-strict` cannot serve, because it also
 * refuses the odd releases that a development tool leaves out.
 */
function checkNode() {
  const wanted = JSON.parse(readFileSync('package.json', 'utf8')).engines.node;
  const [oldest] = /[\d.]+/.exec(wanted);
  if (process.versions.node.localeCompare(oldest, 'en', { numeric: true }) >= 0) return 0;
  console.error(`kv needs Node.js ${wanted}, but this is ${process.versions.node}`);
  return 1;
}

/**
 * Runs a clean build, so that the package does not depend on earlier builds. Returns the exit code.
 */
function buildForPackage() {
  if (!hasTools()) {
    console.error('installing the development dependencies, which the build needs');
    const failed = run('npm', 'ci', '--include=dev', '--ignore-scripts');
    if (failed !== 0) return failed;
  }
  return (
    run(process.execPath, 'scripts/build/build.mjs', '--clean') ||
    run(process.execPath, 'scripts/build/write-sbom.mjs')
  );
}

/**
 * Builds if the tools are installed. A clone may stay unbuilt, but installing an unbuilt kv as a
 * dependency must fail.
 */
function buildForUse() {
  if (hasTools()) return run(process.execPath, 'scripts/build/build.mjs');
  if (readStamp(digestInputs()).isCurrent) return 0;
  console.error(
    'kv is not built: run `npm ci`, because the build needs the development dependencies',
  );
  // npm sets this variable when it installs or packs kv for another project, and not in a clone.
  return process.env.npm_package_resolved === undefined ? 0 : 1;
}

function hasTools() {
  return TOOLS.every((name) => existsSync(`node_modules/${name}/package.json`));
}

function run(program, ...args) {
  const shell = process.platform === 'win32' && program === 'npm';
  const { status, error } = spawnSync(program, args, { stdio: ['inherit', 2, 2], shell });
  if (error) throw error;
  return status ?? 1;
}
