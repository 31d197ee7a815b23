import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { ClusterReports } from './cluster-reports.js';

/** Polling interval while a change propagates. */
const POLL_MS = 500;

/** Returns the names of the members that do not report the view's epoch within `withinMs`. */
export async function membersBehind(
  { clock, reports }: { readonly clock: Clock; readonly reports: Pick<ClusterReports, 'fetch'> },
  { metadata }: ClusterView,
  withinMs: number,
): Promise<readonly string[]> {
  const members = metadata.members.filter(({ state }) => state !== 'removed');
  const endMs = clock.monotonicMs() + withinMs;
  for (;;) {
    const results = await reports.fetch(
      members.map(({ nodeId }) => nodeId),
      { skipsDown: true },
    );
    const behind = members.filter(
      ({ nodeId }) => (results.get(nodeId)?.report?.epoch ?? 0) < metadata.epoch,
    );
    const isSilent = behind.every(({ nodeId }) => results.get(nodeId)?.error !== undefined);
    if (isSilent || clock.monotonicMs() + POLL_MS > endMs) return behind.map(({ name }) => name);
    await pause(clock, POLL_MS);
  }
}
