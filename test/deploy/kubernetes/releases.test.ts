import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { defined } from '../../support/defined.js';
import { endOf } from '../sandbox.js';
import type { Site } from '../site.js';
import { POLL, ZONE_LABEL, type ControlPlane } from './control-plane.js';
import type { Kubelet } from './kubelet.js';
import { OPTIONS, type Pod } from './objects.js';
import { Platform } from './platform.js';
import { PodSandbox } from './pod.js';

const APPS = '/apis/apps/v1/namespaces/storage';
const CERTIFICATES = '/apis/cert-manager.io/v1/namespaces/storage/certificates';
const CERTIFICATE_KIND = {
  metadata: { name: 'certificates.cert-manager.io' },
  spec: {
    group: 'cert-manager.io',
    scope: 'Namespaced',
    names: { kind: 'Certificate', plural: 'certificates' },
    versions: [
      {
        ...{ name: 'v1', served: true, storage: true },
        schema: {
          openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
        },
      },
    ],
  },
};

let platform: Platform;
let site: Site;
let plane: ControlPlane;
let kubelet: Kubelet;

// Each test has its own release. No node runs, and most pods get no machine.
beforeAll(async () => {
  platform = await Platform.create();
  ({ site, plane } = platform);
  platform.images['kv:new'] = defined(platform.images['kv']);
  kubelet = await platform.start('hooks');
  const kinds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  await plane.call('POST', kinds, CERTIFICATE_KIND);
  await site.shell(`kubectl create namespace storage
  kubectl label namespace storage pod-security.kubernetes.io/enforce=restricted
  kubectl config set-context --current --namespace storage`);
});

afterAll(() => platform.clear());

const refusal = (script: string) => site.shell(script).then(() => 'accepted', String);
const ids = async (app: string) => (await plane.pods(app)).map(({ metadata }) => metadata.uid);
const specOf = async (name: string) => {
  const path = `${APPS}/statefulsets/${name}`;
  return (await plane.call<{ spec: { replicas: number; template: Pod } }>('GET', path)).spec;
};

async function idsOnceThereAre(count: number, app: string): Promise<string[]> {
  await expect.poll(() => ids(app), POLL).toHaveLength(count);
  return await ids(app);
}

/** Adds machines for one release. The pods of earlier tests go first, or they would take the volumes. */
async function addPool(pool: string, machines: readonly string[]): Promise<void> {
  await plane.call('DELETE', `${APPS}/statefulsets`);
  await plane.call('DELETE', 'pods', { gracePeriodSeconds: 0 });
  await plane.addMachines(machines);
  await site.shell(`kubectl label node ${machines.join(' ')} pool=${pool}`);
}

/** Expects a script to leave these pods in place, and under the control of their StatefulSet. */
async function expectToKeep(app: string, pods: readonly string[], script: string): Promise<void> {
  expect(await refusal(script), kubelet.hookErrors).toBe('accepted');
  expect((await specOf(app)).replicas).toBe(pods.length);
  expect((await plane.pods(app)).map(({ metadata }) => metadata)).toMatchObject(
    pods.map((uid) => ({ uid, ownerReferences: [{ kind: 'StatefulSet', controller: true }] })),
  );
}

