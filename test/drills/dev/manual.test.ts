import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { shellQuote } from '../../../src/stdx/shell-words.js';
import { shellBlocksOf, USER_PAGES, type ShellBlock } from '../../support/docs/pages.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { endLocalCluster, recordedState } from './local-cluster.js';

/** Every other `sh` block with a `kv` command runs. `manual-commands.test.ts` parses these too. */
const SECTIONS_NOT_RUN: Readonly<Record<string, string>> = {
  'docs/deployment.md#a-cluster-by-hand': 'by-hand.test.ts runs it',
  'docs/data.md#batches': 'needs jq',
  'docs/load-testing.md#choosing-a-load': 'takes minutes; bench.test.ts runs short loads',
  'docs/modes.md#locks': 'needs jq',
  'docs/deployment.md#systemd': 'test/deploy runs it',
  'docs/deployment.md#routers-with-systemd': 'test/deploy runs it',
  'docs/protocol.md#quick-start': 'test/deploy runs it',
  'docs/deployment.md#rolling-restarts': 'needs other machines',
  'docs/upgrading.md#upgrade-a-cluster': 'needs other machines',
  'docs/upgrading.md#upgrading-by-rack': 'needs other machines',
  'docs/deployment.md#several-nodes-on-one-machine': 'needs other machines',
  'docs/incidents.md#a-node-is-permanently-lost': 'needs dead nodes',
  'docs/incidents.md#a-node-has-lost-its-volume': 'in-place.test.ts runs it',
  'docs/incidents.md#most-voters-are-lost': 'needs dead nodes',
  'docs/incidents.md#most-owners-of-a-range-are-lost': 'needs dead nodes',
  'docs/incidents.md#nodes-were-restored-from-snapshots': 'needs dead nodes',
  'docs/operations.md#removing-nodes': 'needs five nodes',
  'docs/security.md#set-up-a-new-cluster': 'needs other machines',
  'docs/security.md#secure-a-running-cluster': 'needs other machines',
  'docs/security.md#connect': 'needs other machines',
  'docs/security.md#certificates': 'needs an authority from elsewhere',
  'docs/tls.md#peer-identity': 'needs other machines',
  'docs/backup.md#s3': 'needs an S3 server',
  'docs/backup.md#encryption': 'needs nodes with the key',
  'docs/users.md#recover-access': 'asks for a password',
};

/** Lines that need a terminal, never end, or have placeholders. */
const LINE_NOT_RUN = /^kv (?:dashboard|hints purge|whoami --user)|--follow|--worker|DIR ID/;

/** What the text around a block assumes. */
const SET_UP: Readonly<Record<string, string>> = {
  'README.md#try-it': 'kv status --until healthy',
  'docs/backup.md#make-a-backup': 'kv namespace create orders; kv put -n orders order:1042 tea',
  'docs/backup.md#restore': 'kv namespace drop orders --confirm orders',
  'docs/backup.md#restore-with-many-cores-and-machines':
    'kv namespace drop orders --confirm orders',
  'docs/backup.md#restore-beside-live-data':
    'kv put -n orders order:1042 milk; now=$(node -p "new Date().toISOString()")',
  'docs/incidents.md#the-disk-is-nearly-full': 'echo hello > keys.txt',
  'docs/operations.md#namespaces': 'kv namespace drop sessions --confirm sessions',
  'docs/security.md#users-and-roles': 'kv namespace create orders',
};

/** Fits the examples to this machine, to three nodes, and to a script that cannot answer prompts. */
const REPLACEMENTS: readonly (readonly [RegExp, string])[] = [
  [/^npx /, ''],
  [/ \/(?=(?:mnt|tmp|var)\/)/g, ' $HOME/'],
  [/HOST:PORT/, `$(node -p "require('$(ls $HOME/tmp/drill/*/state.json)').nodes[0].listen")`],
  [/\bn[4-9]\b/g, 'n3'],
  [/--rack r3/, '--rack rack1'],
  [/--at 2026\S+/, '--at $now'],
  [/^kv namespace drop (\S+)/, '$& --confirm $1'],
  [/^kv namespace alter .* --replication \S+/, '$& --yes'],
  [/^kv user create app /, '$&--no-password '],
];

