import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { vi } from 'vitest';
import type { Site } from '../site.js';
import { tool } from '../tools.js';
import type { Pod } from './objects.js';

export const POLL = { timeout: 120_000, interval: 200 };
export const API = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: '6443' };
export const ZONE_LABEL = 'topology.kubernetes.io/zone';

const DISKS_LABEL = 'disks';
const SERVER = 'https://127.0.0.1:6443';
const CONTROLLERS = [
  'statefulset,deployment,replicaset,disruption,serviceaccount,root-ca-cert-publisher',
  'persistentvolume-binder,pvc-protection,pv-protection',
].join();
const KUBECONFIG = {
  clusters: [
    { name: 'test', cluster: { server: SERVER, 'certificate-authority': 'apiserver.crt' } },
  ],
  users: [{ name: 'test', user: { token: 'test' } }],
  contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
  'current-context': 'test',
};

/** The real etcd, API server, controllers and scheduler, in a site's network. */
export class ControlPlane {
  readonly #site: Site;
  readonly #dir: string;

  constructor(site: Site) {
    this.#site = site;
    this.#dir = join(site.home, '.kube');
  }

  async start(): Promise<void> {
    const { network } = this.#site;
    const cwd = this.#dir;
    const run = (name: string, flags: string) =>
      network.run([tool(name), ...flags.split(/\s+/)], { cwd, env: { GOGC: '400' } });
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    mkdirSync(cwd);
    writeFileSync(join(cwd, 'sa.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
    writeFileSync(join(cwd, 'tokens'), 'test,admin,1,system:masters\n');
    writeFileSync(join(cwd, 'config'), JSON.stringify(KUBECONFIG), { mode: 0o600 });
    await run('etcd', '--data-dir etcd --unsafe-no-fsync').line(/ready to serve client/);
    const server = run(
      'kube-apiserver',
      `--etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1
      --endpoint-reconciler-type none --cert-dir . --token-auth-file tokens --authorization-mode RBAC
      --service-cluster-ip-range 10.96.0.0/24 --disable-admission-plugins TaintNodesByCondition
      --service-account-key-file sa.key --service-account-signing-key-file sa.key
      --service-account-issuer test`,
    );
    await vi.waitUntil(() => server.stderr.includes('Serving securely'), POLL);
    const bridge = [process.execPath, join(import.meta.dirname, 'bridge.mjs'), 'bridge'];
    const env = { NODE_EXTRA_CA_CERTS: 'apiserver.crt' };
    await network.run(bridge, { cwd, env }).line(/listening/);
    await vi.waitUntil(async () => (await this.fetch(`${SERVER}/readyz`)).status === 200, POLL);
    const common = '--kubeconfig config --leader-elect=false --secure-port 0';
    run('kube-scheduler', common);
    run(
      'kube-controller-manager',
      `${common} --root-ca-file apiserver.crt --controllers ${CONTROLLERS}`,
    );
    const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
    await this.call('POST', '/apis/storage.k8s.io/v1/storageclasses', {
      metadata: { name: 'local', annotations },
      provisioner: 'kubernetes.io/no-provisioner',
      volumeBindingMode: 'WaitForFirstConsumer',
    });
  }

  /** Adds machines whose names start with their zone's letter. Each has three local volumes. */
  async addMachines(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.addMachineFor(name, name);
      const matchExpressions = [{ key: DISKS_LABEL, operator: 'In', values: [name] }];
      for (const disk of [1, 2, 3])
        await this.call('POST', '/api/v1/persistentvolumes', {
          metadata: { name: `${name}-${disk}` },
          spec: {
            storageClassName: 'local',
            capacity: { storage: '20Gi' },
            accessModes: ['ReadWriteOnce'],
            local: { path: this.#site.directory(0o2775) },
            nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
          },
        });
    }
  }

  /** Adds a machine that reaches the volumes of `owner`, as if they were on the network. */
  async addMachineFor(owner: string, name: string): Promise<void> {
    const place = { 'kubernetes.io/hostname': name, [ZONE_LABEL]: `zone-${name.charAt(0)}` };
    await this.call('POST', '/api/v1/nodes', {
      metadata: { name, labels: { [DISKS_LABEL]: owner, ...place } },
      status: { capacity: { cpu: '64', memory: '256Gi', pods: '110' } },
    });
  }

  /** Returns the pods with this `app` label, sorted by name. */
  async pods(app: string): Promise<Pod[]> {
    return (await this.call<{ items: Pod[] }>('GET', `pods?labelSelector=app=${app}`)).items;
  }

  /** Returns each pod's machine, `nowhere` if the scheduler has found none, or else `undecided`. */
  async machinesOf(app: string): Promise<string[]> {
    return (await this.pods(app)).map(({ spec, status }) => {
      const isRefused = status.conditions?.some(({ reason }) => reason === 'Unschedulable');
      return spec.nodeName ?? (isRefused === true ? 'nowhere' : 'undecided');
    });
  }

  /** Calls the API. A relative path is in the namespace `storage`. Rejects unless it succeeds. */
  async call<Result>(method: string, path: string, json?: object): Promise<Result> {
    const url = new URL(path, `${SERVER}/api/v1/namespaces/storage/`).href;
    const { status, body } = await this.fetch(url, method, json);
    if (status >= 300) throw new Error(`${status} for ${method} ${path}: ${body}`);
    return JSON.parse(body) as Result;
  }

  /** Makes a request inside the network. The status is 502 if nothing listens. */
  async fetch(
    url: string,
    method = 'GET',
    json?: object,
  ): Promise<{ status: number; body: string }> {
    const body = json === undefined ? '' : JSON.stringify(json);
    const headers = {
      authorization: 'Bearer test',
      'content-type': `application/${method === 'PATCH' ? 'strategic-merge-patch+' : ''}json`,
      'content-length': Buffer.byteLength(body),
    };
    const sent = request({ socketPath: join(this.#dir, 'bridge'), path: url, method, headers });
    const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage];
    return { status: response.statusCode ?? 0, body: await text(response) };
  }
}
