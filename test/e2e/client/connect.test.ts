import { createServer, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { KvError } from '../../../src/core/errors.js';
import { finish } from '../../support/processes/installed-kv.js';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { unusedAddress } from '../../support/processes/unused-address.js';

let stage: Stage;
let address: string;

beforeAll(async () => {
  stage = new Stage();
  address = (await startNode(stage, 'n1', ['--init'])).ready.listen;
});

afterEach(() => {
  vi.unstubAllEnvs();
});

afterAll(async () => {
  await stage.clear();
});

describe('connect', () => {
  it('needs one address to write and read strings', async () => {
    const kv = await connect(address);
    await kv.put('hello', 'world');
    expect((await kv.get('hello')).text()).toBe('world');
    await kv.close();
    await expect(kv.get('hello')).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
  });

  it('accepts options and several addresses, of which only one responds', async () => {
    const gone = await unusedAddress();
    for (const to of [`${gone}, ${address}`, [gone, address], { endpoints: [gone, address] }]) {
      await using kv = await connect(to, { level: 'one', timeoutMs: 10_000 });
      const { trace } = await kv.put('k', 'v', { trace: true });
      expect(trace).toMatchObject({ level: 'one' });
    }
  });

  it('uses KV_ENDPOINTS when no address is given', async () => {
    vi.stubEnv('KV_ENDPOINTS', ` ${address}\r\n`);
    await using kv = await connect();
    await kv.put('from', 'environment');
    expect((await kv.get('from')).text()).toBe('environment');
  });

  it('reports which addresses did not respond, and what to do', async () => {
    const [one, two] = [await unusedAddress(), await unusedAddress()];
    const failed = connect([one, two], { timeoutMs: 500 });
    await expect(failed).rejects.toBeInstanceOf(KvError);
    await expect(failed).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: `no node responded: ${one}: connection refused; ${two}: connection refused; start a node there, or pass the address of a running node`,
    });
  });

  it('does not wait for its timeout with failFast, if nothing listens', async () => {
    const failed = connect(await unusedAddress(), { failFast: true, timeoutMs: 3_600_000 });
    await expect(failed).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
  });

  it('times out on an address that accepts connections but never responds', async () => {
    const sockets: Socket[] = [];
    const silent = createServer((socket) => sockets.push(socket));
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
    // A TCP server always has an AddressInfo.
    const { port } = silent.address() as AddressInfo;
    await expect(connect(`127.0.0.1:${port}`, { timeoutMs: 200 })).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: `no node responded: 127.0.0.1:${port}: no response; start a node there, or pass the address of a running node`,
    });
    for (const socket of sockets) socket.destroy();
    await new Promise((resolve) => silent.close(resolve));
  });

  it('rejects an address of the wrong type', async () => {
    await expect(connect(7401 as never)).rejects.toThrow(
      'the address must be a string such as "127.0.0.1:7400", or an array of them, not the number 7401',
    );
  });
});

describe("a program's fake timers", () => {
  it.each<[string, Parameters<typeof vi.useFakeTimers>[0]]>([
    ['a date in the past', { now: 0 }],
    ['a date in the future', { now: new Date('2100-01-01') }],
  ])('do not reach the library under Vitest, with %s', async (_, options) => {
    const early = await connect(address);
    vi.useFakeTimers(options);
    onTestFinished(() => void vi.useRealTimers());
    for (const kv of [early, await connect(address)]) {
      await kv.put('fake', 'time');
      vi.advanceTimersByTime(3_600_000);
      expect((await kv.get('fake')).text()).toBe('time');
      expect(await kv.scan({ prefix: 'fake' }).count()).toBe(1);
      await kv.close();
    }
  });

  it('do not reach the library under node:test', async () => {
    const program = `
      import { mock } from 'node:test';
      import { connect } from ${JSON.stringify(join(ROOT, 'dist/client/package-entry.js'))};
      mock.timers.enable();
      const kv = await connect(process.argv[1]);
      await kv.put('mocked', 'time');
      console.log((await kv.get('mocked')).text(), await kv.scan({ prefix: 'mocked' }).count());
      await kv.close();`;
    const command = [process.execPath, '--input-type=module', '--eval', program, address];
    expect(await finish(stage, command)).toMatchObject({ code: 0, stdout: 'time 1\n' });
  });
});
