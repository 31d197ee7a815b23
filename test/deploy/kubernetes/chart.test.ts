import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { defined } from '../../support/defined.js';
import { textOf } from '../../support/docs/pages.js';
import { Stage } from '../../support/processes/stage.js';
import { endOf, outputOf } from '../sandbox.js';
import { tool } from '../tools.js';
import { OPTIONS, type Pod } from './objects.js';

const RULES = 'deploy/prometheus/kv-rules.yml';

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
  await outputOf(stage.run(['scripts/generate/gen-manifests.sh', stage.dir]));
  for (const file of ['kv.yaml', 'router.yaml'])
    expect(textOf(`deploy/kubernetes/${file}`)).toBe(readFileSync(join(stage.dir, file), 'utf8'));
  const { version } = JSON.parse(textOf('package.json')) as { version: string };
  expect(parse(textOf('deploy/helm/Chart.yaml'))).toMatchObject({ version, appVersion: version });
});

it.for([
  ['replica=5', 'replica'],
  ['replicas=2', 'replicas'],
  ['initialNodes=4', 'initialNodes is more'],
  ['podsPerMachine=0', 'podsPerMachine'],
  ['podsPerMachine=4,replicas=8', 'raise replicas to 9'],
  ['podsPerMachine=4,replicas=5,unsharedPods=1', 'raise replicas to 6'],
  ['storage.size=20GB', 'storage/size'],
  ['resources.limits.memory=4GiB', 'limits/memory'],
  ['backup.target=bucket', 'backup/target'],
  ['tls.issuer.kind=Issuer', 'name'],
  ['tls.trustBundle=roots', 'needs tls.issuer'],
  ['tls.issuers.user.name=vault', 'needs tls.issuer'],
  ['monitoring.enabled=true', 'settings.metrics-access=open'],
  [`monitoring.enabled=true,settings.metrics-access=open,monitoring.rules=${RULES}`, '--set-file'],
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

it('a router gets its zone as its rack, under an account of its own', async () => {
  const specOf = async (values: string) =>
    defined((await specsOf<{ template: Pod }>(values, 'Deployment'))[0]).template.spec;
  const spec = await specOf('zones.readNodes=true');
  expect(spec).toMatchObject({
    serviceAccountName: 'db-router',
    initContainers: [{ name: 'zone' }],
  });
  expect(spec.containers[0].env).toContainEqual({
    name: 'KV_ROUTER_CONFIG',
    value: '/tmp/zone.toml',
  });
  expect(JSON.stringify(await specOf('zones.label='))).not.toMatch(/zone|serviceAccountName/);
});

it('an image, a label and a release stay text, although YAML would read them otherwise', async () => {
  const flags = `--set ${OPTIONS},monitoring.enabled=true,settings.metrics-access=open --set-string image=1.10,zones.label=007`;
  const text = await outputOf(helm(`template true deploy/helm ${flags}`));
  const values = JSON.stringify(parseAllDocuments(text).map((one) => one.toJS() as unknown));
  expect(values).toContain('"image":"1.10"');
  expect(values).not.toMatch(
    /"(app|name|serviceName|\w+AccountName|value|topologyKey)":[^"]|\[true/,
  );
});

it('a chart that is only rendered has its number of pods, and no hook that would run at once', async () => {
  const objects = await render('--set podsPerMachine=4');
  expect(objects.find(({ kind }) => kind === 'StatefulSet')).toHaveProperty('spec.replicas', 12);
  expect(JSON.stringify(objects)).not.toContain('helm.sh/hook');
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
