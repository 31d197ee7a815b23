import { hostsOf } from '../../core/views/hosts.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { namesText } from '../../stdx/wording.js';

/**
 * Returns one alert for each machine with several nodes of which none is up. It replaces the alerts
 * of the nodes that it names, and keeps their code, so that monitoring rules still match.
 */
export function hostAlerts(
  nodes: readonly NodeView[],
  hintText: (nodeIds: readonly string[]) => string,
): readonly AlertView[] {
  return hostsOf(nodes).flatMap(({ host, nodes: all }): AlertView | [] => {
    if (all.length < 2 || all.some(({ liveness }) => liveness === 'up')) return [];
    const silent = all.filter(({ maintenance }) => !maintenance);
    const names = silent.map(({ name }) => name);
    // The nodes of a dead machine are declared down one after the other.
    const down = silent.filter(({ liveness }) => liveness === 'down');
    const isDown = down.length > 0;
    const forMs = Math.max(...(isDown ? down : silent).map((node) => node.forMs));
    if (names.length < 2) return [];
    const kept = isDown ? hintText(silent.map(({ nodeId }) => nodeId)) : '';
    return {
      severity: isDown ? 'bad' : 'warn',
      code: isDown ? 'KV_NODE_DOWN' : 'KV_NODE_SUSPECT',
      node: undefined,
      message: `host ${host} ${isDown ? 'down' : 'suspect'} ${formatDuration(forMs)}: none of its ${all.length} nodes responds (${namesText(names)})${kept}`,
      hints: [`kv status --host ${shellQuote(host)}`, 'kv gossip'],
      host: { name: host, nodes: names },
    };
  });
}
