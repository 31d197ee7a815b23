import { decodeLockTable } from '../../core/serial/lock-table.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import type { Registers } from './paxos/registers.js';

type CounterName =
  | 'ballots'
  | 'offers'
  | 'declined'
  | 'amended'
  | 'contended'
  | 'finished'
  | 'repeated'
  | 'forwarded'
  | 'batches'
  | 'blocked';

export interface SerialMetrics extends Readonly<Record<CounterName, Counter>> {
  readonly transactions: Readonly<Record<'committed' | 'refused' | 'aborted', Counter>>;
}

/** Registers the metrics of serial namespaces. */
export function serialMetrics(
  metrics: Metrics,
  registers: Registers,
  lockedKeys: () => number,
): SerialMetrics {
  registerGauges(metrics, registers, lockedKeys);
  const attempts = (result: string): Counter =>
    metrics.counter({
      name: 'kv_serial_transactions_total',
      help: 'Attempts of transactions across partitions that this node coordinated.',
      labels: { result },
    });
  const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
  return {
    transactions: {
      committed: attempts('committed'),
      refused: attempts('refused'),
      aborted: attempts('aborted'),
    },
    blocked: counter('kv_serial_blocked_total', 'Operations that waited for a transaction.'),
    batches: counter(
      'kv_serial_loan_batches_total',
      'Batches of transactions for which this node borrowed other busy partitions.',
    ),
    ballots: counter('kv_serial_ballots_total', 'Paxos ballots that this node started.'),
    offers: counter('kv_serial_offers_total', 'Ballots that this node ran in one round.'),
    declined: counter(
      'kv_serial_offers_declined_total',
      'Ballots of one round that found no quorum, and were repeated in two rounds.',
    ),
    amended: counter(
      'kv_serial_amendments_total',
      'Steps of transactions that this node ended without a ballot of their own.',
    ),
    contended: counter('kv_serial_contended_total', 'Ballots that lost to a higher ballot.'),
    finished: counter(
      'kv_serial_finished_total',
      'Undecided proposals that a later ballot finished.',
    ),
    repeated: counter(
      'kv_serial_repeated_total',
      'Repeated requests that received the stored result of their id.',
    ),
    forwarded: counter(
      'kv_serial_forwarded_total',
      'Operations forwarded to the home data centre, or to the first owner of a contended partition.',
    ),
  };
}

function registerGauges(metrics: Metrics, registers: Registers, lockedKeys: () => number): void {
  metrics.gaugeFrom(
    {
      name: 'kv_serial_open_proposals',
      help: 'Partitions with a proposal that this node has accepted and not committed.',
    },
    () => registers.unsettled.size,
  );
  metrics.gaugeFrom(
    {
      name: 'kv_serial_intents',
      help: 'Locks of unfinished transactions in the partitions of this node.',
    },
    () =>
      [...registers.unfinished()].reduce(
        (sum, { lastLockTable }) => sum + decodeLockTable(lastLockTable).intents.length,
        0,
      ),
  );
  metrics.gaugeFrom(
    {
      name: 'kv_serial_locked_keys',
      help: 'Keys that stay locked because another range has no quorum. Only one replica counts each.',
    },
    lockedKeys,
  );
}
