import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { defined } from '../../support/defined.js';
import { textOf } from '../../support/docs/pages.js';
import { Stage } from '../../support/processes/stage.js';
import { endOf, outputOf } from '../sandbox.js';
import { commandsOf } from '../site.js';
import { tool } from '../tools.js';
import { POLL, ZONE_LABEL } from './control-plane.js';
import { startPlatform } from './platform.js';
import { PodSandbox, type Pod } from './pod.js';

const RULES = 'deploy/prometheus/kv-rules.yml';
const OPTIONS = [
  'router.enabled=true,router.service.type=LoadBalancer,redis.enabled=true,networkPolicy.enabled=true',
  'backup.target=s3://bucket/prod,backup.endpoint=http://127.0.0.1:8333,backup.region=test',
  'backup.credentialsSecret=s3,backup.keySecret=backup,nodeSelector.pool=kv,tolerations[0].key=kv',
  'imagePullSecrets[0].name=pull,podAnnotations.a=b,serviceAccount.annotations.role=kv',
  'settings.vnodes=16,env[0].name=A,env[0].value=b,tls.issuer.name=ca',
].join();

const stage = new Stage();
const helm = (words: string) => stage.run([tool('helm'), ...words.split(' ')]);

afterAll(() => stage.clear());

async function render(flags: string): Promise<{ kind: string; spec?: unknown }[]> {
  const text = await outputOf(helm(`template db deploy/helm -n storage ${flags}`));
  return parseAllDocuments(text).map((one) => one.toJS() as { kind: string });
}

async function specsOf<Spec>(values: string, ...kinds: string[]): Promise<Spec[]> {
  const objects = await render(`--set ${OPTIONS},${values}`);
  return kinds.flatMap((kind) =>
    objects.filter((one) => one.kind === kind).map(({ spec }) => spec as Spec),
  );
}

it('the plain manifests are those of `npm run gen:manifests`', async () => {
  await outputOf(helm('lint --strict deploy/helm'));
  await outputOf(stage.run(['scripts/gen-manifests.sh', stage.dir]));
  for (const file of ['kv.yaml', 'router.yaml'])
    expect(textOf(`deploy/kubernetes/${file}`)).toBe(readFileSync(join(stage.dir, file), 'utf8'));
  const { version } = JSON.parse(textOf('package.json')) as { version: string };
  expect(parse(textOf('deploy/helm/Chart.yaml'))).toMatchObject({ version, appVersion: version });
});

it.for([
  ['replica=5', 'replica'],
  ['replicas=2', 'replicas'],
  ['initialNodes=4', 'initialNodes is more'],
  ['storage.size=20GB', 'storage/size'],
  ['resources.limits.memory=4GiB', 'limits/memory'],
  ['backup.target=bucket', 'backup/target'],
  ['tls.issuer.kind=Issuer', 'name'],
  ['tls.trustBundle=roots', 'needs tls.issuer'],
  ['tls.issuers.user.name=vault', 'needs tls.issuer'],
  [`monitoring.enabled=true,monitoring.rules=${RULES}`, '--set-file'],
] as const)('the chart refuses %s', async ([value, named]) => {
  const { code, stderr } = await endOf(helm(`template kv deploy/helm --set ${value}`));
  expect(code).toBe(1);
  expect(stderr).toContain(named);
});

it('monitoring has the shipped rules, and an empty list of callers opens no port', async () => {
  const objects = await render(
    `--set ${OPTIONS},monitoring.enabled=true,monitoring.certificateSecret=reader ` +
      `--set-file monitoring.rules=${RULES},monitoring.dashboard=deploy/grafana/kv.json ` +
      '--set-json networkPolicy.monitoring=[],networkPolicy.clients=[]',
  );
  const specs = (kind: string) =>
    objects.filter((one) => one.kind === kind).map(({ spec }) => spec);
  const pods = (app: string) => ({ podSelector: { matchLabels: { app } } });
  expect(specs('PrometheusRule')).toEqual([parse(textOf(RULES))]);
  expect(specs('PodMonitor')).toMatchObject([
    { podMetricsEndpoints: [{ tlsConfig: { serverName: 'db-client.storage.svc' } }] },
    { selector: { matchLabels: { app: 'db-router' } } },
  ]);
  expect(specs('NetworkPolicy')).toMatchObject([
    { ingress: [{ from: [pods('db')] }, { from: [pods('db'), pods('db-router')] }] },
  ]);
  expect(specs('Certificate')).toMatchObject(
    ['admin', 'db-0', 'db-1', 'db-2', 'db-router'].map((commonName) => ({ commonName })),
  );
});

