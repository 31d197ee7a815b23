import { setTimeout as delay } from 'node:timers/promises';
import { Args } from '@oclif/core';
import type { KvClient } from '../client/client.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { DrainView } from '../core/views/node-views.js';
import type { StatusView } from '../core/views/status-views.js';
import { ClientCommand, type ConnectionFlags } from './client-command.js';
import { askEach, nodesNamed, type AskedNode } from './each-node.js';
import type { Look } from './look.js';
import { adviceLines, document } from './render/lines.js';
import { cleanText } from './show-key.js';

const POLL_MS = 100;

/** The node to drain or resume. */
export const DRAIN_ARGS = {
  node: Args.string({ description: 'node name or id', ignoreStdin: true, required: true }),
};

/** A command that drains a node's clients or lets the node accept clients again. */
export abstract class DrainCommand extends ClientCommand {
  protected override readonly writes: boolean = true;

  protected async turn(drained: boolean, flags: ConnectionFlags, name: string): Promise<void> {
    const { status, view } = await this.withClient(flags, async (client) => {
      const before = await client.status();
      if (drained) checkOthers(before, name);
      const { answers } = await askEach({ among: before.nodes, name }, (node) =>
        drainedOf(client, node, drained),
      );
      return { status: before, view: answers[0]! };
    });
    const { node, queuedBytes } = view;
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { node, drained, queuedBytes },
      text: (look) => (this.quiet ? '' : textOf(view, look)),
    });
  }
}

/** Drains or resumes the node. A drain waits up to the request timeout for in-flight requests. */
async function drainedOf(
  client: KvClient,
  { endpoint }: AskedNode,
  drained: boolean,
): Promise<DrainView> {
  const untilMs = performance.now() + LIMITS.requestMs;
  for (;;) {
    const view = await client.askNode(endpoint, (node, ms) => node.drain(drained, ms));
    if (!drained || view.queuedBytes === 0 || performance.now() >= untilMs) return view;
    await delay(POLL_MS);
  }
}

/**
 * @throws KvError KV_USAGE for an unknown node, KV_PLAN_REFUSED if no other node accepts clients
 */
function checkOthers({ nodes }: StatusView, name: string): void {
  const [own] = nodesNamed(nodes, name);
  const others = nodes.filter((node) => node.name !== own?.name);
  if (others.some(({ report }) => report?.ready === true && !report.drained)) return;
  const what = others.length === 0 ? 'it is the only node' : 'no other node accepts clients';
  throw new KvError('KV_PLAN_REFUSED', `${name} was not drained: ${what}`, {
    hints: ['kv status'],
  });
}

function textOf({ node, drained, queuedBytes }: DrainView, look: Look): string {
  const name = cleanText(node);
  if (!drained) return `${name} is accepting clients.\n`;
  const rest = queuedBytes === 0 ? '' : ' Some requests are still in flight.';
  return document([
    `${name} is drained: it accepts no clients but remains a replica.${rest}`,
    'You can stop it now, or resume it to accept clients again.',
    ...adviceLines([`kv node resume ${name}`], look),
  ]);
}
