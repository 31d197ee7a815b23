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
import { defined } from '../../support/defined.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';
import { listeningOn } from '../compose.js';
import type { Variables } from '../sandbox.js';
import type { Site } from '../site.js';
import { API, type ControlPlane } from './control-plane.js';
import type { Container, Pod, ProbeName, Source, Volume } from './objects.js';

/** Fewer ranges than the default, because every plan spends CPU time on each. */
const FEW_VNODES = { KV_NODE_VNODES: '16' };

export interface PodHost {
  readonly site: Site;
  readonly plane: ControlPlane;
  /** The `/usr/local/bin` of each image. */
  readonly images: Variables;
}

/** The address, volumes and variables of a pod, in which its containers run as processes. */
export class PodSandbox {
  readonly pod: Pod;
  readonly address: string;
  readonly #host: PodHost;
  readonly #volumes = new Map<string, string>();
  readonly #secretVariables = {};

  constructor(host: PodHost, pod: Pod) {
    this.#host = host;
    this.pod = pod;
    this.address = host.site.network.newAddress();
  }

  /** Prepares the volumes, or brings their Secrets up to date. */
  async mount(): Promise<void> {
    for (const volume of this.pod.spec.volumes) {
      const { name, secret, projected } = volume;
      const dir = this.#volumes.get(name) ?? (await this.#directory(volume));
      this.#volumes.set(name, dir);
      const files = {};
      for (const source of secret
        ? [{ secret: { name: secret.secretName } }]
        : (projected?.sources ?? []))
        Object.assign(files, await this.#read(source));
      const mode = (secret ?? projected)?.defaultMode;
      if (mode !== undefined) this.#project(dir, files, mode);
    }
    for (const { secretRef } of this.pod.spec.containers[0].envFrom ?? [])
      Object.assign(this.#secretVariables, await this.#read({ secret: secretRef }));
  }

  /** Runs a container, or another command as `kubectl exec` does. */
  run(container: Container, other?: readonly string[]): StagedProcess {
    const { site, images } = this.#host;
    const { runAsUser, runAsGroup } = this.pod.spec.securityContext;
    const mounts = (isReadOnly: boolean): Variables =>
      Object.fromEntries(
        container.volumeMounts
          .filter(({ readOnly = false }) => readOnly === isReadOnly)
          .map(({ name, mountPath }) => [mountPath, defined(this.#volumes.get(name))]),
      );
    const { command, args = command === undefined ? site.image.command : [] } = container;
    return site.run(other ?? [...(command ?? site.image.entrypoint), ...args], {
      env: listeningOn(this.address, {
        ...site.image.env,
        ...FEW_VNODES,
        ...this.#variables(container),
      }),
      user: `${runAsUser}:${runAsGroup}`,
      hostname: this.pod.metadata.name,
      writable: mounts(false),
      readable: { '/usr/local/bin': defined(images[container.image]), ...mounts(true) },
    });
  }

  async passes(probe: ProbeName): Promise<boolean> {
    const [container] = this.pod.spec.containers;
    const { path, port } = container[probe].httpGet;
    const { containerPort } = defined(container.ports.find(({ name }) => name === port));
    const url = `http://${this.address}:${containerPort}${path}`;
    return (await this.#host.plane.fetch(url)).status === 200;
  }

  async #directory({ persistentVolumeClaim: claim }: Volume): Promise<string> {
    const { site, plane } = this.#host;
    if (claim === undefined) return site.directory(0o777);
    const get = (path: string) =>
      plane.call<{ spec: { volumeName: string; local: { path: string } } }>('GET', path);
    const { volumeName } = (await get(`persistentvolumeclaims/${claim.claimName}`)).spec;
    const { path } = (await get(`/api/v1/persistentvolumes/${volumeName}`)).spec.local;
    chownSync(path, 0, this.pod.spec.securityContext.fsGroup);
    mkdirSync(join(path, 'lost+found'), { mode: 0o700, recursive: true });
    return path;
  }

  async #read({ secret, configMap, serviceAccountToken }: Source): Promise<Variables> {
    const { plane } = this.#host;
    if (serviceAccountToken !== undefined) {
      const path = `serviceaccounts/${this.pod.spec.serviceAccountName}/token`;
      const { status } = await plane.call<{ status: { token: string } }>('POST', path, {});
      return { [serviceAccountToken.path]: status.token };
    }
    const object = secret ? `secrets/${secret.name}` : `configmaps/${defined(configMap).name}`;
    const { data } = await plane.call<{ data: Variables }>('GET', object);
    if (secret === undefined) return data;
    const items = secret.items ?? Object.keys(data).map((key) => ({ key, path: key }));
    return Object.fromEntries(items.map(({ key, path }) => [path, atob(defined(data[key]))]));
  }

  /** Writes files in the kubelet's layout: links through `..data`, which it swaps. */
  #project(dir: string, files: Variables, mode: number): void {
    const version = mkdtempSync(join(dir, '..version-'));
    chmodSync(version, 0o755);
    for (const [name, text] of Object.entries(files)) {
      const file = join(version, name);
      writeFileSync(file, text);
      chmodSync(file, mode | 0o440);
      chownSync(file, 0, this.pod.spec.securityContext.fsGroup);
      if (!readdirSync(dir).includes(name)) symlinkSync(`..data/${name}`, join(dir, name));
    }
    symlinkSync(basename(version), join(dir, '..next'));
    renameSync(join(dir, '..next'), join(dir, '..data'));
  }

  /** A reference to a variable that is not yet defined stays as it is. */
  #variables(container: Container): Variables {
    const { metadata, spec } = this.pod;
    const fields = new Map([
      ['metadata.name', metadata.name],
      ['metadata.namespace', metadata.namespace],
      ['spec.nodeName', spec.nodeName],
    ]);
    for (const [key, value] of Object.entries(metadata.labels))
      fields.set(`metadata.labels['${key}']`, value);
    const env: Record<string, string> = { ...API, ...(container.envFrom && this.#secretVariables) };
    for (const { name, value = '', valueFrom } of container.env)
      env[name] =
        fields.get(valueFrom?.fieldRef.fieldPath ?? '') ??
        value.replace(/\$\((\w+)\)/g, (text, other: string) => env[other] ?? text);
    return env;
  }
}