it('a trust bundle is the only source of ca.crt, so no pod needs the Secret of another', async () => {
  const values = 'tls.trustBundle=roots,monitoring.enabled=true,monitoring.certificateSecret=a';
  const sets = await specsOf<{ template: Pod }>(values, 'StatefulSet', 'Deployment');
  const bundle = { configMap: { name: 'roots', items: [{ key: 'ca.crt', path: 'ca.crt' }] } };
  const items = [{ key: 'tls.crt' }, { key: 'tls.key' }];
  expect(sets.map(({ template }) => template.spec.volumes[0]?.projected?.sources)).toMatchObject([
    [bundle, ...[0, 1, 2].map((n) => ({ secret: { name: `db-${n}-tls`, optional: true, items } }))],
    [bundle, { secret: { name: 'db-router-tls', items } }],
  ]);
  expect(await specsOf(values, 'PodMonitor')).toHaveProperty(
    '0.podMetricsEndpoints.0.tlsConfig.ca',
    { configMap: { name: 'roots', key: 'ca.crt' } },
  );
});

it('certificates have the short and the full names of their Services', async () => {
  const specs = await specsOf<{ dnsNames?: string[] }>('router.dnsNames={lb}', 'Certificate');
  const forms = (host: string) =>
    ['', '.storage', '.storage.svc', '.storage.svc.cluster.local'].map((end) => host + end);
  expect(specs[1]?.dnsNames).toEqual([...forms('db-0.db'), ...forms('db-client'), 'localhost']);
  expect(specs[4]?.dnsNames).toEqual([...forms('db-router'), 'lb', 'localhost']);
});

it('each kind of certificate can have its own issuer', async () => {
  const specs = await specsOf('tls.issuers.router.name=r,tls.issuers.user.name=u', 'Certificate');
  const names = ['u', 'ca', 'ca', 'ca', 'r'];
  expect(specs).toMatchObject(names.map((name) => ({ issuerRef: { name } })));
});

it.for([
  ['null', 20],
  ['0s', 15],
  ['1m30.5s', 106],
  ['2500ms', 18],
] as const)('a router with the drain delay %s gets %i s to stop', async ([delay, seconds]) => {
  expect(await specsOf(`router.settings.drain-delay=${delay}`, 'Deployment')).toMatchObject([
    { template: { spec: { terminationGracePeriodSeconds: seconds } } },
  ]);
});

