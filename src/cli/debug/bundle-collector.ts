import type { KvClient } from '../../client/client.js';
import type { Endpoint } from '../../client/transport.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { ERRORS, expected, KvError } from '../../core/errors.js';
import { LATENCY_LIMITS } from '../../core/latency/latency-views.js';
import { LIMITS } from '../../core/limits.js';
import { observerGroups, type GossipView } from '../../core/views/gossip-views.js';
import { livenessAt } from '../../core/views/packed-liveness.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { endpointOf } from '../member-endpoint.js';
import type { MissingPart } from '../output/envelope.js';
import { redactedJson } from './redacted-json.js';

/** The events of all nodes together. One node forwards them. */
const EVENTS = 150_000;
/** The cut-off nodes that are asked for their own status, each of which asks all nodes. */
const OTHER_VIEWS = 3;

type Query<T = unknown> = (node: AdminCalls, timeoutMs: number) => Promise<T>;

const CLUSTER_FILES: Readonly<Record<string, Query>> = {
  'ring.json': (node, ms) => node.ring({ all: false }, ms),
  'gossip.json': (node, ms) => node.gossip(ms).then(groupedGossip),
  'plans.json': (node, ms) => node.topology(ms),
  'namespaces.json': (node, ms) => node.namespaces(ms),
  'hot.json': (node, ms) => node.hot({}, ms),
};

const LATENCY_FILES = {
  'latency.json': LATENCY_LIMITS.defaultMs,
  'latency-hour.json': LATENCY_LIMITS.historyMs,
};

interface CollectorParts {
  readonly client: KvClient;
  readonly add: (path: string, text: string) => Promise<void>;
  /** Once this is true, no further call starts. */
  readonly isLate: () => boolean;
}

/** Gathers the files of a debug bundle, a few nodes at a time. It keeps none of them in memory. */
export class BundleCollector {
  readonly missing: (MissingPart & { readonly file: string })[] = [];
  readonly counts = { nodes: 0, responded: 0, eventsPerNode: 0 };
  readonly #parts: CollectorParts;
  #otherViews = 0;

  constructor(parts: CollectorParts) {
    this.#parts = parts;
  }

  /** @throws KvError if no endpoint responds, the login is refused, or `add` fails */
  async collect(): Promise<void> {
    const { client } = this.#parts;
    const described = await client.describe();
    await this.#parts.add('cluster.json', redactedJson(described));
    const save = <T>(file: string, query: Query<T>): Promise<T | undefined> =>
      this.#save(described.name, file, () => client.askAny(query));
    const [status] = await Promise.all([
      save('status.json', (node, ms) => node.status(ms)),
      ...Object.entries(CLUSTER_FILES).map(([file, query]) => save(file, query)),
      ...Object.entries(LATENCY_FILES).map(([file, sinceMs]) =>
        this.#save(described.name, file, () =>
          client.askAny((node, ms) => node.latency({ sinceMs }, ms)),
        ),
      ),
    ]);
    const heard = new Set(status?.nodes.flatMap(({ report }) => report?.nodeId ?? []));
    // Silent nodes come last, so that they cannot use up the time of the others.
    const nodes = described.nodes
      .filter(({ membership }) => membership !== 'removed')
      .sort((a, b) => Number(heard.has(b.nodeId)) - Number(heard.has(a.nodeId)));
    this.counts.nodes = nodes.length;
    this.counts.eventsPerNode = Math.min(LIMITS.events, Math.ceil(EVENTS / nodes.length));
    await eachAtOnce(nodes, VIEW_LIMITS.nodesAtOnce, (node) =>
      this.#node(node.name, endpointOf(node), !heard.has(node.nodeId)),
    );
  }

  async #node(name: string, endpoint: Endpoint, isCutOff: boolean): Promise<void> {
    const { client, add } = this.#parts;
    const folder = `nodes/${name.replace(/^\.|[^\w.-]/g, (one) => `%${one.charCodeAt(0).toString(16)}`)}`;
    const save = <T>(file: string, query: Query<T>): Promise<T | undefined> =>
      this.#save(name, `${folder}/${file}`, () => client.askNode(endpoint, query));
    let metrics: string | undefined;
    const found = await Promise.all([
      save('events.json', (node, ms) => node.events({ limit: this.counts.eventsPerNode }, ms)),
      save('storage.json', (node, ms) => node.storage(ms)),
      save('repairs.json', (node, ms) => node.repair({ action: 'jobs', job: undefined }, ms)),
      save('backup.json', (node, ms) => node.backup({ action: 'status' }, ms)),
      save('settings.json', async (node, ms) => {
        const view = await node.diagnostics(ms);
        metrics = view.metrics;
        return view.settings;
      }),
    ]);
    if (metrics !== undefined) await add(`${folder}/metrics.txt`, metrics);
    if (found.every((one) => one === undefined)) return;
    this.counts.responded += 1;
    if (isCutOff && this.#otherViews++ < OTHER_VIEWS)
      await save('status.json', (node, ms) => node.status(ms));
  }

  /** Adds a view as a file, or notes why it is missing. */
  async #save<T>(node: string, file: string, fetch: () => Promise<T>): Promise<T | undefined> {
    const view = this.#parts.isLate()
      ? new KvError('KV_UNAVAILABLE', 'not asked, because the time was up: raise --max-time')
      : await fetch().catch(expected);
    if (!(view instanceof KvError)) {
      await this.#parts.add(file, redactedJson(view));
      return view;
    }
    if (file === 'status.json' && view.row.exit === ERRORS.KV_FORBIDDEN.exit) throw view;
    this.missing.push({ node, file, error: { code: view.code, message: view.message } });
    return undefined;
  }
}

/** Lists each distinct view once, instead of every pair of nodes. */
function groupedGossip(view: GossipView): object {
  const groups = observerGroups(view).map(({ observers, liveness }) => {
    const states = view.nodes.map(({ name }, at) => [name, livenessAt(liveness, at)] as const);
    return { observers, notUp: Object.fromEntries(states.filter(([, state]) => state !== 'up')) };
  });
  return { ...view, observers: undefined, groups };
}