describe('Helm', { timeout: 400_000 }, () => {
  it('rolls back after growing, and keeps every pod and its certificate', async () => {
    const upgrade = 'helm upgrade grown deploy/helm --set tls.issuer.name=ca';
    await site.shell(`${upgrade} --install; ${upgrade},replicas=5,image=kv:new`);
    const five = await idsOnceThereAre(5, 'grown');
    await expectToKeep('grown', five, 'helm rollback grown 1');
    const { containers, volumes } = (await specOf('grown')).template.spec;
    const names = [0, 1, 2, 3, 4].map((ordinal) => `grown-${ordinal}`);
    expect(containers[0].image).toBe('kv');
    expect(volumes[0]?.projected?.sources).toMatchObject(
      names.map((name) => ({ secret: { name: `${name}-tls` } })),
    );
    expect(volumes[0]?.projected?.sources[4]?.secret?.items).toEqual([
      { key: 'tls.crt', path: 'grown-4.crt' },
      { key: 'tls.key', path: 'grown-4.key' },
    ]);
    const certificates = await plane.call('GET', `${CERTIFICATES}?labelSelector=app=grown`);
    expect(certificates).toMatchObject({
      items: [...names, 'grown-admin'].map((name) => ({ metadata: { name } })),
    });
    expect(JSON.stringify(certificates)).not.toContain('resource-policy');

    // The hooks leave no field with a manager that Helm would conflict with.
    await site.shell(`${upgrade},replicas=6; kubectl scale statefulset grown --replicas 7`);
    const seven = await idsOnceThereAre(7, 'grown');
    await expectToKeep('grown', seven, 'helm rollback grown 1');
    await expectToKeep('grown', seven, 'helm rollback grown 2');
    expect((await specOf('grown')).template.spec.containers[0].image).toBe('kv:new');

    // This rollback fails between its hooks, on a conflict in another object.
    await plane.call('PATCH', '/apis/policy/v1/namespaces/storage/poddisruptionbudgets/grown', {
      spec: { maxUnavailable: 0 },
    });
    expect(await refusal('helm rollback grown 1')).toContain('maxUnavailable');
    expect((await specOf('grown')).replicas).toBe(3);
    await expectToKeep('grown', seven, `${upgrade} --force-conflicts`);
  });

  it('upgrades the previous chart with patches, as Helm 3 does, and goes back', async () => {
    await site.shell(`helm install old ~/old-chart --server-side=false --set settings.vnodes=8
    helm upgrade old deploy/helm --set replicas=3; kubectl scale statefulset old --replicas 5`);
    const five = await idsOnceThereAre(5, 'old');
    await expectToKeep('old', five, 'helm rollback old 2');
    await expectToKeep('old', five, 'helm rollback old 1');
    expect((await specOf('old')).template.spec.containers[0].env).toContainEqual({
      name: 'KV_NODE_VNODES',
      value: '8',
    });
  });

  it('guards five pods, and finds them again', async () => {
    await site.shell(`helm install kv deploy/helm --server-side=false
    kubectl scale statefulset kv --replicas 5`);
    const before = await idsOnceThereAre(5, 'kv');
    const scale = 'kubectl scale statefulset kv --dry-run=server --replicas';
    await expect.poll(() => refusal(`${scale} 4`), POLL).toContain('kv-4 may hold data');
    await site.shell(`${scale} 0; kubectl label pod kv-4 kv/left=true`);
    expect(await refusal('helm upgrade kv deploy/helm --set replicas=3')).toContain(
      'kv-3 may hold',
    );
    expect(await ids('kv')).toEqual(before);
    await site.shell('helm upgrade kv deploy/helm --set replicas=4');
    await expect.poll(() => ids('kv'), POLL).toEqual(before.slice(0, 4));

    const fewer = 'helm uninstall kv; helm install kv deploy/helm --set replicas=4';
    expect(await site.shell(fewer)).toContain('claims exist for 5 pods');
    await site.shell('helm uninstall kv; helm install kv deploy/helm');
    expect((await specOf('kv')).replicas).toBe(5);
  });

  it('keeps the older pods alone once pods share machines, and will not strand the others', async () => {
    await addPool('wide', ['b1', 'b2', 'b3', 'b4']);
    const upgrade = 'helm upgrade wide deploy/helm --reuse-values';
    await site.shell('helm install wide deploy/helm --set nodeSelector.pool=wide');
    const machines = () => plane.machinesOf('wide');
    const machine = expect.stringMatching(/^b/) as string;
    await expect.poll(machines, POLL).toEqual([machine, machine, machine]);
    const first = await machines();
    const free = ['b1', 'b2', 'b3', 'b4'].find((name) => !first.includes(name));

    expect(await site.shell(`${upgrade} --set podsPerMachine=2`)).toContain('unsharedPods: 3');
    // The pods return with the new rules, and the next upgrade names neither number.
    await site.shell(`kubectl delete pod -l app=wide --force
    helm upgrade wide deploy/helm --set nodeSelector.pool=wide,replicas=6`);
    await expect
      .poll(async () => (await machines()).slice(3).sort(), POLL)
      .toEqual([free, free, 'nowhere']);
    await expect.poll(async () => (await machines()).slice(0, 3), POLL).toEqual(first);

    expect(await refusal('helm rollback wide 1')).not.toBe('accepted');
    expect(kubelet.hookErrors).toContain(`${free} runs 2 pods, but this revision allows 1`);
    await expectToKeep('wide', await ids('wide'), 'true');
  });

  it('starts a node with every option, in the zone of its machine', async () => {
    await addPool('kv', ['a1']);
    await site.shell(`kv cert init --name prod
    for pod in db-0 db-1 db-2; do
      kv cert node $pod --out /tmp/$pod; cd /tmp/$pod
      kubectl create secret generic $pod-tls --from-file ca.crt,tls.crt=node.crt,tls.key=node.key
    done
    kv backup keygen key
    kubectl create secret generic backup --from-file key
    kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=test --from-literal AWS_SECRET_ACCESS_KEY=test
    helm template db /project/deploy/helm -n storage --set '${OPTIONS}' | kubectl apply -f -`);
    const scheduled = async () =>
      (await plane.pods('db')).find(({ spec }) => spec.nodeName === 'a1');
    await expect.poll(scheduled, POLL).toBeDefined();
    await expect.poll(() => plane.pods('db-router'), POLL).toHaveLength(2);
    const pod = defined(await scheduled());
    const sandbox = new PodSandbox(platform, pod);
    await sandbox.mount();
    const zone = () => endOf(sandbox.run(defined(pod.spec.initContainers?.[0])));
    expect(await zone()).toMatchObject({ code: 0, stdout: 'rack zone-a\n' });
    await sandbox.run(pod.spec.containers[0]).line(/waiting for db-/);

    await site.shell(
      `kubectl delete clusterrolebinding db.storage; kubectl label node a1 ${ZONE_LABEL}-`,
    );
    await expect.poll(zone, POLL).toMatchObject({ code: 1 });
    await site.shell((await zone()).stderr.replace(/.*run: /, ''));
    await expect.poll(async () => (await zone()).stdout, POLL).toContain('default rack');
    Object.assign(pod.metadata.labels, { [ZONE_LABEL]: 'of-the-pod' });
    expect(await zone()).toMatchObject({ stdout: 'rack of-the-pod\n' });
  });
});
