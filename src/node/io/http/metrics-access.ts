import { Caller, type MetadataSource } from '../../../core/security/caller.js';
import { stageOf } from '../../../core/security/security-state.js';
import type { HttpFacade } from '../../../server/metrics/http-server.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';
import type { PortSecurity } from '../../security/io/port-security.js';
import type { NodeConfig } from '../config/node-config.js';

/** Applies `--metrics-access` to each scrape, and counts the refusals. */
export function metricsGuard(
  access: NodeConfig['metricsAccess'],
  tls: PortSecurity,
  metadata: MetadataSource,
): HttpFacade['refuseMetrics'] {
  return (inbound) => {
    if (access === 'open' || (access === 'auto' && tls.generation() === 0)) return undefined;
    // The stage and the users are not known yet.
    if (metadata() === undefined) return 'the node is starting';
    if (access === 'auto' && stageOf(metadata()) !== 'required') return undefined;
    const problem = problemOf(inbound, metadata);
    if (problem !== undefined) tls.refusals.add('http', inbound.host, problem);
    return problem;
  };
}

function problemOf(inbound: Inbound, metadata: MetadataSource): string | undefined {
  const { certificate: subject, certificateError, address } = inbound;
  if (certificateError !== undefined) return certificateError.message;
  if (subject === undefined)
    return "/metrics needs HTTPS and a user's certificate, unless the node runs with --metrics-access open";
  const caller = new Caller({ kind: 'certificate', subject }, address, metadata);
  if (caller.isAccepted() && subject.kind !== 'router') return undefined;
  return 'the certificate is revoked, or is not for an enabled user of this cluster';
}
