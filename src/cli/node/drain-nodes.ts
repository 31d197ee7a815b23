import { setTimeout as delay } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import type { DrainView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { ClientCommand, type ConnectionFlags } from '../client-command.js';
import { queryEach, missingExit, nodesNamed, type QueriedNode } from '../each-node.js';
import { missingWarnings, type Warning } from '../output/envelope.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { stopWarnings } from '../restart/stop-safety.js';
import { hostText, type NodeTarget } from './node-target.js';

const POLL_MS = 100;

/** A command that drains clients from a node or a machine, or lets it accept them again. */
export abstract class DrainCommand extends ClientCommand {
  protected override readonly writes: boolean = true;

  protected async turn(
    drained: boolean,
    flags: ConnectionFlags,
    target: NodeTarget,
  ): Promise<void> {
    if ('host' in target) {
      await this.#turnHost(drained, flags, target.host);
      return;
    }
    const name = target.node;
    const { status, view, warnings } = await this.withClient(flags, async (client) => {
      const before = await client.status();
      if (drained) checkOthers(before, nodesNamed(before.nodes, name), name);
      const { responses } = await queryEach({ among: before.nodes, name }, (node) =>
        drainedOf(client, node, drained),
      );
      return {
        status: before,
        view: responses[0]!,
        warnings: await drainWarnings(client, responses),
      };
    });
    const { node, queuedBytes } = view;
    const shown = cleanText(node);
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { node, drained, queuedBytes },
      warnings,
      text: (options) =>
        this.quiet ? '' : textOf(view, { subject: shown, words: shown }, options),
    });
  }

  /** Nodes that do not respond are reported as missing, and do not stop the others. */
  async #turnHost(drained: boolean, flags: ConnectionFlags, host: string): Promise<void> {
    const { status, responses, missing, warnings } = await this.withClient(
      flags,
      async (client) => {
        const before = await client.status();
        const present = before.nodes.filter(({ membership }) => membership !== 'removed');
        const among = membersOfHost(present, host);
        if (drained) checkOthers(before, among, `host ${host}`);
        const turned = await queryEach({ among, name: undefined }, (node) =>
          drainedOf(client, node, drained),
        );
        return {
          status: before,
          ...turned,
          warnings: await drainWarnings(client, turned.responses),
        };
      },
    );
    if (responses.length === 0)
      throw new KvError('KV_UNREACHABLE', `no node on host ${host} responded`, {
        hints: ['kv status'],
      });
    const nodes = responses.map(({ node, queuedBytes }) => ({ node, drained, queuedBytes }));
    const queuedBytes = nodes.reduce((sum, one) => sum + one.queuedBytes, 0);
    const subject = hostText(
      host,
      nodes.map(({ node }) => node),
    );
    const names = { subject, words: `--host ${cleanText(host)}` };
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { host, drained, queuedBytes, nodes },
      warnings: [...missingWarnings(missing), ...warnings],
      partial: missing,
      exit: missingExit(missing),
      text: (options) => (this.quiet ? '' : textOf({ drained, queuedBytes }, names, options)),
    });
  }
}

/** Drains or resumes the node. A drain waits up to the request timeout for in-flight requests. */
async function drainedOf(
  client: KvClient,
  { endpoint }: QueriedNode,
  drained: boolean,
): Promise<DrainView> {
  const untilMs = performance.now() + LIMITS.requestMs;
  for (;;) {
    const view = await client.askNode(endpoint, (node, ms) => node.drain(drained, ms));
    if (!drained || view.queuedBytes === 0 || performance.now() >= untilMs) return view;
    await delay(POLL_MS);
  }
}

async function drainWarnings(
  client: KvClient,
  views: readonly DrainView[],
): Promise<readonly Warning[]> {
  const names = views.flatMap(({ node, drained }) => (drained ? node : []));
  return names.length === 0 ? [] : await stopWarnings(client, names);
}

/** @throws KvError KV_PLAN_REFUSED if no other node accepts clients */
function checkOthers({ nodes }: StatusView, own: StatusView['nodes'], subject: string): void {
  const others = nodes.filter((node) => own.every(({ name }) => name !== node.name));
  if (others.some(({ report }) => report?.ready === true && !report.drained)) return;
  const alone = own.length === 1 ? 'it is the only node' : 'it runs all nodes';
  const what = others.length === 0 ? alone : 'no other node accepts clients';
  throw new KvError('KV_PLAN_REFUSED', `${subject} was not drained: ${what}`, {
    hints: ['kv status'],
  });
}

/** `words` are the arguments that select the subject. */
function textOf(
  { drained, queuedBytes }: Omit<DrainView, 'node'>,
  { subject, words }: { readonly subject: string; readonly words: string },
  options: RenderOptions,
): string {
  if (!drained) return `${subject} is accepting clients.\n`;
  const rest = queuedBytes === 0 ? '' : ' Some requests are still in flight.';
  return document([
    `${subject} is drained: it accepts no clients but remains a replica.${rest}`,
    'Check that it is safe to stop, or resume it to accept clients again.',
    ...adviceLines([`kv node safe-to-stop ${words}`, `kv node resume ${words}`], options),
  ]);
}
