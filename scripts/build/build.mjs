import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { digestInputs, listFiles, readStamp, writeStamp } from './build-stamp.mjs';

/**
 * Builds dist/ from src/, along with the command manifest and the bundles.
 *
 * Compiles only changed files, and does nothing if there are none. `--clean` compiles everything.
 *
 * The new dist/ is built in a temporary folder and then swapped in. A running process never sees a
 * partial build, and a failed build changes nothing.
 */
const MANIFEST = 'oclif.manifest.json';
const LUA_ENGINE = 'redis/io/redis_lua.wasm';

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));

const isClean = process.argv.includes('--clean');
const inputs = digestInputs();
const stamp = readStamp(inputs);
if (isClean || !stamp.isCurrent) process.exitCode = build(isClean || !stamp.isIntact);

/** Returns the exit code. */
function build(all) {
  const started = performance.now();
  // Leave standard output to the calling command: `npm pack` prints a file name there.
  console.error(`building kv${all ? '' : ': sources have changed'}`);
  mkdirSync('.cache', { recursive: true });
  const work = mkdtempSync('.cache/build-');
  try {
    const failed = makeDist(work, all);
    if (failed !== 0) {
      console.error('the build failed; dist/ is unchanged');
      return failed;
    }
    replaceDist(work);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  console.error(`built kv in ${((performance.now() - started) / 1000).toFixed(1)} s`);
  return 0;
}

/** Fills the folder with a complete dist/ and a manifest. Returns the exit code of the first step that fails, or 0. */
function makeDist(work, all) {
  const dist = join(work, 'dist');
  if (!all) cpSync('dist', dist, { recursive: true });
  cpSync(join('src', LUA_ENGINE), join(dist, LUA_ENGINE));
  const failed =
    step(
      'node_modules/typescript-native/bin/tsc',
      ...[
        '-p',
        'tsconfig.build.json',
        '--outDir',
        dist,
        '--declarationDir',
        join(dist, 'commonjs'),
      ],
      ...['--incremental', '--tsBuildInfoFile', join(dist, '.tsbuildinfo')],
    ) ||
    step('scripts/build/build-tui.mjs', join(dist, 'tui')) ||
    (dropOrphans(dist), step('scripts/build/bundle-commands.mjs', dist)) ||
    step('scripts/build/build-commonjs.mjs', dist) ||
    step('scripts/build/write-manifest.mjs', work);
  if (failed === 0) writeStamp({ dist, inputs, manifest: join(work, MANIFEST) });
  return failed;
}

/**
 * Deletes output whose source no longer exists, because oclif loads every file under dist/commands.
 */
function dropOrphans(dist) {
  for (const file of listFiles(dist)) {
    const compiled = /^(?:[/\\]commonjs)?(.+?)(?:\.d\.ts|\.js)$/.exec(file.slice(dist.length));
    if (compiled === null) continue;
    const source = join('src', compiled[1]);
    if (!existsSync(`${source}.ts`) && !existsSync(`${source}.tsx`)) rmSync(file);
  }
}

function replaceDist(work) {
  if (existsSync('dist')) renameSync('dist', join(work, 'old'));
  renameSync(join(work, 'dist'), 'dist');
  renameSync(join(work, MANIFEST), MANIFEST);
}

function step(...args) {
  // Send the step's output to standard error too.
  const { status, error } = spawnSync(process.execPath, args, { stdio: ['inherit', 2, 2] });
  if (error) throw error;
  return status ?? 1;
}
