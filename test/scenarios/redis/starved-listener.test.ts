import { expect, it } from 'vitest';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';
import { SharedProcessor } from '../../support/shared-processor.js';

/** A listener whose node does 20 operations a second, and whose timers are `lateMs` late. */
async function slowListener(lateMs: number) {
  const cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'redis' });
  const { process } = cluster.at('n1');
  const after = (delayMs: number, run: () => void) =>
    process.after(delayMs > 0 ? delayMs + lateMs : 0, run);
  const listener = new MemoryListener(cluster, 'n1', { clock: overriding(process, { after }) });
  const access = listener.openAccess();
  const processor = new SharedProcessor(process, 50);
  const execute: CallerAccess['execute'] = (request, ms, done) => {
    processor.run(ms, (error) => (error ? done(error) : void access.execute(request, ms, done)));
  };
  await cluster.scheduler.advance(3_000);
  const connect = () => listener.connect(() => overriding(listener.openAccess(), { execute }));
  return { cluster, connect };
}

it.each([
  { what: '16 pipelines on slow replicas', lateMs: 0, connections: 16, commands: 12 },
  { what: '100 connections on a starved listener', lateMs: 60, connections: 100, commands: 1 },
])('$what get slower, and do not fail', async ({ lateMs, connections, commands }) => {
  const { connect } = await slowListener(lateMs);
  const clients = Array.from({ length: connections }, connect);
  for (const [at, client] of clients.entries())
    client.send(Array.from({ length: commands }, (_, i) => `SET ${at}:${i} v`));
  for (const client of clients)
    expect(new Set(await client.take(commands))).toEqual(new Set(['+OK']));
});

it('a write does not run once it has waited past the timeout and its client has left', async () => {
  const { cluster, connect } = await slowListener(60);
  const [bulk, leaver] = [Array.from({ length: 100 }, connect), connect()];
  for (const [at, client] of bulk.entries()) client.send([`SET ${at} v`]);
  leaver.send(['SET late old']);
  await cluster.scheduler.advance(3_000);
  leaver.connection.endInput();
  expect(await leaver.rest()).toEqual([expect.stringContaining('not applied')]);
});
