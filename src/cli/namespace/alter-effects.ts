import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { NAMESPACE_OPTIONS, type OptionEdits } from '../../core/metadata/namespace-options.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { exactDuration } from '../../stdx/duration.js';
import { exactSize } from '../../stdx/size.js';
import { SHORTER_GRACE, type SettingTexts } from '../setting-change.js';

/** The options of a namespace, by the names of their flags. */
export function namespaceTexts(view: NamespaceView): SettingTexts {
  const rows = Object.values(NAMESPACE_OPTIONS);
  return Object.fromEntries(rows.map(({ flag, format }) => [flag, format(view)]));
}

/** Says which data an alter makes the nodes delete, or delete sooner. */
export function alterLosses(before: NamespaceView, wanted: OptionEdits): readonly string[] {
  const { defaultTtlMs } = wanted;
  const losses: string[] = [];
  if (typeof defaultTtlMs === 'number' && defaultTtlMs < (before.defaultTtlMs ?? Infinity)) {
    const ttl = exactDuration(defaultTtlMs);
    losses.push(
      `${changing(before, 'default-ttl', ttl)} deletes each new value without a TTL after ${ttl}`,
    );
  }
  return [...losses, ...feedLosses(before, wanted)];
}

/** Says whether an alter shortens the grace period, if the cluster's is `clusterMs`. */
export function graceLosses(
  before: NamespaceView,
  { graceMs }: OptionEdits,
  clusterMs: number,
): readonly string[] {
  if (graceMs === undefined) return [];
  const afterMs = graceMs === 'default' ? clusterMs : graceMs;
  if (afterMs >= (before.graceMs ?? clusterMs)) return [];
  return [`${changing(before, 'tombstone-grace', exactDuration(afterMs))} ${SHORTER_GRACE}`];
}

/** Says which changes an alter discards. No other setting deletes data at once. */
export function feedLosses(before: NamespaceView, wanted: OptionEdits): readonly string[] {
  const { changesMs: keptMs, changesBytes: keptBytes = FEED_LIMITS.sizeBytes.default } = before;
  const { changesMs, changesBytes = Infinity } = wanted;
  if (keptMs === undefined) return [];
  const unread = 'even if a consumer or mirror has not read them';
  if (changesMs === 'off')
    return [`${changing(before, 'changes', 'off')} discards all its changes, ${unread}`];
  const losses: string[] = [];
  if (changesMs !== undefined && changesMs < keptMs)
    losses.push(
      `${changing(before, 'changes', exactDuration(changesMs))} discards older changes, ${unread}`,
    );
  if (changesBytes < keptBytes)
    losses.push(
      `${changing(before, 'changes-size', exactSize(changesBytes))} discards the changes that do not fit, ${unread}`,
    );
  return losses;
}

function changing(before: NamespaceView, flag: string, value: string): string {
  return `changing --${flag} of ${before.name} from ${namespaceTexts(before)[flag]} to ${value}`;
}
