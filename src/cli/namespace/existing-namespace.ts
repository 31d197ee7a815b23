import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import type { NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import {
  editedOptions,
  NAMESPACE_OPTIONS,
  OPTION_NAMES,
  type OptionEdits,
} from '../../core/metadata/namespace-options.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { describedEndpoint } from '../member-endpoint.js';
import type { Changed } from './change-namespace.js';
import { replicationIn, replicationNow, type ReplicationChoice } from './namespace-flags.js';
import { countsText } from './render-namespaces.js';

/** The settings that a command names. The others may have any value. */
interface NamedSettings {
  readonly name: string;
  readonly mode: NamespaceMode | undefined;
  readonly home: string | undefined;
  readonly replication: ReplicationChoice | undefined;
  readonly edits: OptionEdits;
}

/**
 * Returns a namespace as the result of a change that had nothing to do, or undefined if it is gone.
 * @throws KvError KV_NAMESPACE_EXISTS if it has other settings
 */
export async function existingNamespace(
  client: KvClient,
  wanted: NamedSettings,
): Promise<Changed | undefined> {
  const described = await client.describe();
  const { viewedFrom, cluster, epoch, namespaces } = await client.askNode(
    describedEndpoint(described),
    (node, ms) => node.namespaces(ms),
  );
  const namespace = namespaces.find(({ name }) => name === wanted.name);
  if (namespace === undefined) return undefined;
  const differences = differencesOf(namespace, wanted, described);
  if (differences.length === 0)
    return { node: viewedFrom, cluster, epoch, namespace, behind: [], warnings: [] };
  const advice =
    (wanted.mode ?? namespace.mode) === namespace.mode
      ? 'alter it, or leave out what may differ'
      : 'a mode cannot be changed, so choose another name';
  throw new KvError(
    'KV_NAMESPACE_EXISTS',
    `namespace ${namespace.name} already exists with ${differences.join(', ')}: ${advice}`,
    { hints: [`kv namespace show ${namespace.name}`] },
  );
}

function differencesOf(
  namespace: NamespaceView,
  { mode, home, replication, edits }: NamedSettings,
  described: DescribeView,
): readonly string[] {
  const edited = editedOptions(namespace, edits);
  const options = OPTION_NAMES.filter((name) => edits[name] !== undefined).map((name) => {
    const { flag, format } = NAMESPACE_OPTIONS[name];
    return [flag, format(namespace), format(edited)] as const;
  });
  const counts =
    replication === undefined ? undefined : countsText(replicationIn(replication, described));
  return [
    ['mode', namespace.mode, mode],
    ['home', namespace.home ?? 'none', home],
    ['replication', countsText(replicationNow(namespace, described)), counts],
    ...options,
  ]
    .filter(([, has, named]) => named !== undefined && named !== has)
    .map(([flag, has, named]) => `--${flag} ${has} instead of ${named}`);
}
