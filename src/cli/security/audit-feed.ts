import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import {
  ENTRY_ACTION,
  type AuditFilter,
  type AuditPage,
  type AuditQuery,
  type AuditRecord,
} from '../../core/security/audit-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { queryEach, type QueriedNode } from '../each-node.js';
import type { MissingPart, Warning } from '../output/envelope.js';

/** The most records that one poll reads from a node. */
const RECORDS_MAX = 100_000;

export interface AuditSelection {
  readonly filter: AuditFilter;
  readonly node: string | undefined;
  /** How many of the latest records the first poll returns. 0 means all. */
  readonly limit: number;
}

/** The result of one poll of the cluster. */
export interface AuditPoll {
  readonly status: StatusView;
  /** Oldest first. */
  readonly records: readonly AuditRecord[];
  readonly responded: readonly string[];
  readonly missing: readonly MissingPart[];
  readonly warnings: readonly Warning[];
}

/** What one node contributed to a poll. */
interface NodePages {
  readonly node: string;
  readonly pages: readonly AuditPage[];
}

/** Merges the nodes' audit logs: first their latest records, then whatever follows. */
export class AuditFeed {
  readonly #selection: AuditSelection;
  /** Where each node's unread records begin, by node id. */
  readonly #positions = new Map<string, number>();
  readonly #shownEntries = new Set<string>();
  #firstPollMs: number | undefined;

  constructor(selection: AuditSelection) {
    this.#selection = selection;
  }

  /** @throws KvError as `queryEach`; KV_UNAVAILABLE if no node responds at first */
  async poll(client: KvClient, status: StatusView): Promise<AuditPoll> {
    const { node: name, limit } = this.#selection;
    const { responses, missing } = await queryEach({ among: status.nodes, name }, async (node) => ({
      node: node.name,
      pages: await this.#read(client, node),
    }));
    const isFirst = this.#firstPollMs === undefined;
    if (isFirst && responses.length === 0) throw noneRead(missing);
    this.#firstPollMs ??= status.atMs;
    const records = this.#merged(responses);
    const isCut = isFirst && limit === 0 && records.length >= RECORDS_MAX;
    return {
      status,
      records: isFirst ? records.slice(-(limit || RECORDS_MAX)) : records,
      responded: responses.map(({ node }) => node),
      missing,
      warnings: [
        ...responses.flatMap(gapsIn),
        ...(isCut ? [`only the latest ${RECORDS_MAX} records are shown: add a filter`] : []),
      ].map((message) => ({ code: 'KV_AUDIT_INCOMPLETE', message })),
    };
  }

  async #read(client: KvClient, { endpoint }: QueriedNode): Promise<readonly AuditPage[]> {
    const { filter, limit } = this.#selection;
    let position = this.#positions.get(endpoint.node);
    const forwards = position !== undefined;
    const wanted = (this.#firstPollMs === undefined && limit) || RECORDS_MAX;
    // A node that first responds to a later poll adds only what happened since the first.
    const sinceMs = forwards ? 0 : (this.#firstPollMs ?? filter.sinceMs);
    const pages: AuditPage[] = [];
    for (let count = 0; count < wanted && pages.at(-1)?.more !== false;) {
      const query: AuditQuery = { ...filter, sinceMs, position, forwards };
      const page = await client.askNode(endpoint, (node, ms) => {
        return node.audit(query, ms);
      });
      pages.push(page);
      count += page.records.length;
      position = page.next;
    }
    this.#positions.set(
      endpoint.node,
      forwards ? pages[pages.length - 1]!.next : pages[0]!.position,
    );
    return forwards ? pages : pages.reverse();
  }

  /** Sorts by time, and keeps one of the copies that all nodes have of a metadata entry. */
  #merged(responses: readonly NodePages[]): readonly AuditRecord[] {
    return responses
      .flatMap(({ pages }) => pages.flatMap(({ records }) => records))
      .sort((a, b) => Number(a.time > b.time) - Number(a.time < b.time))
      .filter(({ action, epoch, target }) => {
        if (!action.startsWith(ENTRY_ACTION)) return true;
        // A rollback uses epochs again.
        const entry = `${epoch} ${action} ${target ?? ''}`;
        const isNew = !this.#shownEntries.has(entry);
        this.#shownEntries.add(entry);
        return isNew;
      });
  }
}

function noneRead(missing: readonly MissingPart[]): KvError {
  const reasons = missing.map(({ node, error }) => `${node}: ${error.message}`);
  return new KvError('KV_UNAVAILABLE', namesText(reasons, { separator: '; ' }), {
    hints: ['kv status'],
  });
}

function gapsIn({ node, pages }: NodePages): readonly string[] {
  const damaged = pages.reduce((sum, { damagedLines }) => sum + damagedLines, 0);
  const isOvertaken = pages.some(({ overtaken }) => overtaken);
  return [
    ...(damaged > 0 ? [`${node}: skipped ${countOf(damaged, 'damaged line')}`] : []),
    ...(isOvertaken ? [`${node}: records were deleted before they could be read`] : []),
  ];
}
