import { Flags } from '@oclif/core';
import {
  ClientCommand,
  untilInterrupted,
  whileRead,
  type ConnectionFlags,
} from '../cli/client-command.js';
import {
  chosenEvents,
  EventFeed,
  FirstReports,
  firstSelection,
  type EventFilter,
} from '../cli/cluster/event-feed.js';
import { MissingNodes } from '../cli/cluster/missing-nodes.js';
import { EventLines, type EventLine } from '../cli/cluster/render-events.js';
import { queryEach, type NodeResponses } from '../cli/each-node.js';
import { FailoverClient } from '../cli/failover-client.js';
import { durationFlag } from '../cli/flags.js';
import { missingWarnings } from '../cli/output/envelope.js';
import { adviceLines, document } from '../cli/output/lines.js';
import { cleanText } from '../cli/output/show-key.js';
import { repeatPoll } from '../cli/poll.js';
import { AuditFeed, type AuditPoll } from '../cli/security/audit-feed.js';
import { AUDIT_FLAGS, auditFilter } from '../cli/security/audit-flags.js';
import { auditLine } from '../cli/security/render-audit.js';
import type { KvClient } from '../client/client.js';
import { badUsage, type KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { EVENT_KINDS, type EventsQuery, type EventView } from '../core/views/event-views.js';
import type { StatusView } from '../core/views/status-views.js';
import { inertJson } from '../stdx/inert-text.js';

const INTERVAL_MS = 2_000;
const SHOWN = 100;
/** Maximum events fetched per node and poll. Any more are counted as missed. */
const AT_ONCE = 500;

/** The events of one node. */
interface NodeEvents {
  readonly node: string;
  readonly events: readonly EventView[];
}

/** Shows the nodes' event logs. */
export default class Events extends ClientCommand {
  static override readonly summary = 'show recent events from all nodes, oldest first';

  static override readonly description = `Each node keeps its last ${LIMITS.events} events since startup: peers going down and coming back, cluster changes, disk and clock faults, hints and repairs. Several nodes may report the same event from their own point of view. A change of the cluster metadata is listed once, from the node that applied it first. A node that was away reports only that it caught up. Markers: ! warn, x bad.

The command reads at most a million events in all, so --limit 0 may show only each node's latest in a large cluster.

--follow prints new events until Ctrl-C, and reports how many it missed between polls.

--audit shows who changed what, and who was refused. The audit log is kept on disk, and reading it needs the admin role.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -f --severity warn',
    '<%= config.bin %> <%= command.id %> --node n4 --since 10m',
    '<%= config.bin %> <%= command.id %> -f -o ndjson',
    '<%= config.bin %> <%= command.id %> --audit --by ana --since 24h',
    '<%= config.bin %> <%= command.id %> --audit --outcome refused -f',
    '<%= config.bin %> <%= command.id %> --audit --for-key cart:9',
  ];

  static override readonly flags = {
    follow: Flags.boolean({ char: 'f', summary: 'keep printing new events' }),
    node: Flags.string({ helpValue: 'NODE', summary: 'only events reported by this node' }),
    since: durationFlag({ summary: 'only events newer than this duration' }),
    severity: Flags.option({
      summary: 'minimum severity',
      default: 'info',
      options: ['info', 'warn', 'bad'] as const,
    })(),
    kind: Flags.option({
      summary: 'only events of this kind',
      options: EVENT_KINDS,
    })(),
    limit: Flags.integer({
      helpValue: 'N',
      summary: 'show the latest N events; 0 shows all',
      default: SHOWN,
      min: 0,
      max: 100_000,
    }),
    interval: durationFlag({ summary: 'polling interval for --follow [default: 2s]' }),
    ...AUDIT_FLAGS,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Events);
    const { node, limit, severity, kind, since } = flags;
    const nowMs = Date.now();
    const filter = { severity, kind, sinceMs: since === undefined ? 0 : nowMs - since };
    if (flags.follow && this.format === 'json')
      throw badUsage('--follow prints one document per event: use -o ndjson', {
        hints: ['-o ndjson'],
      });
    const audited = auditFilter(flags, filter.sinceMs);
    const client = new FailoverClient(this.endpoints(), (endpoints) =>
      this.connect(flags, endpoints),
    );
    try {
      if (audited !== undefined) {
        const feed = new AuditFeed({ filter: audited, node, limit });
        const poll = (): Promise<AuditPoll> =>
          client.query((one, status) => feed.poll(one, status));
        if (flags.follow) await this.#followAudit(poll, flags.interval);
        else await this.#showAudit(await untilInterrupted(poll), audited.data);
        return;
      }
      const found = await untilInterrupted(() =>
        fetchEvents(client, node, (_, nodes) => ({
          limit: LIMITS.events,
          selection: firstSelection(filter, { limit, nodes }),
        })),
      );
      const all = found.responses.flatMap(({ events }) => events);
      const first = new FirstReports();
      const shown = first.take(chosenEvents(all, filter)).slice(limit === 0 ? 0 : -limit);
      if (!flags.follow) {
        await this.#show(found, shown);
        return;
      }
      const missing = new MissingNodes();
      for (const line of missing.take(found.missing, [])) await this.note(line);
      const feed = new EventFeed(nowMs);
      for (const { node: name, events } of found.responses) feed.take(name, events);
      const lines = new EventLines(this.renderOptions);
      await this.#print(shown, (event) => event, lines);
      await this.#follow(client, flags, { feed, first, missing, lines, filter });
    } finally {
      client.close();
    }
  }

  async #show(found: NodeResponses<NodeEvents>, events: readonly EventView[]): Promise<void> {
    const { cluster, viewedFrom } = found.status;
    await this.print({
      cluster,
      viewedFrom,
      result: { events },
      warnings: missingWarnings(found.missing),
      partial: found.missing,
      text: (how) =>
        events.length === 0 ? 'no events\n' : document(new EventLines(how).lines(events)),
    });
  }

  async #follow(
    client: FailoverClient,
    flags: ConnectionFlags & {
      readonly node: string | undefined;
      readonly interval: number | undefined;
    },
    on: {
      readonly feed: EventFeed;
      readonly first: FirstReports;
      readonly missing: MissingNodes;
      readonly lines: EventLines;
      readonly filter: EventFilter;
    },
  ): Promise<void> {
    await this.#repeat(flags.interval, async () => {
      const { responses, missing } = await fetchEvents(client, flags.node, (name) => ({
        limit: AT_ONCE,
        selection: { limit: AT_ONCE, sinceMs: on.feed.lastMs(name), severities: [], kinds: [] },
      }));
      const names = responses.map(({ node }) => node);
      for (const line of on.missing.take(missing, names)) await this.note(line);
      const fresh = responses.map(({ node, events }) => ({ node, ...on.feed.take(node, events) }));
      for (const { node, missed } of fresh)
        if (missed > 0) await this.note(`missed ${missed} events from ${node}`);
      const events = fresh.flatMap((one) => one.events);
      await this.#print(on.first.take(chosenEvents(events, on.filter)), (event) => event, on.lines);
    });
  }

  async #showAudit(
    { status, records, missing, warnings }: AuditPoll,
    data: boolean,
  ): Promise<void> {
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { records },
      warnings: [...missingWarnings(missing), ...warnings],
      partial: missing,
      text: (how) =>
        document(
          records.length === 0
            ? ['no audit records', ...adviceLines(data ? ['kv security audit'] : [], how)]
            : new EventLines(how).lines(records.map(auditLine)),
        ),
    });
  }

  async #followAudit(
    poll: () => Promise<AuditPoll>,
    intervalMs: number | undefined,
  ): Promise<void> {
    const silent = new MissingNodes();
    const lines = new EventLines(this.renderOptions);
    const step = async (): Promise<void> => {
      const { records, missing, responded, warnings } = await poll();
      const notes = [...silent.take(missing, responded), ...warnings.map(({ message }) => message)];
      for (const note of notes) await this.note(cleanText(note));
      await this.#print(records, auditLine, lines);
    };
    await untilInterrupted(step);
    await this.#repeat(intervalMs, step);
  }

  /** Polls until the command is stopped, and reports each outage once. */
  async #repeat(intervalMs: number | undefined, poll: () => Promise<void>): Promise<void> {
    const lost = (error: KvError): Promise<void> =>
      this.note(`${cleanText(error.message)}; retrying`);
    await whileRead((signal) =>
      repeatPoll({ intervalMs: intervalMs ?? INTERVAL_MS, poll, lost }, signal),
    );
  }

  async #print<T>(
    items: readonly T[],
    lineOf: (item: T) => EventLine,
    lines: EventLines,
  ): Promise<void> {
    const texts =
      this.format === 'ndjson'
        ? items.map((one) => inertJson(JSON.stringify(one)))
        : lines.lines(items.map(lineOf));
    if (texts.length > 0) await this.output.data(`${texts.join('\n')}\n`);
  }
}

/** Fetches the latest events from one node or all. @throws KvError as `queryNodes` */
async function fetchEvents(
  failover: FailoverClient,
  name: string | undefined,
  queryFor: (node: string, nodes: number) => EventsQuery,
): Promise<NodeResponses<NodeEvents>> {
  return await failover.query(async (client: KvClient, status: StatusView) => ({
    status,
    ...(await queryEach({ among: status.nodes, name }, async ({ name: node, endpoint }) => ({
      node,
      events: await client.askNode(endpoint, (one, ms) =>
        one.events(queryFor(node, name === undefined ? status.nodes.length : 1), ms),
      ),
    }))),
  }));
}
