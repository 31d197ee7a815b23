/** The sessions of a node, or of a router's worker, that is near its limit. */
export interface ClientLimitReport {
  readonly sessions: number;
  readonly limit: number;
  /** It has refused a client in the last 30 seconds. */
  readonly isRefusing: boolean;
}

const ADVICE = {
  node: 'raise --max-clients or use routers',
  router: 'raise --workers or add routers',
};

/** Describes a client limit that is near or reached. The alert, the log and the error share it. */
export function clientLimitText(report: ClientLimitReport, of: keyof typeof ADVICE): string {
  const effect = report.isRefusing ? 'and refuses new ones' : 'at which it closes idle ones';
  return `has ${report.sessions} client sessions with a limit of ${report.limit}, ${effect}: ${ADVICE[of]}`;
}
