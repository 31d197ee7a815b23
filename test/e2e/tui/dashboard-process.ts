/**
 * Runs the dashboard on a fake cluster in its own process. The tests start it in a terminal; to
 * start it by hand:
 *
 *     node --import tsx test/e2e/tui/dashboard-process.ts [nodes] [view]
 *
 * Extra keys: K kills the initially viewed node, T sends SIGTERM, X throws an uncaught error.
 */
process.env['NODE_ENV'] = 'production';

const { runDashboard } = await import('../../../src/tui/main.js');
const { LivingSource } = await import('../../support/tui/fake-source.js');
const { SIX_NODES } = await import('../../support/tui/fake-cluster.js');

const nodes = Number(process.argv[2] ?? 6);
const source = new LivingSource(() =>
  nodes === 6 ? SIX_NODES : { nodes, second: 0, states: { n17: ['down', 20] } },
);

/** The dashboard also receives the extra keys, but ignores them. */
const read = process.stdin.read.bind(process.stdin);
process.stdin.read = (size?: number): unknown => {
  const typed: unknown = read(size);
  if (typed === 'K') source.kill('n1');
  if (typed === 'T') process.kill(process.pid, 'SIGTERM');
  if (typed === 'X') {
    setImmediate(() => {
      throw new Error('a defect, thrown on purpose');
    });
  }
  return typed;
};

await runDashboard(source, {
  stdin: process.stdin,
  stdout: process.stdout,
  stderr: process.stderr,
  env: process.env,
  intervalMs: 1000,
  initialView: process.argv[3] === 'gossip' ? 'gossip' : 'overview',
});
process.stdout.write('left the dashboard\n');