it('an image, a label and a release stay text, although YAML would read them otherwise', async () => {
  const flags = `--set ${OPTIONS},monitoring.enabled=true --set-string image=1.10,zones.label=007`;
  const text = await outputOf(helm(`template true deploy/helm ${flags}`));
  const values = JSON.stringify(parseAllDocuments(text).map((one) => one.toJS() as unknown));
  expect(values).toContain('"image":"1.10"');
  expect(values).not.toMatch(
    /"(app|name|serviceName|\w+AccountName|value|topologyKey)":[^"]|\[true/,
  );
});

it('nodes mount extra volumes', async () => {
  const [set] = await specsOf<{ template: Pod }>(
    'volumes[0].name=s3,volumes[0].configMap.name=ca,volumeMounts[0].name=s3,volumeMounts[0].mountPath=/s3',
    'StatefulSet',
  );
  const { volumes, containers } = defined(set).template.spec;
  expect(volumes).toContainEqual({ name: 's3', configMap: { name: 'ca' } });
  expect(containers[0].volumeMounts).toContainEqual({ name: 's3', mountPath: '/s3' });
});

it('tls-secret.sh prints no Secret if a file is missing', async () => {
  const end = await endOf(stage.run(['deploy/kubernetes/tls-secret.sh', stage.dir]));
  expect(end).toMatchObject({ code: 2, stdout: '' });
  expect(end.stderr).toMatch(/^cannot read .*ca\.crt: .*\n$/);
});

it(
  'Helm takes over five pods of 0.3.0, guards them and finds them again, and a node starts with every option',
  { timeout: 400_000 },
  async () => {
    const { site, plane } = await startPlatform();
    const pods = async (app: string) =>
      (await plane.call<{ items: Pod[] }>('GET', `pods?labelSelector=app=${app}`)).items;
    const ids = async () => (await pods('kv')).map(({ metadata }) => metadata.uid);
    const refusal = (script: string) => site.shell(script).then(() => 'accepted', String);
    await site.shell(`kubectl create namespace storage
    kubectl label namespace storage pod-security.kubernetes.io/enforce=restricted
    kubectl config set-context --current --namespace storage
    kubectl apply -f ~/old-kv.yaml -f ~/old-router.yaml
    kubectl scale statefulset kv --replicas 5
    kubectl apply --dry-run=server -f deploy/kubernetes
    echo 'router: { enabled: true }' >~/values.yaml`);
    await expect.poll(ids, POLL).toHaveLength(5);
    const before = await ids();
    await site.shell(
      commandsOf('docs/kubernetes.md#from-the-manifests-of-030').replace(/\n.*/s, ''),
    );
    const scale = 'kubectl scale statefulset kv --dry-run=server --replicas';
    await expect.poll(() => refusal(`${scale} 4`), POLL).toContain('kv-4 may hold data');
    await site.shell(`${scale} 0; kubectl label pod kv-4 kv/left=true`);
    expect(await refusal('helm upgrade kv deploy/helm --set replicas=3')).toContain(
      'kv-3 may hold',
    );
    expect(await ids()).toEqual(before);
    await site.shell('helm upgrade kv deploy/helm --set replicas=4');
    await expect.poll(ids, POLL).toEqual(before.slice(0, 4));

    const size = 'kubectl get statefulset kv -o jsonpath={.spec.replicas}';
    const goBack = commandsOf('docs/kubernetes.md#go-back-to-an-earlier-revision').split('\n');
    await site.shell('helm upgrade kv deploy/helm --set replicas=5');
    await expect.poll(ids, POLL).toHaveLength(5);
    expect(await refusal('helm rollback kv 2')).toContain('--set replicas=null');
    await site.shell(goBack.slice(0, 2).join('\n').replace('--revision 1', '--revision 2'));
    expect(await site.shell(size)).toBe('5');
    await site.shell('helm uninstall kv; helm install kv deploy/helm');
    expect(await site.shell(size)).toBe('5');
    const fewer = 'helm uninstall kv; helm install kv deploy/helm --set replicas=4';
    expect(await site.shell(fewer)).toContain('claims exist for 5 pods');

    const items = (await render(`--set ${OPTIONS}`)).filter(({ kind }) => kind !== 'Certificate');
    writeFileSync(
      join(site.home, 'db.json'),
      JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    );
    await plane.addMachines(['a1']);
    await site.shell(`kubectl delete statefulset/kv pod/kv-{0..3} --force --ignore-not-found
    kubectl label node a1 pool=kv
    kv cert init --name prod
    for pod in db-0 db-1 db-2; do
      kv cert node $pod --out /tmp/$pod; cd /tmp/$pod
      kubectl create secret generic $pod-tls --from-file ca.crt,tls.crt=node.crt,tls.key=node.key
    done
    kv backup keygen key
    kubectl create secret generic backup --from-file key
    kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=test --from-literal AWS_SECRET_ACCESS_KEY=test
    kubectl apply -f ~/db.json`);
    const scheduled = async () => (await pods('db')).find(({ spec }) => spec.nodeName === 'a1');
    await expect.poll(scheduled, POLL).toBeDefined();
    await expect.poll(() => pods('db-router'), POLL).toHaveLength(2);
    const pod = defined(await scheduled());
    const images = { kv: join(site.image.root, 'usr/local/bin') };
    const sandbox = new PodSandbox({ site, plane, images }, pod);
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
  },
);
