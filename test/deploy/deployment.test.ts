import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { PACKAGE_FILE } from '../support/processes/installed-kv.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT } from '../support/processes/staged-process.js';
import {
  COMPOSE_FILE,
  composeMembers,
  INSECURE_FILE,
  securedMembers,
  SERVICES,
} from './compose.js';
import { buildImage, buildsParent, type Image } from './image.js';
import { endOf, mainPid, outputOf } from './sandbox.js';
import { expectCluster, expectRouter, Site, stop } from './site.js';
import { Machine, unitSetting } from './systemd.js';
import { tool } from './tools.js';

/** Long enough for a build that cannot reuse `dist/` or npm's cache. */
const BUILD_MS = 600_000;

const builds = new Stage(buildsParent());
let image: Image;
let stage: Stage;
let site: Site;

beforeAll(async () => {
  image = await buildImage(builds, ROOT);
}, BUILD_MS);

beforeEach(async ({ onTestFinished }) => {
  stage = new Stage();
  site = await Site.create(stage, image);
  onTestFinished(() => site.clear());
});

afterAll(async () => {
  await builds.clear();
});

describe('the image', () => {
  it('has a user other than root, and neither sources nor development tools', () => {
    expect(image.user).toMatch(/^[1-9]\d*:[1-9]\d*$/);
    const installed = join(image.root, 'opt/kv');
    expect(readdirSync(installed)).not.toContain('src');
    expect(existsSync(join(installed, 'node_modules/vitest'))).toBe(false);
  });

  it('has the Lua engine', () => {
    expect(existsSync(join(image.root, 'opt/kv/dist/redis/io/redis_lua.wasm'))).toBe(true);
  });

  it('lets a node or a router listen on every interface', () => {
    const everywhere = '[::]:7400';
    expect(image.env).toMatchObject({ KV_NODE_LISTEN: everywhere, KV_ROUTER_LISTEN: everywhere });
  });

  it('serves IPv4 and IPv6 with its own settings, and is healthy where IPv6 is turned off', async () => {
    const env = { ...image.env, KV_NODE_INIT: 'true', KV_NODE_ADVERTISE: '::1' };
    const writable = { '/data': site.directory(0o777), '/tmp': site.directory(0o1777) };
    const run = (command: readonly string[]) =>
      site.run(command, { env, user: image.user, writable });
    expect(await endOf(run(image.command))).toMatchObject({ code: 78 });
    await run(['env', 'KV_INSECURE=true', ...image.command]).line(/serving clients on/);
    expect(await site.shell("kv put k v -q -e '[::1]:7400'; kv get k -e 127.0.0.1:7400")).toBe('v');
    const turnOff = 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6';
    await outputOf(site.network.run(['sh', '-c', turnOff]));
    await outputOf(run(image.healthCheck));
  });

  it(
    'also builds from a release, and its node can be stopped while it waits',
    async () => {
      const release = join(builds.dir, 'package');
      const pack = ['npm', 'pack', '--ignore-scripts', '--pack-destination', builds.dir];
      await outputOf(stage.run(pack));
      await outputOf(stage.run(['tar', 'xzf', PACKAGE_FILE], { cwd: builds.dir }));

      site = await Site.create(stage, await buildImage(builds, release));
      const [n1] = composeMembers(site, { isInsecure: true });
      const waiting = n1?.start();
      if (waiting === undefined) throw new Error('the Compose file has no service');
      await waiting.line(/waiting for/);
      process.kill(mainPid(waiting), 'SIGTERM');
      expect(await waiting.ended).toMatchObject({ code: 143 });
    },
    BUILD_MS,
  );
});

describe('the Compose file', () => {
  it('matches the schema, and publishes the client ports only on loopback', async () => {
    const schema = ['--builtin-schema', 'vendor.compose-spec'];
    await outputOf(stage.run([tool('check-jsonschema'), ...schema, COMPOSE_FILE, INSECURE_FILE]));
    const ports = Object.values(SERVICES).flatMap((service) => service.ports);
    expect(new Set(ports).size).toBe(4);
    for (const port of ports) expect(port).toMatch(/^127\.0\.0\.1:\d+:7400$/);
  });

  it.for(['secure', 'insecure'])(
    'forms a cluster that survives a restart, and a router for it: %s',
    async (kind) => {
      const isInsecure = kind === 'insecure';
      const members = isInsecure
        ? composeMembers(site, { isInsecure })
        : await securedMembers(site);
      const router = members[3]!;
      const started = router.start();
      await started.line(/not ready/);
      expect(await router.isReady()).toBe(false);
      await expectCluster(site, members.slice(0, 3), 'n1:7400,n2:7400,n3:7400');
      expect(await router.isReady()).toBe(true);
      await expectRouter(site, started, `-e router:7400 ${isInsecure ? '' : '--context prod'}`);
    },
  );
});

describe('the systemd unit', () => {
  const install = async (machine: Machine, names: readonly string[]) => {
    const issue = names.map((name) => `kv cert node ${name} ${name}.example.com --out ~/${name}`);
    await site.shell(['kv cert init --name prod', ...issue].join('\n'));
    const members = [];
    for (const name of names) members.push(await machine.install(name));
    return members;
  };

  it('runs three nodes on a machine, which restart, reload and make backups, and a router', async () => {
    const machine = new Machine(site);
    const members = await install(machine, ['n1', 'n2', 'n3']);
    const endpoints = 'n1.example.com:7400,n2.example.com:7400,n3.example.com:7400';
    await site.shell(`kv context add prod -e ${endpoints}`);
    const [n1] = await expectCluster(site, members, endpoints);
    if (n1 === undefined) throw new Error('there is no node');

    await site.shell('kv cert router edge kv.example.com --out ~/router');
    const router = await machine.installRouter('kv.example.com');
    await expectRouter(site, router, '--context prod -e kv.example.com:7400');

    const reload = unitSetting('ExecReload').map((word) =>
      word.replace('$MAINPID', String(mainPid(n1))),
    );
    await outputOf(machine.run('n1', reload));
    await n1.line(/SIGHUP: log level/);
    await site.shell('kv backup create /var/lib/kv/backups --to /var/backups/kv');
    await stop(n1);

    await machine.shell('chmod 700 /etc/kv/tls');
    const { code, stderr } = await endOf(machine.run('n1', unitSetting('ExecStart')));
    expect(stderr).toContain('/etc/kv/tls/n1: permission denied');
    expect(unitSetting('RestartPreventExitStatus')).toContain(String(code));
  });

  it.for(['kv@n1', 'kv-router'])(
    '%s passes the checks of systemd-analyze, with an exposure of at most 1.5',
    async (unit) => {
      const analyze = tool('systemd-analyze');
      const machine = new Machine(site);
      await machine.shell('cp deploy/systemd/*.service /etc/systemd/system');
      // `verify` only warns of a setting that it does not know.
      expect(await machine.shell(`${analyze} verify ${unit}.service 2>&1`)).toBe('');
      await machine.shell(
        `${analyze} security --offline=true --threshold=15 /etc/systemd/system/${unit}.service`,
      );
    },
  );
});
