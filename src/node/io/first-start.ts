import { KvError } from '../../core/errors.js';
import { Backoff } from '../../stdx/backoff.js';
import { formatAddress, type HostPort } from './config/host-port.js';
import { askSeeds, clusterIn, type FoundCluster, type SeedAnswer, type SeedEnv } from './seeds.js';

/** Nodes that start for the first time may wait for machines that are still being made. */
const WAIT_MS = 10 * 60_000;

/** What a node with an empty directory does when every node is started with the same `--init --join a,b,c`. */
export type FirstStep =
  | { readonly kind: 'begin' }
  | { readonly kind: 'join'; readonly cluster: FoundCluster }
  | { readonly kind: 'wait'; readonly why: string };

export interface FirstStart {
  /** The client address of this node, as others reach it. */
  readonly own: string;
  /** All nodes that the cluster begins with, each once, in an order that is the same everywhere. */
  readonly founders: readonly string[];
}

/** A list of founders as every node reads it, however its operator ordered it. */
export function foundersOf(join: readonly HostPort[]): readonly string[] {
  return [...new Set(join.map(formatAddress))].sort();
}

/**
 * Decides by what all the others answered. One cluster at most is begun: only the first founder begins it, and only when every other one has
 * said that it is in no cluster and waits with the same list. So a node that has lost its directory finds the cluster that it was in, or
 * waits for it, and never begins a second one.
 * @throws KvError KV_CLUSTER_MISMATCH when the others belong to several clusters
 */
export function firstStep(
  { own, founders }: FirstStart,
  answers: readonly SeedAnswer[],
): FirstStep {
  const cluster = clusterIn(answers);
  if (cluster !== undefined) return { kind: 'join', cluster };
  const missing = answers.flatMap(({ address, ...answer }) => {
    const error = 'error' in answer ? answer.error : undefined;
    const waiting = error === undefined ? undefined : waitingFounders(error);
    if (waiting === undefined) return [reasonOf(address, error)];
    const isSame = waiting.join() === founders.join();
    return isSame ? [] : [`${address}: it was started with another --join, ${waiting.join()}`];
  });
  const [first = own] = founders;
  if (missing.length > 0) return { kind: 'wait', why: `waits for ${missing.join('; ')}` };
  if (first === own) return { kind: 'begin' };
  if (founders.includes(own))
    return { kind: 'wait', why: `waits for ${first} to begin the cluster` };
  const why = `waits for a cluster: this node is ${own}, which is not in --join, so it cannot begin one`;
  return { kind: 'wait', why };
}

/** What a node answers while it waits: by this the others know that it has no cluster. */
export function waitsToBegin({ founders }: FirstStart): KvError {
  return new KvError('KV_NOT_READY', 'the node waits to begin or to join a cluster', {
    replicas: founders.map((node) => ({ node, state: FOUNDER })),
  });
}

const FOUNDER = 'founder';

/** Most errors of a connection begin with its address. */
function reasonOf(address: string, error: KvError | undefined): string {
  const message = error?.message ?? '';
  return message.startsWith(address) ? message : `${address}: ${message}`;
}

function waitingFounders({ code, replicas }: KvError): readonly string[] | undefined {
  const isWaiting =
    code === 'KV_NOT_READY' &&
    replicas.length > 0 &&
    replicas.every(({ state }) => state === FOUNDER);
  return isWaiting ? replicas.map(({ node }) => node) : undefined;
}

/**
 * Finds the cluster to join, or finds that this node is to begin it (undefined).
 * @throws KvError KV_UNREACHABLE when neither is known after ten minutes, KV_CLUSTER_MISMATCH
 */
export async function beginOrJoin(
  start: FirstStart,
  others: readonly HostPort[],
  env: SeedEnv,
): Promise<FoundCluster | undefined> {
  const { clock, random, log } = env;
  const deadlineMs = clock.monotonicMs() + WAIT_MS;
  const backoff = new Backoff({ baseMs: 100, maxMs: 1_000, random: () => random.nextFloat() });
  let told = '';
  for (;;) {
    const step = firstStep(start, await askSeeds(others, env));
    if (step.kind === 'begin') return undefined;
    if (step.kind === 'join') return step.cluster;
    if (step.why !== told) log.info(step.why);
    told = step.why;
    const delayMs = backoff.nextMs();
    if (clock.monotonicMs() + delayMs > deadlineMs)
      throw new KvError(
        'KV_UNREACHABLE',
        `no cluster was begun or found in 10 minutes: this node ${step.why}. A cluster begins when all nodes that --join names are there; to begin it with one node, start that one with --init alone`,
      );
    await new Promise<void>((resolve) => {
      clock.after(delayMs, resolve);
    });
  }
}
