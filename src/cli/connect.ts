import { KvClient } from '../client/client.js';
import { GrpcClientTransport } from '../client/grpc/grpc-client-transport.js';
import { systemEnv } from '../client/grpc/system-env.js';
import type { ClientOptions } from '../client/options.js';
import type { Endpoint } from '../client/transport.js';
import { COMMAND_AGENT } from '../core/command-agent.js';
import type { LoadedLogin } from './security/login-flags.js';

/** What a client does if its endpoints belong to different clusters. */
export type ClusterOptions = Pick<ClientOptions, 'clusterChoice' | 'onWarning'> & {
  readonly overrides?: Pick<ClientOptions, 'routing' | 'dc' | 'rack' | 'failFast' | 'direct'>;
};

/**
 * Creates a gRPC client for one command. By default it uses only the given endpoints and does not
 * cache the ring. It sends each value once, because the cluster may be at another site.
 */
export function connect(
  options: ClusterOptions & {
    readonly endpoints: readonly Endpoint[];
    readonly dialTimeoutMs: number | undefined;
    readonly timeoutMs: number | undefined;
    readonly security?: LoadedLogin | undefined;
  },
): KvClient {
  const env = systemEnv();
  const { files, ...security } = options.security ?? {};
  const { tls } = security;
  return new KvClient({
    ...env,
    // The addresses in a node's views also name the node, which the client would refuse.
    endpoints: options.endpoints.map(({ host, port }) => ({ host, port })),
    transport: new GrpcClientTransport(env, {
      agent: COMMAND_AGENT,
      dialMs: options.dialTimeoutMs,
      onWarning: options.onWarning,
      loadTls:
        files &&
        tls &&
        (async () => (await import('./security/load-login.js')).loadTls(files) ?? tls),
      ...security,
    }),
    timeoutMs: options.timeoutMs,
    routing: 'any',
    direct: false,
    failFast: true,
    clusterChoice: options.clusterChoice,
    onWarning: options.onWarning,
    ...options.overrides,
  });
}
