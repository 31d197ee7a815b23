import {
  PARTIAL_MARK,
  PARTIAL_MARK_STALE_MS,
  partialCopiesOf,
} from '../../core/feed/mirror-marks.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { tokenOf } from '../../core/ring/token.js';
import { checkedFilter } from '../../core/scan/scan-filter.js';
import type { NodeReport, PartialCopy } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { formatElapsed } from '../../stdx/figures.js';
import { decodeHead, type Store } from '../../store/api/access.js';
import { joinedView } from '../joined-view.js';
import { rangeOf } from '../pages/scan-range.js';
import type { ScanCoordinator } from '../scan/scan-coordinator.js';
import type { ContextParts } from '../services.js';

interface Parts extends ContextParts<'ownId' | 'metadata' | 'tasks'> {
  readonly store: Pick<Store, 'scanHeads' | 'sequence'>;
  readonly scans: Pick<ScanCoordinator, 'page'>;
}

const NONE = new Uint8Array(0);
const MARKS = checkedFilter({ prefix: utf8Encode(PARTIAL_MARK), tag: NONE, from: NONE, to: NONE });
const REST_MS = { min: 1_000, perNamespace: 20 };

/** Finds the namespaces that a mirror has marked as partial copies. Only the marks' owners look. */
export class PartialCopies {
  readonly #parts: Parts;
  #rows: readonly PartialCopy[] = [];
  #sequence: number | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  start(): void {
    const { tasks, metadata } = this.#parts;
    const count = (): number => joinedView(metadata).metadata.namespaces.length;
    tasks.repeat('partial copies', {
      turn: () => this.#review(),
      restMs: () => Math.max(REST_MS.min, REST_MS.perNamespace * count()),
      // The last finding stands, and other alerts name the outage.
      onError: () => undefined,
    });
  }

  report(): NodeReport['partialCopies'] {
    return this.#rows.length === 0 ? undefined : { rows: this.#rows };
  }

  async #review(): Promise<void> {
    const { ownId, metadata, store, scans } = this.#parts;
    const sequence = store.sequence();
    if (sequence === this.#sequence && this.#rows.length === 0) return;
    const view = joinedView(metadata);
    const rows = [];
    for (const namespace of view.metadata.namespaces) {
      const isOwner = view.ownersOf(namespace, tokenOf(MARKS.tag)).read.includes(ownId);
      if (!isOwner || !(await this.#hasMark(namespace))) continue;
      // This replica may have missed the mark's deletion.
      const request = { namespace: namespace.name, level: '', keysOnly: true, pageSize: 0 };
      const { entries } = await scans.page({ cursor: '', ...request, ...MARKS }, LIMITS.requestMs);
      const markedAtMs = Math.max(...entries.map(({ version }) => version.ms));
      if (entries.length > 0) rows.push({ namespace: namespace.name, markedAtMs });
    }
    [this.#rows, this.#sequence] = [rows, sequence];
  }

  async #hasMark({ id }: Namespace): Promise<boolean> {
    for await (const { key, head } of this.#parts.store.scanHeads(rangeOf(id, MARKS))) {
      const record = decodeHead(key, head);
      if (typeof record !== 'string' && !record.tombstone) return true;
    }
    return false;
  }
}

/** Alerts on each partial copy that no mirror is completing. */
export function partialCopyAlerts(reports: readonly NodeReport[], nowMs: number): AlertView[] {
  return [...partialCopiesOf(reports)]
    .filter(([, markedAtMs]) => nowMs - markedAtMs >= PARTIAL_MARK_STALE_MS)
    .map(([name, markedAtMs]) => ({
      severity: 'warn',
      code: 'KV_COPY_PARTIAL',
      node: undefined,
      message: `${name} is a partial copy, so it may hold part of a transaction; its mirror last wrote ${formatElapsed(nowMs - markedAtMs)} ago`,
      hints: ['kv explain KV_COPY_PARTIAL'],
    }));
}
