import { KvError } from '../../core/errors.js';
import type { NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { SecurityStage } from '../../core/security/security-state.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { Random } from '../../env/random.js';
import { allSteps } from '../../stdx/steps.js';
import { checkVnodes } from './admit-member.js';
import type { LogService } from './metadata-service.js';
import { chooseTokens } from './token-choice.js';

export interface NewCluster {
  readonly clusterName: string;
  readonly descriptor: NodeDescriptor;
  readonly vnodes: number;
  readonly settings: ClusterSettings;
  /** The members that the cluster needs before it accepts writes. */
  readonly initialNodes?: number | undefined;
  /** Absent for a cluster that starts without certificates. */
  readonly stage?: SecurityStage | undefined;
}

/**
 * Creates a cluster with this node as its only member and voter. Resolves when epoch 1 is durable.
 * @throws KvError KV_ALREADY_INITIALIZED, KV_CONFIG_INVALID, KV_STORE_FAILED
 */
export async function initCluster(
  service: LogService,
  cluster: NewCluster,
  random: Random,
): Promise<ClusterView> {
  if (service.current() !== undefined)
    throw new KvError('KV_ALREADY_INITIALIZED', 'this data directory already belongs to a cluster');
  const { clusterName, descriptor, vnodes, settings, stage, initialNodes = 1 } = cluster;
  checkVnodes(vnodes);
  const newId = (): string => random.bytes(8).toHex();
  const entry = {
    epoch: 1,
    id: newId(),
    change: {
      kind: 'init',
      clusterId: newId(),
      clusterName,
      settings,
      member: descriptor,
      tokens: allSteps(
        chooseTokens({ state: undefined, settings, member: descriptor, vnodes }, random),
      ),
      ...(initialNodes === 1 ? {} : { initialNodes }),
      ...(stage === undefined ? {} : { stage }),
    },
  } as const;
  await service.adopt(entry);
  const view = service.current();
  if (view === undefined) throw new KvError('KV_INTERNAL', 'the first entry was not applied');
  return view;
}
