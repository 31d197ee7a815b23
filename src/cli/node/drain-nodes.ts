import { setTimeout as delay } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import type { DrainView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { queryEach, missingExit, nodesNamed, type QueriedNode } from '../each-node.js';
import { missingWarnings } from '../output/envelope.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { stopWarnings } from '../restart/stop-safety.js';
import { hostText, type NodeTarget } from './node-target.js';

const POLL_MS = 100;

/**
 * Drains clients from a node or a machine, or lets it accept them again. Nodes of a machine that do
 * not respond are reported as missing, and do not stop the others.
 */
export async function setDrained(
  command: ClientCommand,
  target: NodeTarget,
  { drained, flags }: { readonly drained: boolean; readonly flags: ConnectionFlags },
): Promise<void> {
  const { node: name, host = '' }: { node?: string; host?: string } = target;
  await command.withClient(flags, async (client) => {
    const status = await client.status();
    const present = status.nodes.filter(({ membership }) => membership !== 'removed');
    const among =
      name === undefined ? membersOfHost(present, host) : nodesNamed(status.nodes, name);
    if (drained) checkOthers(status, among, name ?? `host ${host}`);
    const behind = among.filter(({ report }) => report && report.epoch < status.ring.epoch);
    const { responses, missing } = await queryEach({ among, name }, async (node) => {
      if (!drained && behind.some((one) => one.name === node.name)) await catchUp(client, node);
      return await drainedOf(client, node, drained);
    });
    if (responses.length === 0)
      throw new KvError('KV_UNREACHABLE', `no node on host ${host} responded`, {
        hints: ['kv status'],
      });
    const nodes = responses.map(({ node, queuedBytes }) => ({ node, drained, queuedBytes }));
    const queuedBytes = nodes.reduce((sum, one) => sum + one.queuedBytes, 0);
    const names = nodes.map(({ node }) => node);
    const subject = name === undefined ? hostText(host, names) : cleanText(names.join());
    const words = name === undefined ? `--host ${cleanText(host)}` : subject;
    const ofHost = { result: { host, drained, queuedBytes, nodes }, partial: missing };
    await command.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      ...(name === undefined ? ofHost : { result: nodes[0]! }),
      warnings: [
        ...missingWarnings(missing),
        ...(drained ? await stopWarnings(client, names) : []),
      ],
      exit: missingExit(missing),
      text: (options) =>
        command.quiet ? '' : textOf({ drained, queuedBytes }, { subject, words }, options),
    });
  });
}

/** Lets the node learn that its maintenance has just begun or ended, if the voters can tell it. */
async function catchUp(client: KvClient, { endpoint }: QueriedNode): Promise<void> {
  await client.askNode(endpoint, (node, ms) => node.describe(ms, { sync: true })).catch(expected);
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
