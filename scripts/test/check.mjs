import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';

/**
 * Runs the checks that must pass before a commit: `npm run check`.
 *
 * With `--changed [COMMIT]`, it checks all types, but lint, layers and format only in the files that
 * differ from the commit (default: HEAD).
 *
 * Every step runs even after a failure, and the exit code is 1 if any failed. Stage or commit
 * generated files first, because the freshness step compares the working tree with the index.
 */
const GENERATED = [
  'oclif.manifest.json',
  'src/generated',
  'clients/python/src/kv_client/_generated',
];
const LAYERED = ['src', 'test', 'bench'];
const UNTRACKED = ['ls-files', '--others', '--exclude-standard'];

/** These tools allocate fast, so a larger young generation saves much of their time. */
const tool = (path, ...args) => [
  process.execPath,
  '--max-semi-space-size=64',
  `node_modules/${path}`,
  ...args,
];
const LINT = tool('eslint/bin/eslint.js', '--no-warn-ignored');
const TYPED_LINT = tool('oxlint/bin/oxlint', '--no-error-on-unmatched-pattern');
const LAYERS = tool('dependency-cruiser/bin/dependency-cruiser.mjs');
const FORMAT = tool('oxfmt/bin/oxfmt', '--check', '--no-error-on-unmatched-pattern');
const TYPES = tool(
  'typescript-native/bin/tsc',
  ...['--incremental', '--tsBuildInfoFile', '.cache/types.tsbuildinfo'],
);

process.chdir(fileURLToPath(new URL('../..', import.meta.url)));

const failed = [];
const [mode, commit = 'HEAD', ...extra] = process.argv.slice(2);
if (mode === undefined) await checkAll();
else if (mode === '--changed' && extra.length === 0) await checkFiles(changedFiles());
else refuse('usage: npm run check, or npm run check:changed [COMMIT]');
console.log(failed.length === 0 ? '\ncheck: ok' : `\ncheck: FAILED: ${failed.join(', ')}`);
process.exitCode = failed.length === 0 ? 0 : 1;

async function checkAll() {
  // The other steps read what these two write.
  await run('generated code', [process.execPath, 'scripts/generate/gen-proto.mjs']);
  await run('build', [process.execPath, 'scripts/build/build.mjs']);
  await runOnAllCores([
    ['lint', [...LINT, '.']],
    ['freshness', ['git', 'diff', '--exit-code', '--stat', '--', ...GENERATED]],
    ['no stray generated file', ['git', ...UNTRACKED, '--', ...GENERATED], { isSilent: true }],
    ['types', TYPES],
    ['lint with types', TYPED_LINT],
    ['dead code', tool('knip/bin/knip.js')],
    ['layers', [...LAYERS, ...LAYERED]],
    ['format', [...FORMAT, '.']],
  ]);
}

async function checkFiles(files) {
  const code = files.filter((file) => /\.(?:tsx?|[cm]?js)$/.test(file));
  const layered = code.filter((file) => LAYERED.includes(file.split('/')[0]));
  const over = (name, command, paths) => (paths.length > 0 ? [[name, [...command, ...paths]]] : []);
  console.log(`files that differ from ${commit}: ${files.length}`);
  await runOnAllCores([
    ...over('lint', LINT, code),
    ...over('lint with types', TYPED_LINT, code),
    ...over('format', FORMAT, files),
    ['types', TYPES],
    ...over('layers', LAYERS, layered),
  ]);
}

function changedFiles() {
  const differing = ['diff', '-z', '--name-only', '--diff-filter=d', commit, '--'];
  return [differing, [...UNTRACKED, '-z']].flatMap((args) => {
    const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' });
    if (status !== 0) refuse(`git cannot compare with "${commit}": name a commit of this clone`);
    return stdout.split('\0').slice(0, -1);
  });
}

function refuse(message) {
  console.error(message);
  process.exit(2);
}

/** Starts the steps in order, so the longest belongs first. */
async function runOnAllCores(steps) {
  const work = async () => {
    while (steps.length > 0) await run(...steps.shift());
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}

/** Runs one step, and prints its output in one piece. A silent step fails if it prints anything. */
async function run(name, [command, ...args], { isSilent = false } = {}) {
  const started = performance.now();
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text) => (output += text));
  const [status] = await once(child, 'close');
  const passed = status === 0 && !(isSilent && output !== '');
  if (!passed) failed.push(name);
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  process.stdout.write(`== ${name}: ${passed ? 'ok' : 'FAILED'} (${seconds} s)\n${output}`);
}
