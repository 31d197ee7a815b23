import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { observerGroups } from '../../core/views/gossip-views.js';
import { hintsByTarget } from '../../core/views/hint-backlog.js';
import type { NodeView } from '../../core/views/node-views.js';
import { livenessAt } from '../../core/views/packed-liveness.js';
import { countOf } from '../../stdx/wording.js';
import { replicaFault } from '../../wording/replica-fault.js';
import type { Survey } from './survey.js';

/** Returns the nodes that some coordinator cannot use. Each reason follows the node's name. */
export function faultsOf({ status, gossip }: Survey): ReadonlyMap<NodeId, string> {
  // The opinion of a node that does not serve fails no request.
  const serving = new Set(status.nodes.flatMap(({ name, report }) => (report?.ready ? name : [])));
  const doubts = new Map<string, string>();
  for (const { from, to } of gossip.brokenLinks) {
    const observer = from.find((name) => serving.has(name));
    if (observer === undefined) continue;
    for (const name of to) doubts.set(name, `is unreachable from ${observer}`);
  }
  for (const { observers, liveness } of observerGroups(gossip)) {
    const observer = observers.find((name) => serving.has(name));
    if (observer === undefined) continue;
    for (const [at, { name }] of gossip.nodes.entries()) {
      const state = livenessAt(liveness, at);
      if (state !== 'up') doubts.set(name, `is ${state} according to ${observer}`);
    }
  }
  const faults = new Map<NodeId, string>();
  for (const node of status.nodes) {
    const fault = replicaFault(node) ?? doubts.get(node.name);
    if (fault !== undefined) faults.set(node.nodeId, fault);
  }
  return faults;
}

/** Returns the nodes that are down for every node that responds, if that is not a minority's view. */
export function downNodes({ status, gossip, isConfirmed }: Survey): ReadonlySet<NodeId> {
  const seen = new Set(gossip.nodes.flatMap(({ nodeId, upIn }) => (upIn > 0 ? nodeId : [])));
  const down = status.nodes.filter((node) => node.liveness === 'down' && !seen.has(node.nodeId));
  return new Set(isConfirmed ? down.map(({ nodeId }) => nodeId) : []);
}

/** Returns why a restarted node has not caught up, as far as the reports list it. */
export function lagOf({ status }: Survey, { nodeId, report }: NodeView): string | undefined {
  if (report?.warmingUp === true) return 'is warming up';
  for (const peer of status.nodes) {
    if (peer.report?.ready !== true) continue;
    if (peer.report.hintsRecovered === false) return `waits for ${peer.name} to count its hints`;
    const seen = peer.report.sightings.find((one) => one.nodeId === nodeId);
    if (seen !== undefined && seen.boot !== report?.boot) return `is not yet seen by ${peer.name}`;
  }
  const hints = hintsByTarget(status).find((one) => one.nodeId === nodeId && one.count > 0);
  const noun = hints?.state === 'paused' ? 'paused hint' : 'hint';
  return hints && `has ${countOf(hints.count, noun)} to receive`;
}

/** Whether a brief report leaves out hints for more targets than the faulty nodes can explain. */
export function hidesHints({ status }: Survey, faults: ReadonlyMap<NodeId, string>): boolean {
  return status.nodes.some(({ report }) => {
    if (report?.unlisted === undefined || report.unlisted.hints === 0) return false;
    const listed = report.hints.filter(({ target }) => faults.has(target));
    return report.unlisted.hintTargets > faults.size - listed.length;
  });
}
