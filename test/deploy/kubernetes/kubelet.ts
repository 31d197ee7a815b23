import { setTimeout as nextPoll } from 'node:timers/promises';
import { defined } from '../../support/defined.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';
import { endOf, killInside, outputOf } from '../sandbox.js';
import { POLL } from './control-plane.js';
import type { Pod } from './objects.js';
import { PodSandbox, type PodHost } from './pod.js';

/** A pod that is ready is probed less often, as each probe costs its node CPU time. */
const POLLS_PER_PROBE = 10;
/** Otherwise each list decodes every object from etcd, including Helm's large records. */
const CACHED = 'resourceVersion=0';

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
  /** What Helm's hooks have printed as errors. */
  hookErrors = '';
  readonly #host: PodHost;
  readonly #runs: 'all' | 'hooks';
  readonly #hooks = new Set<string>();
  readonly #tasks: Promise<unknown>[] = [];
  readonly #lostMachines = new Set<string | undefined>();
  #secrets = '';
  #isStopped = false;

  /** With `hooks`, only Helm's hooks run, and they need no machine. */
  constructor(host: PodHost, runs: 'all' | 'hooks') {
    this.#host = host;
    this.#runs = runs;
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
      const secrets = await plane.call<{ items: unknown }>(
        'GET',
        `secrets?labelSelector=app&${CACHED}`,
      );
      this.#secrets = JSON.stringify(secrets.items);
      for (const pod of (await plane.call<{ items: Pod[] }>('GET', `pods?${CACHED}`)).items) {
        const { name, uid, deletionTimestamp } = pod.metadata;
        if (pod.spec.restartPolicy === 'Never' && !this.#hooks.has(uid)) {
          this.#hooks.add(uid);
          this.#track(this.#runHook(pod));
        }
        if (this.#runs === 'hooks' || this.#hooks.has(uid) || pod.spec.nodeName === undefined)
          continue;
        if (this.pods.get(name)?.sandbox.pod.metadata.uid !== uid) {
          const sandbox = new PodSandbox(this.#host, pod);
          this.pods.set(name, { sandbox, starts: [], isReady: false, isDeleted: false });
          this.#track(this.#run(this.pod(name)));
        }
        this.pod(name).isDeleted = deletionTimestamp !== undefined;
      }
    }
  }

  async #runHook(pod: Pod): Promise<void> {
    const sandbox = new PodSandbox(this.#host, pod);
    await sandbox.mount();
    const { code, stderr } = await endOf(sandbox.run(pod.spec.containers[0]));
    this.hookErrors += stderr;
    const status = { phase: code === 0 ? 'Succeeded' : 'Failed' };
    await this.#host.plane.call('PATCH', `pods/${pod.metadata.name}/status`, { status });
  }

  async #run(running: Running): Promise<void> {
    const { sandbox, starts } = running;
    const { metadata, spec } = sandbox.pod;
    const [container] = spec.containers;
    let mounted = this.#secrets;
    await sandbox.mount();
    for (const init of spec.initContainers ?? []) await outputOf(sandbox.run(init));
    for (let polls = 0; !running.isDeleted; polls++) {
      if (this.#isStopped || this.#lostMachines.has(spec.nodeName)) return;
      if (starts.at(-1)?.running !== true) starts.push(this.#start(sandbox));
      if (mounted !== this.#secrets) {
        mounted = this.#secrets;
        await sandbox.mount();
      }
      if (!running.isReady || this.away.has(metadata.name) || polls % POLLS_PER_PROBE === 0)
        await this.#report(running, await sandbox.passes('readinessProbe'));
      await nextPoll(POLL.interval);
    }
    await this.#report(running, false);
    // The hook waits for a Service to stop sending connections, and there is none here.
    const hook = container.lifecycle?.preStop.exec.command.map((word) =>
      word.replace(/^\d+$/, '0'),
    );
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
