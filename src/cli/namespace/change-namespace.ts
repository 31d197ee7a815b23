import type { KvClient } from '../../client/client.js';
import { expected } from '../../core/errors.js';
import { linkWarning } from '../../core/rebalance/link-need.js';
import type { SettingName } from '../../core/settings.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NamespaceChange, NamespaceChanged } from '../../core/views/namespace-views.js';
import { namesText } from '../../stdx/wording.js';
import type { Printer } from '../base-command.js';
import { describedEndpoint } from '../member-endpoint.js';
import type { Warning } from '../output/envelope.js';
import { feedSizeWarnings } from './namespace-sizes.js';
import { renderNamespaceChanged } from './render-namespaces.js';

export interface Changed extends NamespaceChanged {
  readonly warnings: readonly Warning[];
  /** What an alter has changed. */
  readonly lines?: readonly string[] | undefined;
}

/**
 * Sends the change to one node. Does not fail over, because an unanswered change may have been
 * applied.
 */
export async function changeNamespace(
  client: KvClient,
  change: (described: DescribeView) => NamespaceChange | Promise<NamespaceChange>,
): Promise<Changed> {
  const described = await client.describe();
  const wanted = await change(described);
  const settings = wanted.action === 'create' ? wanted.namespace : wanted;
  const feedBytes = 'changesBytes' in settings ? settings.changesBytes : undefined;
  const status = feedBytes === undefined ? undefined : await client.status();
  const graceMs = 'graceMs' in settings ? settings.graceMs : undefined;
  const warnings =
    typeof graceMs === 'number' ? await graceWarnings(client, described, graceMs) : [];
  const changed = await client.askNode(describedEndpoint(described), (node, ms) =>
    node.changeNamespace(wanted, ms),
  );
  if (status) warnings.push(...feedSizeWarnings(changed.namespace, status));
  return { warnings, ...changed };
}

/** Warns of a grace period that `early-purge` overrules. A node that cannot tell gives no warning. */
async function graceWarnings(
  client: KvClient,
  described: DescribeView,
  graceMs: number,
): Promise<Warning[]> {
  const view = await client
    .askNode(
      describedEndpoint(described),
      async (node, ms) => await node.settings({ values: {}, dryRun: false }, ms),
    )
    .catch((error: unknown) => void expected(error));
  const rowOf = (name: SettingName) => view?.settings.find((row) => row.name === name);
  const { amount = 0, value } = rowOf('tombstone-grace') ?? {};
  if (rowOf('early-purge')?.value !== 'off' || graceMs >= amount) return [];
  const message = `while early-purge is off, this namespace keeps tombstones for the cluster's tombstone-grace of ${value}`;
  return [{ code: 'KV_GRACE_OVERRULED', message }];
}

/** Prints the result, with warnings about the link and nodes that have not confirmed the change. */
export async function printChanged(
  printer: Printer,
  changed: Changed,
  done: keyof typeof UNTIL_THEN,
): Promise<void> {
  const { cluster, node, epoch, namespace, behind } = changed;
  await printer.print({
    cluster,
    viewedFrom: node,
    result: { done, epoch, namespace, behind },
    warnings: [
      ...changed.warnings,
      ...behindWarnings(behind, UNTIL_THEN[done]),
      ...(done === 'dropped' ? [] : linkWarnings(changed)),
    ],
    text: (options) => (printer.quiet ? '' : renderNamespaceChanged(changed, done, options)),
  });
}

/** How a node behaves until it learns of the change. */
const UNTIL_THEN = {
  created: 'may reject the namespace until then',
  exists: 'may reject the namespace until then',
  altered: 'may use the old defaults until then',
  dropped: 'may serve the namespace until then',
} as const;

function linkWarnings({ namespace }: NamespaceChanged): readonly Warning[] {
  const message = linkWarning(namespace);
  return message === undefined ? [] : [{ code: 'KV_NEEDS_LINK', message }];
}

/** Warns of the nodes that have not confirmed a change, and says what they do meanwhile. */
export function behindWarnings(behind: readonly string[], meanwhile: string): readonly Warning[] {
  if (behind.length === 0) return [];
  const names = namesText(behind);
  const message = `${names} ${behind.length === 1 ? 'has' : 'have'} not confirmed the change yet, and ${meanwhile}`;
  return [{ code: 'KV_NODES_BEHIND', message }];
}
