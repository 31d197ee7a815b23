import { setTimeout as nextPoll } from 'node:timers/promises';
import { defined } from '../../support/defined.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';
import { killInside, outputOf } from '../sandbox.js';
import { POLL } from './control-plane.js';
import { PodSandbox, type Pod, type PodHost } from './pod.js';

interface Running {
  readonly sandbox: PodSandbox;
  /** Every start of the container. */
  readonly starts: StagedProcess[];
  isReady: boolean;
  isDeleted: boolean;
}

/** Stands in for the kubelets and the DNS of all machines, in the namespace `storage`. */
export class Kubelet {
  /** The latest pod of each name. */
  readonly pods = new Map<string, Running>();
  /** For each time that a node stopped, the nodes that were then stopped or not ready again. */
  readonly outages: string[][] = [];
  readonly away = new Set<string>();
  readonly errors: unknown[] = [];
  readonly #host: PodHost;
  readonly #tasks: Promise<unknown>[] = [];
  readonly #lostMachines = new Set<string | undefined>();
  #secrets = '';
  #isStopped = false;

  constructor(host: PodHost) {
    this.#host = host;
    this.#track(this.#watch());
  }

  pod(name: string): Running {
    return defined(this.pods.get(name));
  }

  /** Kills a pod's process without notice, and does not start it again. */
  loseMachineOf(name: string): void {
    const { sandbox, starts } = this.pod(name);
    this.#lostMachines.add(sandbox.pod.spec.nodeName);
    starts.forEach((one) => killInside(one));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const name of this.pods.keys()) this.loseMachineOf(name);
    await Promise.all(this.#tasks);
  }

  #track(task: Promise<void>): void {
    this.#tasks.push(task.catch((error: unknown) => this.errors.push(error)));
  }

  async #watch(): Promise<void> {
    const { plane } = this.#host;
    while (!this.#isStopped) {
      await nextPoll(2 * POLL.interval);
      const secrets = await plane.call<{ items: unknown }>('GET', 'secrets?labelSelector=app');
      this.#secrets = JSON.stringify(secrets.items);
      for (const pod of (await plane.call<{ items: Pod[] }>('GET', 'pods')).items) {
        const { name, uid, deletionTimestamp } = pod.metadata;
        if (pod.spec.nodeName === undefined) continue;
        if (this.pods.get(name)?.sandbox.pod.metadata.uid !== uid) {
          const sandbox = new PodSandbox(this.#host, pod);
          this.pods.set(name, { sandbox, starts: [], isReady: false, isDeleted: false });
          this.#track(this.#run(this.pod(name)));
        }
        this.pod(name).isDeleted = deletionTimestamp !== undefined;
      }
    }
  }

  async #run(running: Running): Promise<void> {
    const { sandbox, starts } = running;
    const { metadata, spec } = sandbox.pod;
    const [container] = spec.containers;
    let mounted = this.#secrets;
    await sandbox.mount();
    for (const init of spec.initContainers ?? []) await outputOf(sandbox.run(init));
    while (!running.isDeleted) {
      if (this.#isStopped || this.#lostMachines.has(spec.nodeName)) return;
      if (starts.at(-1)?.running !== true) starts.push(this.#start(sandbox));
      if (mounted !== this.#secrets) {
        mounted = this.#secrets;
        await sandbox.mount();
      }
      await this.#report(running, await sandbox.passes('readinessProbe'));
      await nextPoll(POLL.interval);
    }
    await this.#report(running, false);
    const hook = container.lifecycle?.preStop.exec.command;
    if (hook !== undefined) await outputOf(sandbox.run(container, hook));
    starts.forEach((one) => killInside(one, 'SIGTERM'));
    const kill = (): void => starts.forEach((one) => killInside(one));
    const grace = setTimeout(kill, spec.terminationGracePeriodSeconds * 1_000);
    await starts.at(-1)?.ended;
    clearTimeout(grace);
    await this.#host.plane.call('DELETE', `pods/${metadata.name}`, { gracePeriodSeconds: 0 });
  }

  #start(sandbox: PodSandbox): StagedProcess {
    const { metadata, spec } = sandbox.pod;
    const started = sandbox.run(spec.containers[0]);
    if (spec.subdomain === undefined) return started;
    const host = `${metadata.name}.${spec.subdomain}.${metadata.namespace}.svc`;
    // DNS lags behind the pod, so its peers first find no address, or the previous one.
    const publish = (): void => {
      if (!this.#isStopped) this.#host.site.network.publish(host, sandbox.address);
    };
    started.line(/waiting |serving clients on|standing by/).then(publish, publish);
    void started.ended.then(() => this.outages.push([...this.away.add(metadata.name)].sort()));
    return started;
  }

  async #report(running: Running, isReady: boolean): Promise<void> {
    const { name } = running.sandbox.pod.metadata;
    if (isReady) this.away.delete(name);
    if (isReady === running.isReady) return;
    const lastTransitionTime = new Date().toISOString();
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime }];
    const status = { phase: 'Running', conditions };
    await this.#host.plane.call('PATCH', `pods/${name}/status`, { status });
    running.isReady = isReady;
  }
}
