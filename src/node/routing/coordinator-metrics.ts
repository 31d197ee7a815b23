import { CONSISTENCY_LEVELS } from '../../core/consistency-level.js';
import { INDIRECT_REASONS, type IndirectReason } from '../../core/direct.js';
import type { ErrorCode } from '../../core/errors.js';
import { isTraffic } from '../../core/latency/failures.js';
import type { ClientRequest } from '../../core/operations.js';
import type { Counter, Metrics, Observer } from '../../env/metrics.js';
import type { MetadataService } from '../services.js';
import { ErrorBudget } from './error-budget.js';
import { NamespaceOperations } from './namespace-operations.js';

type OperationKind = ClientRequest['kind'];

const KINDS: readonly OperationKind[] = ['get', 'exists', 'put', 'delete', 'transact', 'snapshot'];

/** Metrics for coordinated operations. Each counter is created once and reused. */
export class CoordinatorMetrics {
  readonly readRepairs: Counter;
  readonly silentRetries: Counter;
  readonly restamps: Counter;
  readonly replans: Counter;
  readonly corruptCopies: Counter;
  readonly healedCopies: Counter;
  readonly readFlights: Counter;
  readonly sharedReads: Counter;
  readonly keptRecordReads: Counter;
  readonly spreadReplies: Counter;
  readonly writeFlights: Counter;
  readonly mergedWrites: Counter;
  readonly direct: Counter;
  readonly indirect: Readonly<Record<IndirectReason, Counter>>;
  readonly byNamespace: NamespaceOperations;
  readonly errorBudget: ErrorBudget;
  readonly #superseded: Counter;
  readonly #metrics: Metrics;
  readonly #durations: ReadonlyMap<OperationKind, Observer>;
  readonly #outcomes = new Map<OperationKind, Map<string, Map<string, Counter>>>();

  constructor(metrics: Metrics, metadata: MetadataService) {
    this.#metrics = metrics;
    this.errorBudget = new ErrorBudget(metrics);
    this.byNamespace = new NamespaceOperations(metrics, metadata);
    const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
    this.readRepairs = counter(
      'kv_read_repairs_total',
      'Reads that found a mismatch and started read repair.',
    );
    this.silentRetries = counter(
      'kv_read_silent_retries_total',
      'Reads that queried another replica because one was slow to reply.',
    );
    this.restamps = counter(
      'kv_write_restamps_total',
      'Writes that the coordinator restamped above a newer version.',
    );
    this.#superseded = counter(
      'kv_write_superseded_total',
      'Writes rejected as superseded; the client may restamp them.',
    );
    this.replans = counter(
      'kv_coordinator_replans_total',
      'Operations replanned under a newer epoch.',
    );
    this.corruptCopies = counter(
      'kv_corrupt_copies_total',
      'Records that failed their checksum, as seen by coordinators.',
    );
    this.healedCopies = counter(
      'kv_corrupt_copies_healed_total',
      'Corrupt records that were healed.',
    );
    this.readFlights = counter('kv_read_flights_total', 'Flights that read a hot key.');
    this.sharedReads = counter(
      'kv_read_shared_total',
      'Reads that shared the flight of another read.',
    );
    this.keptRecordReads = counter(
      'kv_read_kept_record_total',
      'Flights that needed only digests, because this node had kept the record.',
    );
    this.spreadReplies = counter(
      'kv_read_spread_replies_total',
      'Replies that told a client to spread the reads of a key.',
    );
    this.writeFlights = counter('kv_write_flights_total', 'Flights that wrote a hot key.');
    this.mergedWrites = counter(
      'kv_write_merged_total',
      'Writes for which a flight stored a higher version in their place.',
    );
    this.direct = counter(
      'kv_direct_operations_total',
      'Operations whose clients asked the replicas themselves, each counted by one replica.',
    );
    this.indirect = indirectCounters(metrics);
    this.#durations = new Map(KINDS.map((kind) => [kind, this.#duration(kind)]));
  }

  /** Records a finished operation. */
  ended(request: ClientRequest, outcome: 'ok' | ErrorCode, tookMs: number): void {
    if (isTraffic(outcome)) this.#durations.get(request.kind)?.observe(tookMs / 1000);
    this.#outcomeCounter(request, outcome).inc();
    if (outcome === 'KV_SUPERSEDED') this.#superseded.inc();
  }

  #outcomeCounter({ kind, level }: ClientRequest, outcome: string): Counter {
    const known = this.#outcomes.get(kind)?.get(labelOf(level))?.get(outcome);
    if (known !== undefined) return known;
    const byLevel = this.#outcomes.getOrInsertComputed(kind, () => new Map());
    const label = labelOf(level);
    const byOutcome = byLevel.getOrInsertComputed(label, () => new Map());
    return byOutcome.getOrInsertComputed(outcome, () =>
      this.#metrics.counter({
        name: 'kv_coordinator_operations_total',
        help: 'Client operations that this node coordinated.',
        labels: { kind, level: label, outcome },
      }),
    );
  }

  #duration(kind: OperationKind): Observer {
    return this.#metrics.histogram({
      name: 'kv_coordinator_operation_seconds',
      help: 'Time from the arrival of a client operation to its response, unless it was refused.',
      labels: { kind },
    });
  }
}

function indirectCounters(metrics: Metrics): Record<IndirectReason, Counter> {
  const counterOf = (reason: IndirectReason): Counter =>
    metrics.counter({
      name: 'kv_indirect_operations_total',
      help: 'Attempts that needed this node as a coordinator, by the reason why they were not direct.',
      labels: { reason },
    });
  const counters = INDIRECT_REASONS.map((reason) => [reason, counterOf(reason)]);
  return Object.fromEntries(counters) as Record<IndirectReason, Counter>;
}

// Clients supply the level, so only known levels may become label values.
const LABELS: ReadonlySet<string> = new Set(CONSISTENCY_LEVELS);

/** An empty level means the namespace's default. */
function labelOf(level: string): string {
  if (level === '') return 'default';
  return LABELS.has(level) ? level : 'invalid';
}
