import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import type { connect } from '../../../src/client/grpc/connect.js';
import { ROOT } from './staged-process.js';

/**
 * Each earlier release, with its commit and the features that it was the first to have. The tests in
 * `test/releases/` use each feature from that release on.
 */
const TABLE = [
  ['0.1.0', '4bfd967f37902cda3a6da8b381b5bf1edddea315', ['lww']],
  [
    '0.2.0',
    '8dc7338f538c596759b0b1816022283d04cb76da',
    ['serial', 'siblings', 'scans', 'backups', 'users'],
  ],
  ['0.3.0', 'c6a111203e128a8a1be44b9d7087fd65a954e588', ['redis', 'limits']],
  ['0.4.0', '893c39c838315797468e554ce33f85b2c98e33c7', ['compression', 'encrypted buckets']],
  ['0.5.0', '57be68fa160b5649d12805a176f9824031a24244', ['feed']],
  ['0.6.0', 'a9d57f5d9746a1e70c0528be543aca876c6ad1bf', ['settings']],
  ['0.7.0', 'c4bb5cfe2ff8b350119ed2802e40a3f6a870078d', []],
  ['0.8.0', '161348fa2a2ce8cf06fe1f3d2af7ecf44e9457a7', []],
  ['0.9.0', 'f3c1becdf5a2d83d94d95a5b10f882aa7f93eccf', []],
  ['0.10.0', '4421e67b2cc2d5a0725c7b342d8aea289c53b3c6', ['transactions', 'history', 'pipe check']],
] as const;

export type Release = (typeof TABLE)[number][0];
export type Feature = (typeof TABLE)[number][2][number];

/** The earlier releases, oldest first. */
export const RELEASE_NAMES: readonly Release[] = TABLE.map(([release]) => release);

/** The commit of each earlier release. */
export const RELEASES = Object.fromEntries(
  TABLE.map(([release, commit]) => [release, commit]),
) as Readonly<Record<Release, string>>;

/** Lists all that a release had. */
export function featuresOf(release: Release): readonly Feature[] {
  return TABLE.slice(0, RELEASE_NAMES.indexOf(release) + 1).flatMap(([, , added]) => added);
}

export const LAST_RELEASE = RELEASE_NAMES.at(-1) as Release;

/**
 * The launcher starts servers from a bundle since 0.4.0, and most commands since 0.5.0. This runs the
 * plain modules instead.
 */
const STAND_IN = `exports.run = async (args, root) => {
  const { runAlone } = await import('./cli/run-alone.js');
  const path = __dirname + '/commands/' + args[0].replace(':', '/');
  const command = await import(path + (require('node:fs').existsSync(path) ? '/index.js' : '.js'));
  await runAlone(command.default, args, { root, version: require('../package.json').version });
};`;

const CACHE = join(ROOT, '.cache', 'earlier-builds');
/** Raise this when `compile` changes, so that no cached build is used. */
const RECIPE = 2;
const SHIPPED = ['bin', 'src', 'proto', 'package.json', 'oclif.manifest.json'];

/**
 * Builds a commit of this repository, without its dashboard and bundled key commands, and returns
 * the path of its launcher. The build is cached, and uses this checkout's node_modules.
 */
export async function earlierBuild(commit: string): Promise<string> {
  const folder = join(CACHE, `${commit}.${RECIPE}`);
  const launcher = join(folder, 'bin', 'run.js');
  if (existsSync(launcher)) return launcher;
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0)
    throw new Error(
      `commit ${commit} is not in this checkout: an upgrade from it needs git and the full history (git fetch --unshallow)`,
    );
  mkdirSync(CACHE, { recursive: true });
  // An interrupted build must not be mistaken for a cached one.
  const fresh = mkdtempSync(`${folder}-`);
  try {
    await compile(commit, fresh);
    renameSync(fresh, folder);
  } catch (error) {
    // Another process may have built the same commit meanwhile.
    if (!existsSync(launcher)) throw error;
  } finally {
    rmSync(fresh, { recursive: true, force: true });
  }
  return launcher;
}

/** The last release whose library works with the nodes of all earlier ones. */
const LENIENT_RELEASE = '0.9.0';

/** Loads a library that works with a release's nodes. This build's nodes serve that of the last one. */
export async function libraryFor(release: Release): Promise<{ readonly connect: typeof connect }> {
  const isEarlier = RELEASE_NAMES.indexOf(release) < RELEASE_NAMES.indexOf(LENIENT_RELEASE);
  const launcher = await earlierBuild(RELEASES[isEarlier ? LENIENT_RELEASE : release]);
  const file = join(launcher, '../../dist/client/grpc/connect.js');
  return (await import(pathToFileURL(file).href)) as { readonly connect: typeof connect };
}

async function compile(commit: string, folder: string): Promise<void> {
  const archive = execFileSync('git', ['archive', commit, ...SHIPPED], {
    cwd: ROOT,
    maxBuffer: 64 * 1024 * 1024,
  });
  execFileSync('tar', ['-xf', '-', '-C', folder], { input: archive });
  const sources = join(folder, 'src');
  await build({
    entryPoints: readdirSync(sources, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .map((file) => join(sources, file)),
    outbase: sources,
    outdir: join(folder, 'dist'),
    format: 'esm',
    platform: 'node',
    target: 'es2023',
    // The certificate library of releases before 0.8.0 loaded this polyfill by itself.
    banner: { js: "import 'reflect-metadata';" },
  });
  for (const bundle of ['servers.cjs', 'other-commands.cjs'])
    writeFileSync(join(folder, 'dist', bundle), STAND_IN);
  rmSync(sources, { recursive: true });
}