/**
 * A restore needs empty namespaces, so its page comes first. `cli.md` has no sequence to follow,
 * `data-centres.test.ts` runs its own page, and `test/deploy` runs that of Kubernetes.
 */
const PAGES = [...new Set(['docs/backup.md', ...USER_PAGES])].filter(
  (one) => !['docs/cli.md', 'docs/data-centres.md', 'docs/kubernetes.md'].includes(one),
);
const scripts = PAGES.flatMap(shellBlocksOf).filter(({ isScript }) => isScript);
const blocks = scripts.filter(({ section }) => !(section in SECTIONS_NOT_RUN));
const isSecure = ({ section }: ShellBlock): boolean => section.startsWith('docs/security.md');

const named = (some: readonly ShellBlock[]): readonly (readonly [string, ShellBlock])[] =>
  some.map((block) => [block.section, block]);

const stage = new Stage();
const devDir = join(stage.dir, 'kv/dev');

beforeAll(() => {
  mkdirSync(join(stage.dir, 'bin'));
  symlinkSync(join(ROOT, 'bin/run.js'), join(stage.dir, 'bin/kv'));
  symlinkSync(join(ROOT, 'examples'), join(stage.dir, 'examples'));
});

afterAll(async () => {
  for (const dir of ['tmp/drill/old', 'tmp/drill/new', 'kv/dev'])
    await endLocalCluster(join(stage.dir, dir));
  await stage.clear();
});

/** Stops at a line whose exit code is not 0, or not the one that its comment announces. */
function scriptOf({ section, lines }: ShellBlock): string {
  const checked = lines
    .filter((line) => !LINE_NOT_RUN.test(line))
    .map((line) => {
      const code = /# .*exits with (\d+)/.exec(line)?.[1] ?? '0';
      const expected = line.includes('# fails') ? '!= 0' : `= ${code}`;
      const fitted = REPLACEMENTS.reduce((text, [from, to]) => text.replace(from, to), line);
      return `${fitted}\n[ $? ${expected} ] || { echo ${shellQuote(`failed: ${line}`)}; exit 1; }`;
    });
  return ['set -o pipefail', SET_UP[section] ?? '', ...checked].join('\n');
}

async function run(script: string, endpoints: string): Promise<CommandEnd> {
  const env = { PATH: `${stage.dir}/bin:${process.env['PATH'] ?? ''}`, KV_ENDPOINTS: endpoints };
  const shell = stage.run(['bash', '-c', script], { env, cwd: stage.dir });
  return { ...(await shell.ended), stdout: shell.stdout, stderr: shell.stderr };
}

function expectSuccess({ code, stdout, stderr }: CommandEnd): void {
  expect(code, `${stdout}${stderr}`).toBe(0);
}

it('the sections that are not run or need a set-up exist', () => {
  const sections = scripts.map(({ section }) => section);
  const listed = Object.keys({ ...SECTIONS_NOT_RUN, ...SET_UP });
  expect(listed.filter((section) => !sections.includes(section))).toEqual([]);
});

describe('on a local cluster, the commands run in', () => {
  let endpoints: string;

  beforeAll(async () => {
    expectSuccess(await stage.command(['dev', 'up']));
    endpoints = recordedState(devDir)
      .nodes.map(({ listen }) => listen)
      .join(',');
  });

  afterAll(async () => {
    await endLocalCluster(devDir);
  });

  it.each(named(blocks.filter((block) => !isSecure(block))))('%s', async (_, block) => {
    expectSuccess(await run(scriptOf(block), endpoints));
  });
});

describe('on a secure node, the commands run in', () => {
  let endpoint: string;

  beforeAll(async () => {
    expectSuccess(await stage.command(['cert', 'init', '--name', 'prod']));
    expectSuccess(await stage.command(['cert', 'node', 'n1']));
    const tlsDir = join(stage.dir, '.config/kv/certs/prod/nodes/n1');
    endpoint = (await startNode(stage, 'n1', ['--init', '--tls-dir', tlsDir])).ready.listen;
    expectSuccess(await stage.command(['context', 'add', 'prod', '-e', endpoint]));
  });

  it.each(named(blocks.filter(isSecure)))('%s', async (_, block) => {
    expectSuccess(await run(`unset KV_ENDPOINTS\n${scriptOf(block)}`, endpoint));
  });
});
