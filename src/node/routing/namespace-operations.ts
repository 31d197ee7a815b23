import { CONSISTENCY_LEVELS } from '../../core/consistency-level.js';
import type { ErrorCode } from '../../core/errors.js';
import { isRejection } from '../../core/latency/failures.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { Metrics, Series } from '../../env/metrics.js';
import type { MetadataService } from '../services.js';

const KINDS = ['get', 'exists', 'put', 'delete', 'transact', 'scan', 'snapshot'] as const;
/** Clients supply the level, so all unknown ones share a label. */
const LEVELS: readonly string[] = [...CONSISTENCY_LEVELS, 'invalid'];
const OUTCOMES = ['ok', 'rejected', 'failed'] as const;

/** The label values of a namespace's counters, in the order of its counts. */
const CELLS = KINDS.flatMap((kind) =>
  LEVELS.flatMap((level) => OUTCOMES.map((outcome) => [kind, level, outcome])),
);
const LEVEL_INDEXES = new Map(LEVELS.map((level, at) => [level, at]));

interface Tally {
  readonly namespace: Namespace;
  /** Allocated at the namespace's first operation. */
  counts: Float64Array | undefined;
}

/**
 * Counts client operations by namespace, kind, effective level and outcome. Only the namespaces of
 * the current metadata have counters, so a client cannot create a label value.
 */
export class NamespaceOperations {
  readonly #metadata: Pick<MetadataService, 'current'>;
  #namespaces: readonly Namespace[] | undefined;
  #byName = new Map<string, Tally>();

  constructor(metrics: Metrics, metadata: Pick<MetadataService, 'current'>) {
    this.#metadata = metadata;
    metrics.seriesFrom(
      {
        name: 'kv_namespace_operations_total',
        help: 'Operations and scan pages that clients sent to this node, by effective level.',
        labelNames: ['namespace', 'kind', 'level', 'outcome'],
      },
      () => this.#series(),
    );
  }

  /** Counts a finished operation, unless its namespace does not exist. */
  count(
    kind: (typeof KINDS)[number],
    request: { readonly namespace: string; readonly level: string },
    outcome: 'ok' | ErrorCode,
  ): void {
    const tally = this.#current().get(request.namespace);
    if (tally === undefined) return;
    const level = request.level === '' ? tally.namespace.defaultLevel : request.level;
    const levelAt = LEVEL_INDEXES.get(level) ?? LEVELS.length - 1;
    const outcomeAt = outcome === 'ok' ? 0 : isRejection(outcome) ? 1 : 2;
    const counts = (tally.counts ??= new Float64Array(CELLS.length));
    counts[(KINDS.indexOf(kind) * LEVELS.length + levelAt) * OUTCOMES.length + outcomeAt]! += 1;
  }

  #series(): readonly Series[] {
    const series: Series[] = [];
    for (const [name, { counts }] of this.#current())
      counts?.forEach((value, at) => {
        if (value > 0) series.push({ labels: [name, ...CELLS[at]!], value });
      });
    return series;
  }

  /** Counts follow the namespace's id, so one that is dropped and created again starts at zero. */
  #current(): ReadonlyMap<string, Tally> {
    const namespaces = this.#metadata.current()?.metadata.namespaces;
    if (namespaces !== this.#namespaces) this.#follow(namespaces);
    return this.#byName;
  }

  #follow(namespaces: readonly Namespace[] | undefined): void {
    const kept = new Map([...this.#byName.values()].map((one) => [one.namespace.id, one.counts]));
    this.#namespaces = namespaces;
    this.#byName = new Map(
      namespaces?.map((namespace) => [
        namespace.name,
        { namespace, counts: kept.get(namespace.id) },
      ]),
    );
  }
}
