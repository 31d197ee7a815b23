import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { jobOf } from '../../core/topology/topology-plan.js';
import type { PlannedChangeView } from '../../core/views/topology-views.js';
import type { KvNode } from '../node.js';

/** What is done for a node that waits to join a cluster that holds data. */
export interface WaitingHow {
  /** The plan that lets it in is begun at once, when nothing else is staged. */
  readonly commit: boolean;
  readonly say: (text: string) => void;
}

type WaitingNode = Pick<KvNode, 'name' | 'admin' | 'readiness'>;

/** The newcomer does not know yet who is up, right after its start: a refusal may be of this moment. */
const TRIES = 10;
const RETRY_MS = 1_000;

/** Says that a node waits for a plan that lets it in, and what to type; says nothing of one that does not wait. */
export async function tellWaiting(
  node: WaitingNode,
  listen: string,
  { commit, say }: WaitingHow,
): Promise<void> {
  // Any address of this machine reaches a node that listens on all of them.
  const at = `-e ${listen.replace(/^(?:0\.0\.0\.0|\[::\]):/, '127.0.0.1:')}`;
  const view = await node.admin.topology.view();
  if (!view.staged.some((change) => isJoinOf(change, node.name))) return;
  const begun = (job: string): void => {
    say(`the plan that lets ${node.name} in has begun\ntry: kv job watch ${job} ${at}`);
  };
  const refusal = commit ? await begin(node, begun) : '';
  if (refusal === undefined) return;
  const why = refusal === '' ? '' : `; no plan was begun: ${refusal}`;
  say(
    `${node.name} waits to join ${view.cluster}: it owns nothing until a plan lets it in${why}\ntry: kv cluster plan ${at}\n     kv cluster commit ${at}`,
  );
}

/** Begins the plan, with others that wait to join as well; gives why not, or undefined when this node is in a plan. */
async function begin(node: WaitingNode, begun: (job: string) => void): Promise<string | undefined> {
  const { name, admin, readiness } = node;
  for (let tries = 1; ; tries++) {
    const { plan, staged } = await admin.topology.view();
    // Another one that has just joined may have begun a plan for both.
    if (plan?.changes.some((change) => isJoinOf(change, name)) === true) {
      begun(jobOf(plan));
      return undefined;
    }
    // It has ended already.
    if (!staged.some((change) => isJoinOf(change, name))) return undefined;
    if (staged.some(({ kind }) => kind !== 'join')) return 'something else is staged too';
    const order = { change: { action: 'commit' }, checks: 'strict', commit: true } as const;
    try {
      await admin.topology.change({ ...order, dryRun: false }, LIMITS.clientTotalMs);
      continue;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (readiness.notReady() !== undefined) return error.message;
      // A plan that runs has its own end; what else is in the way may be of this moment.
      if (plan !== undefined) tries = 0;
      if (tries >= TRIES) return error.message;
      await sleep(RETRY_MS);
    }
  }
}

function isJoinOf({ kind, node }: PlannedChangeView, name: string): boolean {
  return kind === 'join' && node === name;
}
