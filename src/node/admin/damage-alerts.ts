import { corruptionText, unreadableText } from '../../core/views/damage-text.js';
import { stuckText } from '../../core/views/log-text.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { alert } from './alert.js';

/**
 * What a node cannot read of its own store: copies that are healed, and what is damaged of its log while the index has the values, are remarks on its
 * disk; all else is a fault.
 */
export function damageAlerts({
  name,
  damage,
  log,
  notReadyReason = '',
}: Pick<NodeReport, 'name' | 'damage' | 'log'> &
  Partial<Pick<NodeReport, 'notReadyReason'>>): AlertView[] {
  const alerts: AlertView[] = [];
  const hints = [`kv storage show --node ${name}`];
  // Records behind a damaged index read as corrupt; that is one fault, not two.
  const isStopped = damage.unreadable > 0 && notReadyReason !== '';
  if (damage.rotten > 0 && !isStopped)
    alerts.push(
      alert(damage.unhealed > 0 ? 'bad' : 'warn', 'KV_ROTTEN_COPIES', {
        node: name,
        message: corruptionText(damage),
        hints,
      }),
    );
  if (damage.unreadable > 0)
    alerts.push(
      alert('bad', 'KV_STORE_UNREADABLE', {
        node: name,
        message:
          notReadyReason === ''
            ? unreadableText(damage.unreadable, log)
            : `stopped serving: ${notReadyReason}`,
        hints,
      }),
    );
  if (log !== undefined && log.stuckSegments > 0)
    alerts.push(alert('warn', 'KV_SEGMENTS_STUCK', { node: name, message: stuckText(log), hints }));
  return alerts;
}
