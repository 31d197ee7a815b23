import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { leftAfter } from '../support/processes/closing-program.js';
import { Stage } from '../support/processes/stage.js';

let stage: Stage;

beforeAll(() => {
  stage = new Stage();
});

afterAll(() => stage.clear());

const NAMESPACES = ['unshare', '--net', '--mount'];

/** Gives a program a network of its own, with a name server at 127.0.0.1. */
function isolated(): readonly string[] {
  writeFileSync(join(stage.dir, 'resolv.conf'), 'nameserver 127.0.0.1\nsearch shop.test\n');
  writeFileSync(join(stage.dir, 'nsswitch.conf'), 'hosts: files dns\n');
  writeFileSync(join(stage.dir, 'hosts'), '127.0.0.1 listed\n');
  const script = `ip link set lo up
    for file in resolv.conf nsswitch.conf hosts; do mount --bind "$0/$file" /etc/$file; done
    exec "$@"`;
  return [...NAMESPACES, 'sh', '-ec', script, stage.dir];
}

/** Knows only the IPv4 address of n1.shop.test, and is silent about names outside that domain. */
const NAME_SERVER = `
  const server = (await import('node:dgram')).createSocket('udp4').bind(53, '127.0.0.1').unref();
  await once(server, 'listening');
  server.on('message', (query, { port, address }) => {
    if (!query.includes('\\x02n1\\x04shop\\x04test\\0')) return;
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const answer = question.at(-3) === 1 ? [192, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 127, 0, 0, 1] : [];
    const head = [query[0], query[1], 129, 128, 0, 1, 0, Math.sign(answer.length), 0, 0, 0, 0];
    server.send(Uint8Array.of(...head, ...question, ...answer), port, address);
  });`;

describe('a name server that is silent', () => {
  it('does not hide a name that the system has cached', async () => {
    const body = `${NAME_SERVER}
      const { promises: system } = await import('node:dns');
      system.lookup = async () => [{ address: '127.0.0.1', family: 4 }];
      const error = await library.connect('cached', { failFast: true }).catch((error) => error);
      console.log(error.message);`;
    expect(await leftAfter(stage, body, isolated())).toContain('cached:7400: connection refused');
  });

  it.each(['n1', 'listed'])('does not hide %s, which the system can resolve', async (host) => {
    const body = `${NAME_SERVER}
      const error = await library.connect('${host}', { failFast: true }).catch((error) => error);
      console.log(error.message);`;
    expect(await leftAfter(stage, body, isolated())).toContain(`${host}:7400: connection refused`);
  });
});
