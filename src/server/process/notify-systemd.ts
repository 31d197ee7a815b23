import { execFile } from 'node:child_process';
import type { Logger } from '../../env/log.js';

const TIMEOUT_MS = 10_000;

/**
 * Ends the start of a unit with `Type=notify`. Node.js cannot write to a Unix datagram socket, so
 * this runs systemd's own tool, and the unit needs `NotifyAccess=all`.
 */
export function notifySystemd(log: Logger): void {
  if ((process.env['NOTIFY_SOCKET'] ?? '') === '') return;
  execFile('systemd-notify', ['--ready'], { timeout: TIMEOUT_MS }, (error) => {
    if (error !== null) log.warn('systemd-notify could not report readiness', { error });
  });
}
