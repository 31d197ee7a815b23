import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  statfsSync,
  symlinkSync,
} from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { cleanEnv } from '../support/processes/kv-process.js';
import type { Stage } from '../support/processes/stage.js';
import { ROOT } from '../support/processes/staged-process.js';
import { requireRoot } from './network.js';
import { createRoot, outputOf, sandboxed, type Variables } from './sandbox.js';

const BUILDS_BYTES = 2 * 1024 ** 3;

/** The result of a Dockerfile's stage. */
export interface Image {
  readonly root: string;
  readonly workdir: string;
  readonly env: Variables;
  readonly user?: string;
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  readonly healthCheck: readonly string[];
  readonly ports: readonly number[];
  readonly volumes: readonly string[];
  /** Files that are mounted instead of copied. */
  readonly mounts?: Variables;
}

interface Build {
  readonly stage: Stage;
  readonly context: string;
  /** The root directories of the named stages. */
  readonly roots: Map<string, string>;
}

/**
 * Returns a directory for builds, in memory if that has room and may hold programs. Some disks take
 * a minute to delete an image's files.
 */
export function buildsParent(): string {
  requireRoot();
  const canRun = /^\S+ \/dev\/shm (?!.*noexec)/m.test(readFileSync('/proc/mounts', 'utf8'));
  if (!canRun) return tmpdir();
  const { bavail, bsize } = statfsSync('/dev/shm');
  return bavail * bsize >= BUILDS_BYTES ? '/dev/shm' : tmpdir();
}

/** Runs the instructions of `deploy/Dockerfile` in a clone or a release. It fails on unknown ones. */
export async function buildImage(stage: Stage, context: string, skipped?: RegExp): Promise<Image> {
  const build = { stage, context, roots: new Map<string, string>() };
  let image: Image | undefined;
  for (const line of linesOf(join(context, 'deploy/Dockerfile'))) {
    if (skipped?.test(line) === true) continue;
    if (line.startsWith('FROM ')) image = baseImage(build, line);
    else if (image !== undefined) image = await apply(build, image, line);
  }
  if (image === undefined) throw new Error('the Dockerfile has no FROM');
  return image;
}

/** Returns an image with the Dockerfile's settings that runs this checkout, and so needs no build. */
export async function checkoutImage(stage: Stage): Promise<Image> {
  const image = await buildImage(stage, ROOT, /^(?:RUN|COPY) /);
  symlinkSync('/project/bin/run.js', join(image.root, 'usr/local/bin/kv'));
  return { mounts: { '/project': ROOT }, ...image };
}

function linesOf(file: string): readonly string[] {
  const text = readFileSync(file, 'utf8')
    .replace(/^#.*\n/gm, '')
    .replaceAll('\\\n', '');
  return text.split('\n').filter((line) => line !== '');
}

function baseImage({ stage, roots }: Build, line: string): Image {
  const match = /^FROM node:\d+-slim(?: AS (\w+))?$/.exec(line);
  if (match === null) throw unsupported(line);
  const root = createRoot(join(mkdtempSync(join(stage.dir, 'image-')), 'root'));
  roots.set(match[1] ?? '', root);
  const lists = { entrypoint: ['docker-entrypoint.sh'], command: [], healthCheck: [] };
  return { root, workdir: '/', env: {}, ports: [], volumes: [], ...lists };
}

async function apply(build: Build, image: Image, line: string): Promise<Image> {
  const [instruction = '', ...words] = line.split(' ');
  const rest = words.join(' ');
  const array = (): readonly string[] => JSON.parse(rest.slice(rest.indexOf('['))) as string[];
  switch (instruction) {
    case 'RUN':
      await run(build, image, rest);
      return image;
    case 'COPY':
      copy(build, image, words);
      return image;
    case 'WORKDIR':
      mkdirSync(join(image.root, rest), { recursive: true });
      return { ...image, workdir: rest };
    case 'ENV': {
      const pairs = words.map((word) => word.split('=') as [string, string]);
      return { ...image, env: { ...image.env, ...Object.fromEntries(pairs) } };
    }
    case 'USER':
      return { ...image, user: rest };
    case 'VOLUME':
      return { ...image, volumes: words };
    case 'EXPOSE':
      return { ...image, ports: words.map(Number) };
    case 'HEALTHCHECK':
      return { ...image, healthCheck: array() };
    case 'ENTRYPOINT':
      return { ...image, entrypoint: array() };
    case 'CMD':
      return { ...image, command: array() };
    default:
      throw unsupported(line);
  }
}

/** npm gets this machine's settings and cache, which `npm ci` has already filled. */
async function run({ stage }: Build, image: Image, script: string): Promise<void> {
  const inherited = Object.entries(cleanEnv()).flatMap(([name, value = '']) =>
    name.startsWith('npm_') ? [] : [[name, value] as const],
  );
  const npm = { npm_config_prefer_offline: 'true', npm_config_audit: 'false', TMPDIR: '/tmp' };
  const certificates = { NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? '' };
  const isNpm = script.includes('npm ');
  const sandbox = {
    ...{ root: image.root, cwd: image.workdir, user: image.user, isReadOnly: false },
    writable: isNpm ? { [homedir()]: homedir() } : {},
    readable: isNpm ? { '/etc': '/etc' } : {},
    env: { ...Object.fromEntries(inherited), ...npm, ...certificates, ...image.env },
  };
  await outputOf(stage.run(sandboxed(sandbox, ['/bin/sh', '-c', script])));
}

function copy({ context, roots }: Build, image: Image, words: readonly string[]): void {
  const [source = '', target = '', ...more] = words.filter((word) => !word.startsWith('--from='));
  if (more.length > 0) throw unsupported(`COPY ${words.join(' ')}`);
  const to = join(image.root, posix.resolve(image.workdir, target));
  const options = { recursive: true, verbatimSymlinks: true };
  const from = roots.get(/^--from=(\w+)$/.exec(words[0] ?? '')?.[1] ?? 'the context');
  if (from !== undefined) {
    cpSync(join(from, source), to, options);
    return;
  }
  const pattern = new RegExp(source === '.' ? '' : `^${source.replace('*', '.*')}$`);
  for (const name of sentFiles(context).filter((one) => pattern.test(one)))
    cpSync(join(context, name), join(to, name), options);
}

/** Applies an ignore file that excludes everything, and then names its exceptions. */
function sentFiles(context: string): readonly string[] {
  const [all, ...exceptions] = linesOf(join(context, 'deploy/Dockerfile.dockerignore'));
  if (all !== '*' || !exceptions.every((line) => /^![\w.-]+$/.test(line)))
    throw unsupported('the patterns of the ignore file');
  return readdirSync(context).filter((name) => exceptions.includes(`!${name}`));
}

function unsupported(what: string): Error {
  return new Error(`the test cannot run this: ${what}`);
}
