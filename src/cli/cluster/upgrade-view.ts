import { FEATURES } from '../../core/features.js';
import { METADATA_FORMAT } from '../../core/metadata/cluster-metadata.js';
import { EARLIER_RELEASES, refuseOlder } from '../../core/releases.js';
import type { Formats } from '../../core/views/describe-views.js';
import type { MigrationFigures } from '../../core/views/log-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import { namesText } from '../../stdx/wording.js';

/** What distinguishes one version of kv from another. */
type Build = Pick<Formats, 'metadata' | 'data'>;

/** The formats of a node that responded. */
export interface NodeFormats extends Build {
  readonly nodeId: string;
  readonly metadataInUse?: number | undefined;
  readonly migration?: MigrationFigures | undefined;
}

/** One node. The formats are null if it did not respond, since it may return as any version. */
export interface UpgradeNode extends Pick<NodeView, 'name' | 'state'> {
  readonly release: string | null;
  readonly metadataFormat: number | null;
  readonly dataFormat: number | null;
  readonly upgrade: 'done' | 'needed' | 'unknown';
  readonly migration: MigrationFigures | undefined;
}

export interface UpgradeFeature {
  readonly feature: string;
  readonly title: string;
  /** Whether the cluster has finished an upgrade to the feature's format. */
  readonly available: boolean;
  /** Nodes that are too old. */
  readonly waitsFor: readonly string[];
  /** Nodes that did not respond and may be too old. */
  readonly unconfirmed: readonly string[];
}

/** Whether the cluster can return to an earlier version. */
interface Downgrade {
  readonly release: string;
  readonly metadataFormat: number;
  readonly dataFormat: number;
  readonly possible: 'yes' | 'no' | 'unknown';
  readonly reason: string;
}

/** The result of `kv cluster upgrade`. */
export interface UpgradeView {
  /** Every node responds, runs the newest version and has migrated its data. */
  readonly complete: boolean;
  /** The cluster uses `targetFormat`, so that no feature waits. */
  readonly finished: boolean;
  /** The newest version of any node, or the wanted one. */
  readonly targetRelease: string;
  /** The newest metadata format of any node, or that of the wanted version. */
  readonly targetFormat: number;
  /** The format that the metadata has reached. Null if no node responded. */
  readonly formatInUse: number | null;
  readonly nodes: readonly UpgradeNode[];
  readonly features: readonly UpgradeFeature[];
  readonly downgrades: readonly Downgrade[];
}

/** Works out how far an upgrade has come. It aims at `wanted`, or at a newer version of any node. */
export function upgradeView(
  members: readonly NodeView[],
  responses: readonly NodeFormats[],
  wanted: string,
): UpgradeView {
  const { metadata: wantedFormat = METADATA_FORMAT } =
    EARLIER_RELEASES.find(({ release }) => release === wanted) ?? {};
  const targetFormat = Math.max(wantedFormat, ...responses.map(({ metadata }) => metadata));
  const reported = responses.flatMap(({ metadataInUse }) => metadataInUse ?? []);
  const formatInUse = reported.length === 0 ? null : Math.max(...reported);
  const newest = members
    .flatMap(({ report }) => report?.release ?? [])
    .sort(compareReleases)
    .at(-1);
  const targetRelease =
    newest !== undefined && compareReleases(newest, wanted) > 0 ? newest : wanted;
  const nodes = members.map(({ nodeId, name, state, report }): UpgradeNode => {
    const found = responses.find((one) => one.nodeId === nodeId);
    const isNewest = (report?.release ?? newest) === targetRelease;
    const known = found?.metadata === targetFormat && isNewest ? 'done' : 'needed';
    return {
      name,
      state,
      release: report?.release ?? null,
      metadataFormat: found?.metadata ?? null,
      dataFormat: found?.data ?? null,
      upgrade: found === undefined ? 'unknown' : known,
      migration: found?.migration,
    };
  });
  const features = Object.entries(FEATURES).map(([feature, { format, title }]) => ({
    feature,
    title,
    available: (formatInUse ?? 0) >= format,
    waitsFor: namesOf(nodes, ({ metadataFormat }) => (metadataFormat ?? format) < format),
    unconfirmed: (formatInUse ?? 0) >= format ? [] : namesOf(nodes, isUnknown),
  }));
  const downgrades = EARLIER_RELEASES.filter(
    ({ release, metadata }) =>
      responses.some((one) => one.metadata > metadata) ||
      compareReleases(newest ?? '', release) > 0,
  ).map((build) => ({
    release: build.release,
    metadataFormat: build.metadata,
    dataFormat: build.data,
    ...verdictOn(build, nodes, formatInUse),
  }));
  const complete = nodes.every(
    ({ upgrade, migration }) => upgrade === 'done' && migration === undefined,
  );
  const finished = (formatInUse ?? 0) >= targetFormat;
  return {
    complete,
    finished,
    targetRelease,
    targetFormat,
    formatInUse,
    nodes,
    features,
    downgrades,
  };
}

function compareReleases(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}

function verdictOn(
  build: Build,
  nodes: readonly UpgradeNode[],
  formatInUse: number | null,
): Pick<Downgrade, 'possible' | 'reason'> {
  if (formatInUse !== null && formatInUse > build.metadata)
    return { possible: 'no', reason: `the cluster metadata has format ${formatInUse}` };
  const converted = namesOf(nodes, ({ dataFormat }) => (dataFormat ?? 0) > build.data);
  if (converted.length > 0)
    return { possible: 'no', reason: `it cannot open the data of ${namesText(converted)}` };
  // A silent node may hold a newer metadata entry than those that responded.
  const silent = namesOf(nodes, isUnknown);
  if (silent.length > 0)
    return { possible: 'unknown', reason: `${namesText(silent)} did not respond` };
  const how = refuseOlder('', build.metadata) === undefined ? '' : '; stop all nodes first';
  return { possible: 'yes', reason: `nothing stored needs a newer version yet${how}` };
}

function isUnknown({ upgrade }: UpgradeNode): boolean {
  return upgrade === 'unknown';
}

/** Returns the names of the nodes that match. */
export function namesOf(
  nodes: readonly UpgradeNode[],
  matches: (node: UpgradeNode) => boolean,
): readonly string[] {
  return nodes.filter(matches).map(({ name }) => name);
}
