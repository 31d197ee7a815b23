import type { Counter, Metrics } from '../../env/metrics.js';
import type { Lanes } from './lanes.js';

export type SerialMetrics = Readonly<
  Record<
    'ballots' | 'offers' | 'declined' | 'contended' | 'finished' | 'repeated' | 'forwarded',
    Counter
  >
>;

/** Registers the metrics of serial namespaces. */
export function serialMetrics(metrics: Metrics, lanes: Lanes): SerialMetrics {
  metrics.gaugeFrom(
    {
      name: 'kv_serial_open_proposals',
      help: 'Partitions with a proposal that this node has accepted and not committed.',
    },
    () => lanes.unsettled.size,
  );
  const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
  return {
    ballots: counter('kv_serial_ballots_total', 'Paxos ballots that this node started.'),
    offers: counter('kv_serial_offers_total', 'Ballots that this node ran in one round.'),
    declined: counter(
      'kv_serial_offers_declined_total',
      'Ballots of one round that found no quorum, and were repeated in two rounds.',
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
