import { beforeEach, describe, expect, it } from 'vitest';
import { Stage } from '../support/processes/stage.js';
import { buildsParent, checkoutImage } from './image.js';
import { endOf } from './sandbox.js';
import { Site } from './site.js';

// Each test has a network namespace of its own, so no other machine reaches its wildcard addresses.

const N1 = 'kv node start --init --name n1 --data-dir ~/n1 --advertise 127.0.0.1';
const ROUTER = 'kv router --join 127.0.0.1:7400';
const EVERYWHERE = '--listen 0.0.0.0:7400';
const CERTIFY = `kv cert init --name kv --no-use; kv cert node n1 --out ~/n1/tls
kv cert node n2 --out ~/n2/tls; kv cert router edge --out ~/router`;

let site: Site;

beforeEach(async ({ onTestFinished }) => {
  const stage = new Stage(buildsParent());
  site = await Site.create(stage, await checkoutImage(stage));
  onTestFinished(() => site.clear());
});

async function expectRefusal(script: string, code: number, text: RegExp): Promise<void> {
  const end = await endOf(site.start(script));
  expect(end, script).toMatchObject({ code, stderr: expect.stringMatching(text) as unknown });
}

/** Sends a Redis command without a login, and returns the first line of the reply. */
function redis(command: string): Promise<string> {
  return site.shell(`exec 3<>/dev/tcp/127.0.0.1/6379; printf '${command}\\r\\n' >&3; head -1 <&3`);
}

describe('beyond loopback', { timeout: 240_000 }, () => {
  it('no port for data opens without a certificate or --insecure', async () => {
    for (const script of [
      `${N1} ${EVERYWHERE}`,
      `${N1} --peer-listen '[::]:8400'`,
      `KV_INSECURE=false ${N1} --redis-listen 0.0.0.0:6379`,
      `${ROUTER} --listen 0.0.0.0:7500`,
    ])
      await expectRefusal(script, 78, /anyone could read.*--tls-dir.*--insecure/s);
    expect(await site.shell('ls ~')).not.toContain('n1');

    await site.start(`KV_INSECURE=true ${N1} ${EVERYWHERE}`).line(/anyone can read/);
    await site.start(`${ROUTER} --listen 0.0.0.0:7500 --insecure`).line(/anyone can read/);
    expect(await site.shell('kv put k v -q -e 127.0.0.1:7500; kv get k')).toBe('v');
  });

  it('certificates alone let nobody in before the stage is required', async () => {
    const n2 = `kv node start --name n2 --data-dir ~/n2 --join 127.0.0.1:7400 --listen 0.0.0.0:7402 --advertise 127.0.0.1`;
    const open = site.start(`${N1} ${EVERYWHERE} --insecure`);
    await open.line(/serving clients on/);
    await site.shell(`kv put k v; ${CERTIFY}; kv security stage optional --context kv`);

    await expectRefusal(n2, 78, /stage is optional.*--insecure/s);
    expect(await site.shell('kv node list')).not.toContain('n2');

    const flags = '--tls-dir ~/router --listen 0.0.0.0:7500 --redis-listen 0.0.0.0:6379';
    const router = site.start(`${ROUTER} ${flags}`);
    await router.line(/listening for clients on/);
    const get = 'kv get k -e 127.0.0.1:7500';
    await expectRefusal(get, 77, /requires TLS/);
    await expectRefusal(`${get} --ca ~/router/ca.crt`, 77, /requires a login.*--insecure/s);
    expect(await redis('GET k')).toMatch(/^-/);
    expect(await site.shell(`${get} --context kv`)).toBe('v');

    await site.shell('kv context use kv; kv security stage required --yes');
    await site.start(n2).line(/serving clients on/);
    await site.shell('kv status --until healthy --timeout 60s');
    await expectRefusal('kv security stage optional --yes', 6, /n2.*restart it with --insecure/s);
  });
});
