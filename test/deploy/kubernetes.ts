import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { textOf } from '../support/docs/pages.js';
import type { StagedProcess } from '../support/processes/staged-process.js';
import { listeningOn } from './compose.js';
import { endOf, outputOf, type Variables } from './sandbox.js';
import type { Member, Site } from './site.js';

/** These types have the fields that the test acts on. The schema check covers them. */
interface Resource<Spec> {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: Spec;
}

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

interface Container {
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly startupProbe: Probe;
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: string[] } } };
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

interface PodSpec {
  readonly securityContext: Readonly<Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>>;
  readonly containers: readonly [Container];
  readonly volumes: readonly {
    readonly name: string;
    readonly secret?: { readonly secretName: string; readonly defaultMode?: number };
  }[];
}

/** A StatefulSet or a Deployment. */
interface Workload {
  readonly serviceName?: string;
  readonly replicas: number;
  readonly template: { readonly metadata: { readonly labels: Variables }; readonly spec: PodSpec };
  readonly volumeClaimTemplates?: readonly Resource<unknown>[];
}

export interface Manifest {
  readonly file: string;
  readonly resources: readonly Resource<unknown>[];
  readonly workload: Resource<Workload>;
  readonly pod: PodSpec;
  readonly container: Container;
}

function readManifest(file: string, kind: string): Manifest {
  const resources = parseAllDocuments(textOf(file)).map((one) => one.toJS() as Resource<unknown>);
  const workload = resources.find((one) => one.kind === kind) as Resource<Workload>;
  const { spec: pod } = workload.spec.template;
  return { file, resources, workload, pod, container: pod.containers[0] };
}

export const NODES = readManifest('deploy/kubernetes/kv.yaml', 'StatefulSet');
export const ROUTERS = readManifest('deploy/kubernetes/router.yaml', 'Deployment');

/** Fails unless the response is a success, as the kubelet's probe does. */
const HTTP_GET = 'fetch(process.argv[1]).then(({ ok }) => process.exit(ok ? 0 : 1))';

/** A volume with a Secret, in the kubelet's layout: links through `..data`, which it swaps. */
export class SecretVolume {
  readonly dir: string;
  /** The pods that mount it. */
  readonly manifest: Manifest;

  constructor(site: Site, manifest: Manifest) {
    this.manifest = manifest;
    this.dir = site.directory(0o755);
  }

  apply(text: string): void {
    const { pod } = this.manifest;
    const { metadata, data } = parse(text) as Resource<never> & { readonly data: Variables };
    const source = pod.volumes.find(({ secret }) => secret?.secretName === metadata.name)?.secret;
    if (source === undefined) throw new Error(`the pods do not mount the Secret ${metadata.name}`);
    const version = mkdtempSync(join(this.dir, '..version-'));
    chmodSync(version, 0o755);
    for (const [name, base64] of Object.entries(data)) {
      const file = join(version, name);
      writeFileSync(file, Buffer.from(base64, 'base64'));
      chmodSync(file, (source.defaultMode ?? 0o644) | 0o440);
      chownSync(file, 0, pod.securityContext.fsGroup);
      if (!readdirSync(this.dir).includes(name))
        symlinkSync(`..data/${name}`, join(this.dir, name));
    }
    symlinkSync(basename(version), join(this.dir, '..next'));
    renameSync(join(this.dir, '..next'), join(this.dir, '..data'));
  }
}

/** A pod of the manifest that mounts `secret`. It gets a new address at each start. */
export class Pod implements Member {
  readonly #site: Site;
  readonly #manifest: Manifest;
  readonly #name: string;
  readonly #namespace: string;
  readonly #secret: SecretVolume;
  readonly #claim: string;
  #address = '';

  constructor(site: Site, ordinal: number, where: { namespace: string; secret: SecretVolume }) {
    this.#site = site;
    this.#manifest = where.secret.manifest;
    this.#name = `${this.#manifest.workload.metadata.name}-${ordinal}`;
    this.#namespace = where.namespace;
    this.#secret = where.secret;
    // A new ext4 volume, after the kubelet has applied fsGroup.
    this.#claim = site.directory(0o2775);
    chownSync(this.#claim, 0, this.#manifest.pod.securityContext.fsGroup);
    mkdirSync(join(this.#claim, 'lost+found'), 0o700);
  }

  get host(): string {
    return `${this.#name}.${this.#manifest.workload.spec.serviceName ?? 'pod'}.${this.#namespace}.svc`;
  }

  get address(): string {
    return this.#address;
  }

  start(): StagedProcess {
    const { entrypoint, command } = this.#site.image;
    const { network } = this.#site;
    this.#address = network.newAddress();
    const args =
      this.#manifest.container.args ??
      (this.#manifest.container.command === undefined ? command : []);
    const started = this.#run([...(this.#manifest.container.command ?? entrypoint), ...args]);
    // DNS lags behind the pod, so its peers first find no address, or the previous one.
    const publish = (): void => void network.publish(this.host, this.#address);
    started.line(/waiting for|serving clients on/).then(publish, publish);
    return started;
  }

  async isReady(): Promise<boolean> {
    return await this.passes(this.#manifest.container.readinessProbe);
  }

  async beforeStop(): Promise<void> {
    const { lifecycle } = this.#manifest.container;
    if (lifecycle !== undefined) await outputOf(this.#run(lifecycle.preStop.exec.command));
  }

  async passes({ httpGet: { path, port } }: Probe): Promise<boolean> {
    const number = this.#manifest.container.ports.find(({ name }) => name === port)?.containerPort;
    const url = `http://${this.#address}:${String(number)}${path}`;
    const probe = this.#site.network.run([process.execPath, '-e', HTTP_GET, url]);
    return (await endOf(probe)).code === 0;
  }

  #run(command: readonly string[]): StagedProcess {
    const mounts = { writable: new Map<string, string>(), readable: new Map<string, string>() };
    for (const { name, mountPath } of this.#manifest.container.volumeMounts) {
      const volume = this.#manifest.pod.volumes.find((one) => one.name === name);
      if (
        this.#manifest.workload.spec.volumeClaimTemplates?.some(
          ({ metadata }) => metadata.name === name,
        ) === true
      )
        mounts.writable.set(mountPath, this.#claim);
      else if (volume === undefined) throw new Error(`there is no volume ${name}`);
      else if (volume.secret === undefined)
        mounts.writable.set(mountPath, this.#site.directory(0o777));
      else mounts.readable.set(mountPath, this.#secret.dir);
    }
    const { runAsUser, runAsGroup } = this.#manifest.pod.securityContext;
    return this.#site.run(command, {
      env: listeningOn(this.#address, { ...this.#site.image.env, ...this.#variables() }),
      user: `${runAsUser}:${runAsGroup}`,
      hostname: this.#name,
      writable: Object.fromEntries(mounts.writable),
      readable: Object.fromEntries(mounts.readable),
    });
  }

  /** A reference to a variable that is not yet defined stays as it is. */
  #variables(): Variables {
    const fields: Variables = {
      'metadata.name': this.#name,
      'metadata.namespace': this.#namespace,
    };
    const env: Record<string, string> = {};
    for (const { name, value = '', valueFrom } of this.#manifest.container.env)
      env[name] =
        fields[valueFrom?.fieldRef.fieldPath ?? ''] ??
        value.replace(/\$\((\w+)\)/g, (text, other: string) => env[other] ?? text);
    return env;
  }
}
