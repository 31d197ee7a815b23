import type { Variables } from '../sandbox.js';

/** Values that turn on most of the chart's options. */
export const OPTIONS = [
  'router.enabled=true,router.service.type=LoadBalancer,redis.enabled=true,networkPolicy.enabled=true',
  'backup.target=s3://bucket/prod,backup.endpoint=http://127.0.0.1:8333,backup.region=test',
  'backup.credentialsSecret=s3,backup.keySecret=backup,nodeSelector.pool=kv,tolerations[0].key=kv',
  'imagePullSecrets[0].name=pull,podAnnotations.a=b,serviceAccount.annotations.role=kv',
  'settings.vnodes=16,env[0].name=A,env[0].value=b,tls.issuer.name=ca',
].join();

/** These types have the fields that the tests act on. */
export interface Pod {
  readonly metadata: Readonly<Record<'name' | 'namespace' | 'uid', string>> & {
    readonly labels: Variables;
    readonly deletionTimestamp?: string;
    readonly ownerReferences?: readonly { kind: string; controller?: boolean }[];
  };
  readonly spec: {
    readonly nodeName?: string;
    readonly restartPolicy: string;
    readonly subdomain?: string;
    readonly serviceAccountName: string;
    readonly terminationGracePeriodSeconds: number;
    readonly securityContext: Readonly<Record<'runAsUser' | 'runAsGroup' | 'fsGroup', number>>;
    readonly initContainers?: readonly Container[];
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
  };
  readonly status: { readonly conditions?: readonly { reason?: string }[] };
}

export type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe';

export interface Container extends Record<ProbeName, { httpGet: { path: string; port: string } }> {
  readonly image: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env: readonly {
    name: string;
    value?: string;
    valueFrom?: { fieldRef: { fieldPath: string } };
  }[];
  readonly envFrom?: readonly { secretRef: { name: string } }[];
  readonly ports: readonly { name: string; containerPort: number }[];
  readonly lifecycle?: { preStop: { exec: { command: string[] } } };
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
}

export interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { claimName: string };
  readonly secret?: { secretName: string; defaultMode: number };
  readonly projected?: { sources: readonly Source[]; defaultMode: number };
}

export interface Source {
  readonly secret?: { name: string; items?: readonly { key: string; path: string }[] };
  readonly configMap?: { name: string };
  readonly serviceAccountToken?: { path: string };
}
