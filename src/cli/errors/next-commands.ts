import type { AlertCode } from '../../core/alert-codes.js';
import { ERRORS, type ErrorCode } from '../../core/errors.js';

const COMMANDS: Partial<Record<ErrorCode | AlertCode, readonly string[]>> = {
  KV_USAGE: ['kv help'],
  KV_NAMESPACE_UNKNOWN: ['kv namespace list', 'kv help namespace create'],
  KV_NAMESPACE_EXISTS: ['kv namespace list'],
  KV_WRONG_MODE: ['kv namespace list'],
  KV_NO_TERMINAL: ['kv status -w'],
  KV_PLAN_REFUSED: ['kv cluster plan', 'kv job list'],
  KV_RESTART_STOPPED: ['kv status'],
  KV_UNAVAILABLE: ['kv status'],
  KV_READ_TIMEOUT: ['kv status'],
  KV_NO_VOTER_MAJORITY: ['kv status', 'kv cluster recover --dry-run'],
  KV_NODE_SUSPECT: ['kv gossip'],
  KV_LINK_BROKEN: ['kv gossip matrix'],
  KV_LINK_REFUSED: ['kv gossip matrix', 'kv security status'],
  KV_NODE_DRAINED: ['kv node list', 'kv help node resume'],
  KV_NODE_MAINTENANCE: ['kv node list', 'kv help node maintenance'],
  KV_PLAN_PAUSED: ['kv job list', 'kv help job'],
  KV_PLAN_STALLED: ['kv job list', 'kv help job'],
  KV_HEAL_BLOCKED: ['kv cluster heal', 'kv help cluster heal'],
  KV_RING_DISAGREES: ['kv ring show'],
  KV_MIXED_RELEASES: ['kv cluster upgrade'],
  KV_COPY_PARTIAL: ['kv help namespace accept-copy'],
  KV_NO_SNAPSHOT: ['kv cluster upgrade'],
  KV_UPGRADE_UNFINISHED: ['kv cluster upgrade', 'kv cluster upgrade --finish'],
  KV_RACK_DIFFERS: ['kv help node set-rack'],
  KV_REPLICAS_CROWDED: ['kv node list', 'kv help node set-rack'],
  KV_NO_WAY_BACK: ['kv cluster upgrade'],
  KV_ONE_DATA_CENTRE: ['kv help dc add'],
  KV_AWAITING_NODES: ['kv status --until healthy', 'kv help node start'],
  KV_VOTERS_CHANGING: ['kv status --until healthy'],
  KV_FEWER_COPIES: ['kv help node start'],
  KV_RECOVERING: ['kv status --until healthy'],
  KV_HOT_KEY: ['kv hot'],
  KV_NODE_SLOW: ['kv latency'],
  KV_LATENCY_HIGH: ['kv latency', 'kv cluster settings'],
  KV_REPAIR_LATE: ['kv job list', 'kv repair'],
  KV_REPAIR_MARKED: ['kv repair'],
  KV_REPAIR_FAILED: ['kv status', 'kv repair'],
  KV_REPAIR_INTERRUPTED: ['kv repair'],
  KV_REPAIR_ENDED: ['kv job list'],
  KV_BACKUP_FAILED: ['kv backup status'],
  KV_BACKUP_OVERDUE: ['kv backup status'],
  KV_BACKUP_HISTORY_GAP: ['kv backup status', 'kv storage show'],
  KV_HINTS_PAUSED: ['kv hints list', 'kv help hints resume'],
  KV_HINTS_HELD: ['kv hints list', 'kv help hints resume'],
};

/** Advice that only the user of a command can follow. It replaces that of the code's row. */
const STEPS: Partial<Record<ErrorCode, string>> = {
  KV_USAGE: "See the command's help; nothing was done.",
  KV_UNREACHABLE: 'Check the -e addresses and that the nodes are running.',
  KV_INTERNAL: 'Run again with KV_DEBUG=1 and report the output.',
};

/** Returns what the user of a command should do after an error. */
export function nextStep({
  code,
  unsafeRetry,
}: {
  readonly code: ErrorCode;
  readonly unsafeRetry?: string | undefined;
}): string {
  return unsafeRetry ?? STEPS[code] ?? ERRORS[code].next;
}

/** Returns the suggested commands for a code, ready to paste. */
export function nextCommands(code: ErrorCode | AlertCode): readonly string[] {
  return COMMANDS[code] ?? [];
}
