import { badUsage, KvError } from '../../core/errors.js';
import type { Namespace, NamespaceSpec } from '../../core/metadata/cluster-metadata.js';
import {
  NAMESPACE_OPTIONS,
  OPTION_NAMES,
  optionsOf,
  type OptionName,
} from '../../core/metadata/namespace-options.js';
import { checkNamespaceName, DEFAULT_NAMESPACE } from '../../core/metadata/namespaces.js';
import { limitsText } from '../../core/rate-limit.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NamespaceChange, NamespaceView } from '../../core/views/namespace-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { replicationIn, replicationNow } from '../namespace/namespace-flags.js';

type Replication = NamespaceSpec['replication'];

/** How the user wants the namespaces to differ from the backup. */
export interface TargetChoice {
  /** The new name of the only namespace. */
  readonly as?: string | undefined;
  readonly replication?: number | Replication;
}

export interface TargetCluster {
  readonly described: DescribeView;
  readonly namespaces: readonly NamespaceView[];
}

/** The namespace that receives one namespace of a backup. */
export interface TargetPlan {
  readonly name: string;
  readonly existing: NamespaceView | undefined;
  readonly change: NamespaceChange | undefined;
  readonly warnings: readonly string[];
}

const LEVEL_REPLICAS = new Map([
  ['two', 2],
  ['three', 3],
]);

/**
 * Decides how to prepare the target of a namespace. A missing one gets the backup's settings, as
 * far as the cluster allows. An existing one keeps its own, unless it is an unaltered `default`.
 * @throws KvError KV_USAGE, KV_WRONG_MODE
 */
export function planTarget(
  source: Namespace,
  cluster: TargetCluster,
  choice: TargetChoice,
): TargetPlan {
  const { described } = cluster;
  const name = choice.as ?? source.name;
  checkNamespaceName(name);
  const existing = cluster.namespaces.find((one) => one.name === name);
  if (existing !== undefined && existing.mode !== source.mode)
    throw new KvError(
      'KV_WRONG_MODE',
      `${name} is in ${existing.mode} mode, but the backup of ${source.name} is in ${source.mode} mode: choose another name with -n ${source.name} --as NAME`,
    );
  const chosen =
    choice.replication === undefined ? undefined : replicationIn(choice.replication, described);
  const wanted = { ...source, name, replication: chosen ?? source.replication };
  const replication =
    existing === undefined ? placed(wanted, described, chosen === undefined) : existing.replication;
  const isBlank =
    existing?.name === DEFAULT_NAMESPACE.name && hasOptionsOf(existing, DEFAULT_NAMESPACE);
  const spec =
    existing === undefined || isBlank ? fitted({ ...wanted, replication }, described) : existing;
  return {
    name,
    existing,
    change: changeOf(existing, spec),
    warnings: differences(wanted, spec, described),
  };
}

/** Of the change feed, only a retention that `b` has is compared. */
function hasOptionsOf(a: NamespaceSpec, b: NamespaceSpec): boolean {
  return OPTION_NAMES.every((name) => {
    if (name === 'changesBytes' || (name === 'changesMs' && b.changesMs === undefined)) return true;
    const { format } = NAMESPACE_OPTIONS[name];
    return format(a) === format(b);
  });
}

function changeOf(
  existing: NamespaceSpec | undefined,
  spec: NamespaceSpec,
): NamespaceChange | undefined {
  if (existing === undefined) return { action: 'create', namespace: spec };
  if (hasOptionsOf(existing, spec)) return undefined;
  return { action: 'alter', name: spec.name, ...optionsOf(spec) };
}

/** Checks the data centres of a new namespace. A sole data centre may take the place of another. */
function placed(
  { name, replication }: NamespaceSpec,
  described: DescribeView,
  mayRename: boolean,
): Replication {
  const dcs = Object.keys(replicationIn(1, described));
  const entries = Object.entries(replication ?? {});
  const unknown = entries.filter(([dc]) => !dcs.includes(dc)).map(([dc]) => dc);
  if (unknown.length === 0) return replication;
  if (mayRename && entries.length === 1 && dcs.length === 1)
    return replicationIn(entries[0]![1], described);
  throw badUsage(
    `${name} needs replicas in ${unknown.join(', ')}, but the cluster has only ${dcs.join(', ')}: place them with --replication, such as --replication 3`,
  );
}

/** Drops a home or a default level that the replicas cannot provide. */
function fitted(spec: NamespaceSpec, described: DescribeView): NamespaceSpec {
  const { name, mode, replication } = spec;
  const counts = replicationNow(spec, described);
  const dcs = Object.keys(counts);
  const keepsHome = spec.home === undefined || dcs.includes(spec.home);
  const home = keepsHome ? spec.home : dcs.length === 1 ? dcs[0] : undefined;
  const nodesIn = (dc: string): number =>
    described.nodes.filter((node) => node.dc === dc && node.tokens.length > 0).length;
  const replicas = dcs.reduce((sum, dc) => sum + Math.min(counts[dc]!, nodesIn(dc)), 0);
  let { defaultLevel } = spec;
  if (defaultLevel === 'local-serial' && home === undefined) defaultLevel = 'serial';
  if (replicas < (LEVEL_REPLICAS.get(defaultLevel) ?? 0)) defaultLevel = 'all';
  return { name, mode, home, replication, ...optionsOf(spec), defaultLevel };
}

/** The options that `differences` does not list by their flags. It leaves out the change feed. */
const WORDED_APART: readonly OptionName[] = [
  'defaultLevel',
  'defaultTtlMs',
  'limit',
  'keyLimit',
  'changesMs',
  'changesBytes',
];

function differences(
  wanted: NamespaceSpec,
  actual: NamespaceSpec,
  described: DescribeView,
): readonly string[] {
  const settingsOf = (spec: NamespaceSpec): readonly (readonly [string, string])[] => [
    [
      'replication',
      Object.entries(replicationNow(spec, described))
        .map(([dc, count]) => `${dc}=${count}`)
        .sort()
        .join(),
    ],
    ['home', spec.home ?? 'none'],
    ['default level', spec.defaultLevel],
    ['default TTL', spec.defaultTtlMs === undefined ? 'none' : formatDuration(spec.defaultTtlMs)],
    ['limit', limitsText(spec)],
    ...OPTION_NAMES.filter((name) => !WORDED_APART.includes(name)).map((name) => {
      const { flag, format } = NAMESPACE_OPTIONS[name];
      return [flag, format(spec)] as const;
    }),
  ];
  const before = settingsOf(wanted);
  return settingsOf(actual).flatMap(([setting, value], at) =>
    value === before[at]![1]
      ? []
      : [`the ${setting} of ${actual.name} is ${value} instead of ${before[at]![1]}`],
  );
}
