import type { DialSecurity } from '../../rpc/dial-credentials.js';
import type { SecurityOptions } from '../credentials.js';
import type { AdmitsCluster, ClientConnection, ClientTransport, Endpoint } from '../transport.js';
import { GrpcClientConnection } from './grpc-client-connection.js';
import { dialSecurityOf } from './security-options.js';
import type { SystemEnv } from './system-env.js';

/** The client's gRPC transport: one connection per node, dialled on first use. */
export class GrpcClientTransport implements ClientTransport {
  readonly #env: SystemEnv;
  readonly #dialMs: number | undefined;
  readonly #security: DialSecurity;
  readonly #group = { pending: 0 };

  /** `dialMs` overrides the default dial timeout of 2 s. */
  constructor(
    env: SystemEnv,
    options: SecurityOptions & { readonly dialMs?: number | undefined } = {},
  ) {
    this.#env = env;
    this.#dialMs = options.dialMs;
    this.#security = dialSecurityOf(options);
  }

  connect(endpoint: Endpoint, admits?: AdmitsCluster): ClientConnection {
    return new GrpcClientConnection(endpoint, this.#env, {
      dialMs: this.#dialMs,
      security: this.#security,
      group: this.#group,
      admits,
    });
  }
}
