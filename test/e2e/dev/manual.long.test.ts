import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { examplesOf, textOf, USER_PAGES, type Example } from '../../support/docs/pages.js';
import { PASSWORD, Reader } from './reader.js';

/**
 * Every example of every user page runs here, in a reader's order and on one cluster, unless this
 * table says why it cannot. A key is the id of one example, or a whole page.
 * `manual-commands.test.ts` still parses the commands of these.
 */
const NOT_RUN: Readonly<Record<string, string>> = {
  'README.md#kv': 'builds the clone and runs these tests',
  'docs/operating/deployment.md#install': 'needs root; package.test.ts installs the package',
  'docs/operating/upgrading.md#a-cluster-started-by-hand': 'by-hand.test.ts runs it',
  'docs/operating/backup.md#s3': 'needs an S3 server',
  'docs/operating/backup.md#encryption': 'needs nodes with the key',
  'docs/reference/backup.md#live-disks': 'needs a spare disk',
  'docs/operating/backup.md#restore-a-whole-cluster': 'restore-by-node.test.ts runs it',
  'docs/reference/cli.md': 'has the examples of the help texts, which form no sequence',
  'docs/reference/data.md#batches': 'needs jq',
  'docs/operating/data-centres.md#add-a-data-centre': 'data-centres.test.ts runs it',
  'docs/operating/data-centres.md#retire-a-data-centre': 'data-centres.test.ts runs it',
  'docs/operating/data-centres.md#abandon-a-lost-data-centre': 'data-centres.test.ts runs it',
  'docs/operating/deployment.md#a-cluster-by-hand': 'by-hand.test.ts runs it',
  'docs/operating/deployment.md#systemd': 'test/deploy runs it',
  'docs/operating/deployment.md#the-image-and-compose': 'needs Docker',
  'docs/operating/deployment.md#routers-with-systemd': 'test/deploy runs it',
  'docs/operating/deployment.md#several-nodes-on-one-machine': 'needs other machines',
  'docs/operating/deployment.md#rolling-restarts': 'needs other machines',
  'docs/operating/dead-machine.md#a-machine-with-several-nodes': 'dead-machine.test.ts runs it',
  'docs/operating/dead-machine.md#remove-it': 'needs a fourth machine',
  'docs/reference/incidents.md#a-node-has-lost-its-volume': 'in-place.test.ts runs it',
  'docs/reference/incidents.md#most-voters-are-lost': 'needs dead nodes',
  'docs/reference/incidents.md#most-owners-of-a-range-are-lost': 'needs dead nodes',
  'docs/reference/incidents.md#most-owners-of-a-range-are-lost (2)': 'needs dead nodes',
  'docs/reference/incidents.md#nodes-were-restored-from-snapshots': 'needs dead nodes',
  'docs/operating/kubernetes.md': 'needs Kubernetes; test/deploy runs its procedures',
  'docs/reference/kubernetes.md': 'needs Kubernetes; test/deploy runs its procedures',
  'docs/reference/load-testing.md#choosing-a-load': 'takes minutes; bench.test.ts runs short loads',
  'docs/coding/consistency.md#locks': 'needs jq',
  'docs/coding/testing.md': 'test-store.test.ts runs it',
  'docs/coding/grpc.md#quick-start': 'test/deploy runs it',
  'docs/coding/grpc.md#tls-and-logins': 'test/deploy runs it',
  'docs/coding/grpc.md#go': 'test/deploy runs it',
  'docs/coding/grpc.md#java': 'test/deploy runs it',
  'docs/reference/installation.md': 'install.test.ts installs kv in these ways',
  'docs/reference/protocol.md#listeners': 'needs grpcurl',
  'docs/reference/protocol.md#listeners (2)': 'needs grpcurl',
  'docs/coding/redis.md#the-redis-protocol': 'test/redis runs it',
  'docs/coding/redis.md#scripts': 'test/redis runs it',
  'docs/coding/redis.md#security': 'needs other machines',
  'docs/operating/router.md#start-a-router': 'needs other machines',
  'docs/operating/router.md#security': 'needs other machines',
  'docs/reference/router.md#if-a-routers-key-leaks': 'needs a router with a certificate',
  'docs/internals/scenarios.md#a-large-cluster': 'takes half an hour',
  'docs/internals/scenarios.md#data-centres': 'takes minutes',
  'docs/operating/security.md#set-up-a-new-cluster': 'needs other machines',
  'docs/operating/security.md#secure-a-running-cluster': 'needs other machines',
  'docs/operating/security.md#connect': 'needs other machines',
  'docs/reference/certificates.md#your-own-authority': 'needs an authority from elsewhere',
  'docs/operating/tls.md#peer-identity': 'needs other machines',
  'docs/operating/upgrading.md#upgrade-a-cluster': 'needs other machines',
  'docs/operating/upgrading.md#upgrading-by-rack': 'needs other machines',
  'docs/operating/upgrading.md#upgrading-by-rack (2)': 'needs other machines',
  'docs/operating/users.md#recover-access': 'asks for a password',
};

