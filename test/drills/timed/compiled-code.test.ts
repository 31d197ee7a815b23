import { readFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { LAUNCHER } from '../../../src/cli/dev/launcher.js';
import { nodeArguments, startNode, whenReady } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const DIST = new URL('../../../dist/', import.meta.url);
/** V8 compiles early and on the main thread, so the machine's load does not decide what is compiled. */
const TRACED = [
  process.execPath,
  '--trace-deopt-verbose',
  '--no-concurrent-recompilation',
  process.version.startsWith('v20.') ? '--interrupt-budget=20000' : '--no-turbofan',
];
/** Where requests meet metadata, routes and messages. */
const REQUEST_PATH =
  /(node\/(routing|coordinator|replica|metadata\/log-replica|admission\/admitted)|core\/metadata\/cluster-view|wire\/data-|client\/(policies|cluster\/token-map))/;

const stage = new Stage();
afterAll(() => stage.clear());

/** Lists where code bailed out because of an object's shape. The first run of a rare branch does not count. */
function bailouts(trace: string): readonly string[] {
  const bundle = readFileSync(new URL('servers.cjs', DIST), 'utf8').split('\n');
  const sourceOf = (line: number): string =>
    bundle.findLast((text, i) => i < line && /^\/\/ (src|node_modules)\//.test(text)) ?? '';
  const found = trace.matchAll(/reason: wrong (?:map|instance type).*\n.*? at <(.*?):(\d+):\d+>/g);
  return [...found].map(([, file = '', line]) =>
    file.endsWith('servers.cjs')
      ? `${sourceOf(Number(line))} ${bundle[Number(line) - 1]?.trim()}`
      : `${file}:${line}`,
  );
}

it('a join keeps the compiled request path of a node and of a client', async () => {
  const flags = ['--vnodes', '4', '--log-level', 'error', '--background-threads', 'compete'];
  const node = stage.run([
    ...TRACED,
    LAUNCHER,
    ...nodeArguments(stage, 'n1', ['--init', ...flags]),
  ]);
  const { listen } = (await whenReady(stage, 'n1', node)).ready;
  await startNode(stage, 'n2', ['--join', listen, ...flags]);
  // Each lane has its own key.
  const program = `
    const { connect } = await import(${JSON.stringify(new URL('client/package-entry.js', DIST))});
    const kv = await connect('${listen}');
    const use = (count) => Promise.all(['a', 'b', 'c', 'd'].map(async (key) => {
      for (let i = 0; i < count; i++) await (i % 3 ? kv.get(key) : kv.put(key, 'v')).catch(console.error);
    }));
    await use(1000);
    console.error('warmed up');
    for (;;) await use(3).then(() => new Promise((resolve) => setTimeout(resolve, 50)));`;
  const client = stage.run([...TRACED, '--input-type=module', '-e', program]);
  await expect.poll(() => client.stderr, { timeout: 120_000 }).toContain('warmed up');
  const marks = [node, client].map((traced) => ({ traced, from: traced.stdout.length }));

  await startNode(stage, 'n3', ['--join', listen, ...flags]);
  expect((await stage.command(['node', 'join', 'n3', '--yes', '-e', listen])).code).toBe(0);

  expect(client.running).toBe(true);
  // Every start has some, so this shows that the trace is understood.
  expect(bailouts(node.stdout).join()).toContain('src/');
  const [ofNode, ofClient] = marks.map(({ traced, from }) =>
    bailouts(traced.stdout.slice(from)).filter((place) => REQUEST_PATH.test(place)),
  );
  // A stall of the machine adds a few, through timeouts and hedges.
  expect(ofNode?.length, ofNode?.join('\n')).toBeLessThan(8);
  expect(ofClient?.length, ofClient?.join('\n')).toBeLessThan(4);
}, 180_000);
