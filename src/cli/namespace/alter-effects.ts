import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { NAMESPACE_OPTIONS, type OptionEdits } from '../../core/metadata/namespace-options.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { exactDuration } from '../../stdx/duration.js';
import { exactSize } from '../../stdx/size.js';
import type { SettingTexts } from '../setting-change.js';

/** The options of a namespace, by the names of their flags. */
export function namespaceTexts(view: NamespaceView): SettingTexts {
  const rows = Object.values(NAMESPACE_OPTIONS);
  return Object.fromEntries(rows.map(({ flag, format }) => [flag, format(view)]));
}

/** Says which data an alter makes the nodes delete, or delete sooner. */
export function alterLosses(before: NamespaceView, wanted: OptionEdits): readonly string[] {
  const {
    name,
    changesMs: keptMs,
    changesBytes: keptBytes = FEED_LIMITS.sizeBytes.default,
  } = before;
  const { defaultTtlMs, changesMs, changesBytes = Infinity } = wanted;
  const former = namespaceTexts(before);
  const changing = (flag: string, value: string): string =>
    `changing --${flag} of ${name} from ${former[flag]} to ${value}`;
  const losses: string[] = [];
  if (typeof defaultTtlMs === 'number' && defaultTtlMs < (before.defaultTtlMs ?? Infinity)) {
    const ttl = exactDuration(defaultTtlMs);
    losses.push(
      `${changing('default-ttl', ttl)} deletes each new value without a TTL after ${ttl}`,
    );
  }
  if (keptMs === undefined) return losses;
  const unread = 'even if a consumer or mirror has not read them';
  if (changesMs === 'off')
    return [...losses, `${changing('changes', 'off')} discards all its changes, ${unread}`];
  if (changesMs !== undefined && changesMs < keptMs)
    losses.push(
      `${changing('changes', exactDuration(changesMs))} discards older changes, ${unread}`,
    );
  if (changesBytes < keptBytes)
    losses.push(
      `${changing('changes-size', exactSize(changesBytes))} discards the changes that do not fit, ${unread}`,
    );
  return losses;
}