/** What the text around an example assumes. A page must create its own namespaces. */
const SET_UP: Readonly<Record<string, string>> = {
  'docs/coding/client.md#tls-and-logins': `(umask 077; echo ${PASSWORD} > password) &&
    kv user enable app && kv user passwd app --new-password-file password && kv cert user app --out .`,
  'docs/operating/monitoring.md#find-a-hot-key':
    'kv put post:9 Hello && yes post:9 | head -2000 | kv get --batch',
  // Its replicas agree, whereas a write of an earlier page may have reached only a quorum.
  'docs/operating/operations.md#manual-repair': 'kv repair',
};

/** Transcripts whose numbers depend on the load or on what ran before. */
const FIGURES_VARY = [
  'docs/operating/backup.md#make-a-backup',
  'docs/operating/full-disk.md#see-what-takes-the-space',
  'docs/operating/capacity.md#start-with-three-machines',
  'docs/operating/data-centres.md#data-centres',
  'docs/operating/monitoring.md#find-a-hot-key',
  'docs/operating/monitoring.md#load-testing',
  'docs/operating/operations.md#compaction',
  'docs/operating/tls.md#tls',
];

const NEEDS_TRAFFIC = ['docs/tutorial.md#7-find-a-frozen-node'];

const ALL = USER_PAGES.flatMap(examplesOf);
const pageOf = ({ id }: Example): string => id.replace(/#.*/, '');
const remaining = new Set(ALL.filter((one) => !(one.id in NOT_RUN || pageOf(one) in NOT_RUN)));
const RUN = [...remaining];

/** Takes the remaining examples with these ids or on these pages, in the order of the names. */
function take(...names: readonly string[]): readonly Example[] {
  return names
    .flatMap((name) => RUN.filter((one) => one.id === name || pageOf(one) === name))
    .filter((one) => remaining.delete(one));
}

const readme = take('README.md');
const tutorial = take('docs/tutorial.md');
const withNodeDown = take(
  'docs/reference/incidents.md#incidents',
  'docs/coding/consistency.md#consistency-and-modes',
  'docs/reference/errors.md#error-format',
);
const secure = take(
  'docs/operating/security.md',
  'docs/operating/users.md',
  'docs/operating/audit.md',
  'docs/coding/client.md#tls-and-logins',
  'docs/operating/tls.md',
);
/** These change the cluster's members for good. */
const last = take(
  'docs/operating/dead-machine.md',
  'docs/operating/router.md',
  'docs/operating/data-centres.md',
);
const indexed = textOf('docs/README.md').match(/(?<=\]\()[\w/-]+\.md/g) ?? [];
// The first shows `kv storage show` without the column that a later page's compression adds.
const others = take(
  'docs/operating/full-disk.md',
  ...indexed.map((page) => `docs/${page}`),
  ...USER_PAGES,
);

const reader = new Reader();

function run(examples: readonly Example[]): void {
  it.each(examples.map((one) => [one.id, one] as const))('%s', async (id, example) => {
    await reader.run(example, {
      setUp: SET_UP[id],
      figuresVary: FIGURES_VARY.includes(id),
      needsTraffic: NEEDS_TRAFFIC.includes(id),
    });
  });
}

beforeAll(() => reader.install(RUN));
afterAll(() => reader.leave());

it('the tables name only examples and pages that exist', () => {
  const names = [...USER_PAGES, ...ALL.map(({ id }) => id)];
  const listed = [...Object.keys({ ...NOT_RUN, ...SET_UP }), ...FIGURES_VARY, ...NEEDS_TRAFFIC];
  expect(listed.filter((name) => !names.includes(name))).toEqual([]);
});

describe('from an installed package, the README and the tutorial run:', () => {
  run([...readme, ...tutorial]);

  it('the nodes that they added have exited', async () => {
    const ends = await Promise.all(reader.addedNodes.map((node) => node.ended));
    expect(ends.map(({ code }) => code)).toEqual([0, 0]);
  });
});

describe('with the data that the earlier pages left,', () => run(others));

describe('while n2 is down,', () => {
  beforeAll(async () => {
    await reader.shell('kv dev kill n2');
  });
  afterAll(async () => {
    await reader.shell('kv dev start n2 && kv status --until healthy');
  });
  run(withNodeDown);
});

describe('at last,', () => run(last));

describe('on a secure cluster,', () => {
  beforeAll(async () => {
    await Promise.all(reader.addedNodes.map((node) => node.kill()));
    reader.isSecure = true;
  });
  run(secure);
});
