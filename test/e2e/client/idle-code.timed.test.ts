import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const PACKAGE_ENTRY = new URL('../../../dist/client/package-entry.js', import.meta.url).href;

const PROGRAM = `
  const { connect } = await import(${JSON.stringify(PACKAGE_ENTRY)});
  const kv = await connect(process.argv[1], { timeoutMs: 30_000 });
  async function use(_, lane) {
    for (let i = 0; i < 300; i++) await (i % 5 ? kv.get('i' + lane) : kv.put('i' + lane, 'v'));
  }
  await Promise.all(Array.from({ length: 32 }, use));
  await new Promise(setImmediate);
  gc();
  await kv.close();`;

/** Like the collections that shrink an idle heap, the program's own spares no unused shape. */
const FLAGS = ['--expose-gc', '--retain-maps-for-n-gc=0', '--trace-opt', '--trace-deopt'];

// With three nodes the calls are direct, and with one they fall back to a coordinator.
it.each([1, 3])('an idle program keeps the compiled codecs (%i nodes)', async (nodes) => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const { ready } = (await RealCluster.start(stage, nodes, FAST_GOSSIP)).node('n1');
  const args = [...FLAGS, '--input-type=module', '-e', PROGRAM, ready.listen];
  const { stdout } = await promisify(execFile)(process.execPath, args, { maxBuffer: Infinity });
  const lines = stdout
    .split('\n')
    .filter((line) => /writeClientOp|readResult|FoundValue/.test(line));
  expect(lines.join()).toContain('completed');
  expect(lines.filter((line) => line.includes('weak objects'))).toEqual([]);
});
