import { diagnose } from '../../core/latency/diagnosis.js';
import type { LatencyFigures, SlownessReport } from '../../core/latency/latency-views.js';
import { settingOf, type ClusterSettings } from '../../core/settings.js';
import type { NodeReport, NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { medianOf } from '../../stdx/median.js';
import { namesText } from '../../stdx/wording.js';
import { reasonOf } from '../../wording/latency-findings.js';
import type { ContextParts } from '../services.js';

/** Each check covers 10 seconds, so one hiccup shows in at most three. */
export const CHECK_MS = 5_000;
/** An alert takes four checks in a row with a clear sign, or twelve with a slight one. */
const POINTS = { raised: 12, clear: 3, slight: 1, absent: -6 };
/** A node is much slower than its peers, or a p99 far above the target, from this multiple. */
const TIMES = 3;
const MIN = { replies: 10, operations: 50, slowOperations: 3 };
/** These causes need no comparison with the peers. */
const ABNORMAL = ['paused', 'cpu-quota', 'cpu-steal', 'garbage-collection', 'disk-reads'];

/** A sign that counts once it has lasted, and until it has been absent twice. */
class Lasting<T> {
  points = 0;
  raised: T | undefined;

  /** Returns whether it was raised or cleared. */
  note(sign: T | undefined, points: number): boolean {
    const wasRaised = this.raised !== undefined;
    const change = sign === undefined ? POINTS.absent : wasRaised ? POINTS.raised : points;
    this.points = Math.max(0, Math.min(POINTS.raised, this.points + change));
    if (this.points === 0 || this.points === POINTS.raised) this.raised = sign;
    return wasRaised !== (this.raised !== undefined);
  }
}

/** Raises the alerts about latency from this node's own figures, so it sends no requests. */
export class SlownessWatch {
  readonly #parts: ContextParts<'name' | 'events'>;
  readonly #nodes = new Map<string, Lasting<string>>();
  readonly #p99 = new Lasting<number>();

  constructor(parts: ContextParts<'name' | 'events'>) {
    this.#parts = parts;
  }

  get isCalm(): boolean {
    return this.#nodes.size === 0 && this.#p99.points === 0;
  }

  report(): SlownessReport | undefined {
    const nodes = [...this.#nodes].flatMap(([node, { raised }]) =>
      raised === undefined ? [] : { node, evidence: raised },
    );
    const p99Ms = this.#p99.raised;
    return nodes.length === 0 && p99Ms === undefined ? undefined : { nodes, p99Ms };
  }

  check(figures: LatencyFigures, targetMs: number): void {
    const { name, events } = this.#parts;
    const emit = (isRaised: boolean, message: string): void =>
      events.emit({ kind: 'node', severity: isRaised ? 'warn' : 'info', message });
    const slow = slowNodes(name, figures, targetMs);
    for (const node of new Set([...slow.keys(), ...this.#nodes.keys()])) {
      const lasting = this.#nodes.get(node) ?? new Lasting<string>();
      const evidence = slow.get(node);
      if (lasting.note(evidence, POINTS.clear))
        emit(slow.has(node), `${node} is ${evidence ? `slow: ${evidence}` : 'no longer slow'}`);
      if (lasting.points === 0) this.#nodes.delete(node);
      else this.#nodes.set(node, lasting);
    }
    const { reads, writes, slowOperations, readP99Ms = 0, writeP99Ms = 0 } = figures;
    const p99Ms = Math.max(readP99Ms, writeP99Ms);
    const isHigh =
      p99Ms > targetMs && reads + writes >= MIN.operations && slowOperations >= MIN.slowOperations;
    const points = p99Ms > TIMES * targetMs ? POINTS.clear : POINTS.slight;
    if (this.#p99.note(isHigh ? p99Ms : undefined, points))
      emit(isHigh, isHigh ? highText(p99Ms, targetMs) : 'the p99 is no longer above the target');
  }
}

/** Returns the evidence against each slow node. Writes reach every replica, so hedging hides none. */
function slowNodes(name: string, figures: LatencyFigures, targetMs: number): Map<string, string> {
  const slow = new Map<string, string>();
  const peers = figures.peers.filter(({ replies }) => replies >= MIN.replies);
  for (const { node, meanMs } of peers) {
    const others = peers.filter((one) => one.node !== node).map((one) => one.meanMs);
    // If this node's own link is slow, all peers look slow. Its own replica needs no link.
    const usualMs = node === name && others.length > 0 ? Math.min(...others) : medianOf(others);
    // A peer that gets only writes has a higher mean than one that also gets the reads.
    const writeMs = node === name ? 0 : figures.syncMeanMs;
    if (meanMs > Math.max(targetMs, TIMES * usualMs, TIMES * writeMs))
      slow.set(
        node,
        `it replies in ${formatDuration(meanMs)}, and its peers in ${formatDuration(usualMs)}`,
      );
  }
  const nodes = [{ node: name, figures }];
  const evidence = { targetMs, nodes, silent: [], readP99Ms: undefined, writeP99Ms: undefined };
  const [own] = diagnose(evidence);
  if (own?.nodes[0] === name && ABNORMAL.includes(own.cause))
    return new Map([[name, reasonOf(own, evidence)]]);
  return slow;
}

function highText(p99Ms: number, targetMs: number): string {
  return `the p99 stays above the target of ${formatDuration(targetMs)}, at ${formatDuration(p99Ms)}`;
}

/** Alerts once for each slow node, however many peers report it, and once for the target. */
export function latencyAlerts(
  reports: readonly NodeReport[],
  nodes: readonly NodeView[],
  settings: ClusterSettings,
): AlertView[] {
  const slow = new Map<string, string>();
  for (const { name, slowness } of reports)
    for (const { node, evidence } of slowness?.nodes ?? [])
      if (node === name || !slow.has(node)) slow.set(node, evidence);
  const common = { severity: 'warn', hints: ['kv latency'] } as const;
  const alerts: AlertView[] = nodes
    .filter(
      ({ name, liveness, maintenance }) => slow.has(name) && liveness !== 'down' && !maintenance,
    )
    .map(({ name }) => ({
      code: 'KV_NODE_SLOW',
      node: name,
      message: `slow: ${slow.get(name) ?? ''}`,
      ...common,
    }));
  const high = reports.filter(({ slowness }) => slowness?.p99Ms !== undefined);
  if (high.length === 0) return alerts;
  const p99Ms = medianOf(high.map(({ slowness }) => slowness?.p99Ms ?? 0));
  const names = namesText(high.map(({ name }) => name));
  const message = `${highText(p99Ms, settingOf(settings, 'latency-target'))} on ${names}`;
  return [...alerts, { code: 'KV_LATENCY_HIGH', node: undefined, message, ...common }];
}
