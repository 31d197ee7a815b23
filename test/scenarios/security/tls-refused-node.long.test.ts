import { expect, it } from 'vitest';
import { TlsCluster } from './tls-cluster.js';

it('a revoked node says so, is not ready, and returns with a new certificate', async () => {
  const cluster = await TlsCluster.with(3, { certified: true });
  await cluster.setStage('optional');
  await cluster.reaches('optional');
  const { admin, readiness } = cluster.at('n3').node;
  await cluster.run(cluster.at('n1').node.security.revokeNode({ name: 'n3' }, 5_000));
  await cluster.scheduler.advance(12_000);

  const own = await cluster.run(admin.status());
  expect(own.alerts.map(({ code }) => code)).toEqual([
    'KV_LINK_REFUSED',
    'KV_NOT_READY',
    'KV_CERT_INVALID',
  ]);
  expect(own.alerts[0]?.links).toMatchObject({ cause: 'own-revoked', to: ['n1', 'n2'] });
  expect(readiness.refusesClients()?.message).toMatch('revoked');
  const recover = { action: 'recover', isMinorityMeant: true } as const;
  expect(await cluster.refusal('n3', recover)).toMatch(/is alive, but .* was revoked/);
  const revoke = cluster.at('n3').node.security.revokeNode({ name: 'n1' }, 2_000);
  expect((await cluster.failure(revoke)).hints.join()).not.toMatch('recover');

  const other = await cluster.run(cluster.at('n1').node.admin.status());
  expect(other.alerts.map(({ code }) => code)).toEqual([
    'KV_LINK_REFUSED',
    'KV_NODE_DOWN',
    'KV_CERT_INVALID',
  ]);
  expect(other.alerts[0]?.message).toMatch('the certificate of n3 was revoked');

  cluster.install('n3');
  await cluster.until(() => readiness.refusesClients() === undefined && cluster.isSettled(3));
});
