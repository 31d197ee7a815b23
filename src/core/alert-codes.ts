/** What the manual and `kv explain` say about an alert or a warning. */
export interface AlertText {
  /** The meaning of the code, in one sentence. */
  readonly means: string;
  /** What the reader should do next, one sentence. */
  readonly next: string;
}

/** One row of the table of alerts and warnings. */
export interface AlertRow extends AlertText {
  /**
   * Whether it makes the cluster DEGRADED: always, only at severity `bad`, or never. `never` suits a
   * state that an operator requested or that is normal in a new cluster, and a command's warning.
   * Unavailable replicas degrade the health whatever the alerts say.
   */
  readonly degrades: 'always' | 'if-bad' | 'never';
}

/**
 * The alert and warning codes that are not also error codes. None of them means that a request
 * failed. `docs/reference/errors.md` is tested against this table.
 */
export const ALERTS = {
  KV_NODE_DOWN: {
    means:
      'A node, or every node of a machine, rack or data centre, has been silent for so long that it counts as down.',
    next: 'Check the nodes and the network to them, and restart what has stopped; they catch up automatically.',
    degrades: 'always',
  },
  KV_NODE_SUSPECT: {
    means: 'A node has been silent for longer than usual, or a peer still counts it as down.',
    next: 'Wait a moment; if the alert persists, check the node and its network.',
    degrades: 'always',
  },
  KV_LINK_BROKEN: {
    means: 'Some nodes cannot dial others that are up, as behind a one-way firewall.',
    next: 'Open the peer port in both directions; operations through those nodes lack replicas until then.',
    degrades: 'always',
  },
  KV_LINK_REFUSED: {
    means:
      'Nodes respond, but refuse each other because of a certificate, TLS, their versions or their histories.',
    next: 'Fix the cause that the alert names; the nodes reconnect by themselves.',
    degrades: 'always',
  },
  KV_NODE_DRAINED: {
    means: 'An operator drained a node: it takes no clients but still serves as a replica.',
    next: 'Stop the node now without affecting clients, or resume it.',
    degrades: 'never',
  },
  KV_NODE_MAINTENANCE: {
    means:
      'A node is in maintenance mode: it takes no clients and raises no alarm if it goes down.',
    next: 'Turn maintenance mode off once the node is up and healthy.',
    degrades: 'never',
  },
  KV_PLAN_PAUSED: {
    means: 'The topology plan is paused, either by an operator or because a joining node is down.',
    next: 'Resume the plan, restart the node, or cancel the plan.',
    degrades: 'never',
  },
  KV_PLAN_STALLED: {
    means: 'The topology plan has made no progress for five minutes.',
    next: 'Find and fix what blocks the plan, or cancel it.',
    degrades: 'always',
  },
  KV_HEAL_BLOCKED: {
    means: 'A node has been down for longer than healing waits, but healing may not remove it.',
    next: 'Clear the obstacle that the alert names, or restart, remove or replace the node yourself.',
    degrades: 'always',
  },
  KV_RING_DISAGREES: {
    means: 'The nodes are at different epochs of the cluster metadata.',
    next: 'Wait a few seconds; if the alert persists, check which nodes are behind.',
    degrades: 'always',
  },
  KV_MIXED_RELEASES: {
    means: 'The nodes run different versions of kv.',
    next: 'Upgrade the remaining nodes, one at a time.',
    degrades: 'never',
  },
  KV_UPGRADE_UNFINISHED: {
    means: 'The nodes are upgraded, but the new features wait, so that you can still go back.',
    next: 'Finish the upgrade once you have decided to stay.',
    degrades: 'never',
  },
  KV_RACK_DIFFERS: {
    means: "A node's --rack is not its rack in the cluster, and has no effect.",
    next: 'Correct the setting, or change the rack with a plan.',
    degrades: 'never',
  },
  KV_REPLICAS_CROWDED: {
    means: 'Several replicas of a key share a rack or a host, now or after a plan.',
    next: 'Correct the racks, or add racks or hosts until each replica has its own.',
    degrades: 'never',
  },
  KV_AWAITING_NODES: {
    means: 'A new cluster refuses writes until the number of nodes in --initial-nodes has joined.',
    next: 'Start the other nodes, or restart any node with the right --initial-nodes.',
    degrades: 'always',
  },
  KV_VOTERS_CHANGING: {
    means:
      'The members have changed and the voters have not followed yet, so one failure could cost their majority.',
    next: 'Wait a few seconds before you stop a node; if the alert persists, check the logs of the voters.',
    degrades: 'always',
  },
  KV_FEWER_COPIES: {
    means: 'A data centre has fewer nodes than its replication factor.',
    next: 'Start more nodes with --join, and they are admitted by themselves; if they keep waiting, see what blocks their plan.',
    degrades: 'if-bad',
  },
  KV_RECOVERING: {
    means:
      'A node accepted data loss, dropped a bad last frame of its log or started from a copy, and is still recovering the data from other replicas.',
    next: 'Until the cluster is healthy, keep all nodes up and do not accept data loss on another node.',
    degrades: 'always',
  },
  KV_ROTTEN_COPIES: {
    means: 'A node found records on its disk that fail their checksum.',
    next: 'Check the disk (`smartctl`) and plan to replace it; reads and repair heal the remaining corrupt records.',
    // At severity `warn`, the damage has left all data readable.
    degrades: 'if-bad',
  },
  KV_STORE_UNREADABLE: {
    means:
      "Part of a node's store is unreadable. A node with a damaged index stops serving; the other replicas take over.",
    next: 'Check the disk, then restart or replace the node as the alert advises.',
    degrades: 'always',
  },
  KV_DISK_STALLED: {
    means:
      "A node's disk hangs or fails, or its store waits for file descriptors or inodes, so the node is not ready.",
    next: 'Fix the cause that the alert names; the node serves again by itself.',
    degrades: 'always',
  },
  KV_DISK_LOW: {
    means:
      'Live data takes three quarters of the space that a node can use, or little space is left.',
    next: 'Add nodes, enlarge the disk or delete data; writes slow down as it fills, and may fail above 85 %.',
    // Writes still work, and the disk may stay this way for good.
    degrades: 'never',
  },
  KV_DISK_PINNED: {
    means: "Backups, hints or audit files take more of a node's data disk than is left for writes.",
    next: 'Delete or move the files that the alert names, or enlarge the disk.',
    // Writes still work, and the disk may stay this way for good.
    degrades: 'never',
  },
  KV_MIGRATION_BLOCKED: {
    means:
      'A node cannot finish moving its format 1 data into the record log, so backups leave it out.',
    next: 'Provide what the alert says it is waiting for; the migration then continues by itself.',
    degrades: 'always',
  },
  KV_SEGMENTS_STUCK: {
    means:
      'A node cannot reclaim a damaged segment of its record log; it keeps serving, but the space stays in use.',
    next: 'Check the disk (`smartctl`) and plan to replace it; the space is freed once the damaged records are healed or overwritten.',
    // At severity `warn`, the damage has left all data readable.
    degrades: 'if-bad',
  },
  KV_BACKLOG_GROWING: {
    means:
      "A node's expiry, purge, hints, cleanup or garbage collection falls behind, or slows the writers to keep up.",
    next: 'Write less, or add CPU or nodes; for hints, check why their targets miss writes.',
    // Every replica is available, and the backlog may last as long as the load.
    degrades: 'never',
  },
  KV_TOMBSTONES_PILE_UP: {
    means: "A node's tombstones take more space than its live data, and over a tenth of its disk.",
    next: 'Remove the obstacle that the alert names; start with the commands that it suggests.',
    // Every replica is available, and a disk that fills has its own alerts.
    degrades: 'never',
  },
  KV_SCRUB_LATE: {
    means:
      "A node's check of all records for corruption has overrun its --scrub-interval by a quarter.",
    next: 'Keep the node running; if it does not catch up, check its disk and load, or raise --scrub-interval.',
    degrades: 'never',
  },
  KV_CLIENT_LIMIT: {
    means: 'A node has 90 % of the clients that --max-clients allows, or refuses new ones.',
    next: 'Raise --max-clients, with memory and open files to match, or put routers before the nodes.',
    degrades: 'if-bad',
  },
  KV_KEYS_LOCKED: {
    means:
      'A range lost its quorum while it decided transactions, so their other keys stay locked.',
    next: 'Bring back the nodes that are down; the keys are then freed automatically.',
    degrades: 'always',
  },
  KV_HOT_KEY: {
    means: 'One key or hash tag has had 2,000 operations a second for 10 seconds.',
    next: "Find the key and watch its replicas' latency; cache its reads, or spread or limit its writes.",
    // The traffic is the application's choice, and every replica is available.
    degrades: 'never',
  },
  KV_NODE_SLOW: {
    means:
      'A node has been much slower than its peers for 20 seconds, even if other replicas hide that from clients.',
    next: 'Find the cause, and fix it before a second replica becomes slow.',
    // Scripts wait for HEALTHY, and a slow replica is still available.
    degrades: 'never',
  },
  KV_LATENCY_HIGH: {
    means:
      "The p99 of a node's reads or writes has been above the latency target for a minute, or far above it for 20 seconds.",
    next: 'Find the cause, or raise the latency target in the cluster settings.',
    // Scripts wait for HEALTHY, and a slow replica is still available.
    degrades: 'never',
  },
  KV_REPAIR_LATE: {
    means:
      'A range is overdue for a repair across all its owners: by default, after a day and a half.',
    next: 'Bring back any owners that are down and check what blocks repair, or run a repair now.',
    degrades: 'always',
  },
  KV_REPAIR_MARKED: {
    means: 'Hints were dropped before delivery, so part of the ring needs a repair.',
    next: 'Bring all owners back, then wait for the automatic repair or run one now.',
    degrades: 'always',
  },
  KV_REPAIR_PARTIAL: {
    means: 'A repair skipped some owners because they were unavailable.',
    next: 'Repair again when they are back, or wait for the automatic repair.',
    degrades: 'never',
  },
  KV_REPAIR_FAILED: {
    means: 'A repair failed for some ranges.',
    next: 'Read the cause in the message, check the cluster, and repair again.',
    degrades: 'never',
  },
  KV_REPAIR_INTERRUPTED: {
    means: 'A repair could not resume after the node driving it restarted.',
    next: 'Start the repair again.',
    degrades: 'never',
  },
  KV_REPAIR_ENDED: {
    means: 'The repair ended before it could be cancelled.',
    next: 'No action is needed; the job list shows the result.',
    degrades: 'never',
  },
  KV_BACKUP_FAILED: {
    means: 'The latest scheduled backup failed; older backups are kept.',
    next: 'Fix the cause in the message; the backup is retried automatically.',
    // A failed backup is retried, and degrades health only once it is overdue.
    degrades: 'never',
  },
  KV_BACKUP_OVERDUE: {
    means: 'A scheduled backup is still missing half an interval after it was due.',
    next: 'Check why it fails or is slow; a scheduled backup also needs a majority of the voters.',
    degrades: 'always',
  },
  KV_BACKUP_HISTORY_GAP: {
    means:
      "A node has no room for the schedule's history, or found damage in it, so some moments may not be restorable.",
    next: 'Back up more often, or enlarge the disk. The list of backups shows what can be restored.',
    // Nothing can close a gap, and it stays until it has left the window.
    degrades: 'never',
  },
  KV_BACKUP_NODES_ABSENT: {
    means:
      'A backup leaves out some nodes: it has all quorum writes, but may lack writes at lower levels.',
    next: 'If you write at lower levels, back up again when all nodes are up.',
    degrades: 'never',
  },
  KV_BACKUP_NOT_HELD: {
    means: 'A restore could not write or remove the file that keeps retention from its backup.',
    next: 'Let the command write to the backup directory, or raise --keep until the restore ends.',
    degrades: 'never',
  },
  KV_BACKUP_VERSIONED: {
    means: 'The bucket has versioning, so deleted backups still use space.',
    next: 'Add a lifecycle rule that expires noncurrent versions.',
    degrades: 'never',
  },
  KV_RESTORE_PARTIAL: {
    means: 'A restore lacks the data of some nodes or namespaces, or uses an older backup.',
    next: 'If that is not what you want, choose another backup with --backup.',
    degrades: 'never',
  },
  KV_RESTORE_UNFINISHED: {
    means:
      'A restore is running or has stopped, so its namespaces lack keys and purge no tombstones.',
    next: 'Keep applications away; run each missing worker again if it has stopped, or abandon the restore.',
    degrades: 'never',
  },
  KV_RESTORE_SETTINGS: {
    means: 'A restored namespace has other settings than it had in the backup.',
    next: 'Alter the namespace if the difference matters.',
    degrades: 'never',
  },
  KV_HINTS_PAUSED: {
    means: 'Hint delivery to a node is paused; the hints are dropped when they expire.',
    next: 'Resume delivery when the node can handle the load.',
    degrades: 'always',
  },
  KV_HINTS_HELD: {
    means: 'Some hints were not replayed: delivery is paused, or the target node is not up.',
    next: 'Bring the node back, or resume hint delivery.',
    degrades: 'never',
  },
  KV_HINTED_ONLY: {
    means: 'A write at level any is stored as a hint, and no replica has it yet.',
    next: 'No action is needed; the write is unreadable until a replica is back, and is lost if the node storing the hint is lost.',
    degrades: 'never',
  },
  KV_INPUT_AMBIGUOUS: {
    means:
      'The input or the target may not be what was meant, as with a key that looks like hex, or an export that was cut short.',
    next: 'Check the result, and pass the flag that the message names.',
    degrades: 'never',
  },
  KV_EXPORT_SHRANK: {
    means: 'An export replaced a much larger file, which stays as FILE.replaced.',
    next: 'Check the namespace and the prefix, and delete the old file if they are right.',
    degrades: 'never',
  },
  KV_COPY_DIFFERS: {
    means: 'A mirror has applied all changes, but its target differs from its source.',
    next: 'Look at the keys with --verify. If the source is right, and the target should hold no other keys, repeat the command with --mend.',
    degrades: 'never',
  },
  KV_COPY_PARTIAL: {
    means:
      "A mirror's copy is between two moments of its serial source, so it may hold part of a transaction.",
    next: 'Let the mirror catch up. If its source is lost, restore a backup, or correct the copy and accept it.',
    degrades: 'never',
  },
  KV_NO_SNAPSHOT: {
    means:
      "A command read a serial namespace key by key, because of a flag or because the cluster's upgrade is not finished.",
    next: 'Leave out the flag that the warning names, or finish the upgrade. Otherwise, stop the writers while you read.',
    degrades: 'never',
  },
  KV_TTL_IGNORED: {
    means: "A mirror keeps keys without an expiry for ever, despite its target's default TTL.",
    next: 'Add --apply-default-ttl to let them expire, or --no-default-ttl to keep them without this warning.',
    degrades: 'never',
  },
  KV_MIRROR_LOOP: {
    means: 'Another mirror has copied the target of this one into its source.',
    next: 'If that mirror still runs, stop one of the two.',
    degrades: 'never',
  },
  KV_AUDIT_INCOMPLETE: {
    means: 'Audit records are delayed or missing; the node keeps serving.',
    next: 'Free space in its data directory, or audit fewer data operations.',
    degrades: 'always',
  },
  KV_USER_RECOVERED: {
    means: 'A password was reset through the data directory of a node within the last day.',
    next: 'If nobody on your team did it, change the password and secure that machine.',
    degrades: 'if-bad',
  },
  KV_ROUTER_NOT_RUNNING: {
    means: 'No running router has the name whose certificates were revoked.',
    next: 'Check the name: a router with another name keeps serving.',
    degrades: 'never',
  },
  KV_BENCH_LIMITED: {
    means:
      'The load generator was too busy or too late, so the cluster may be faster than reported.',
    next: 'Raise --jobs, or use a machine with idle cores.',
    degrades: 'never',
  },
  KV_PROFILE_STALL: {
    means: 'A node stands still while a CPU profile starts, however short the profile is.',
    next: 'Profile one node at a time, so that the other replicas keep serving.',
    degrades: 'never',
  },
  KV_BENCH_NAMESPACE: {
    means: 'Another benchmark is running, or was killed and left its namespace.',
    next: 'Drop that namespace once its benchmark has ended.',
    degrades: 'never',
  },
  KV_NODES_BEHIND: {
    means: 'Some nodes have not confirmed a metadata change yet.',
    next: 'Bring back any nodes that are down; they catch up automatically.',
    degrades: 'never',
  },
  KV_NOT_SAFE_TO_STOP: {
    means: 'A node was drained or put in maintenance, but stopping it now could cost a quorum.',
    next: 'Before you stop it, wait until kv node safe-to-stop succeeds.',
    degrades: 'never',
  },
  KV_IRREVERSIBLE: {
    means: 'A plan gives up the data of dead nodes, and cannot be undone.',
    next: 'Start it only if those nodes and their disks are lost for good.',
    degrades: 'never',
  },
  KV_UNDECIDED: {
    means:
      'A plan needs a decision, because it adds a data centre or makes a namespace need the link.',
    next: 'To choose, add --decide, --keep or --accept-link to the command.',
    degrades: 'never',
  },
  KV_ONE_DATA_CENTRE: {
    means: 'After a plan, a namespace has replicas in only one of several data centres.',
    next: 'To copy it, name it with --copy or --copy-local when you add the data centre.',
    degrades: 'never',
  },
  KV_NEEDS_LINK: {
    means: "A namespace's default level counts replicas in several data centres.",
    next: 'To keep working in a partition, use local-quorum, or give a serial namespace a home.',
    degrades: 'never',
  },
  KV_CHANGES_SIZE: {
    means:
      "A change feed's size is more than a node's free space allows, so it may lose changes early.",
    next: 'Lower --changes-size, or add disk space.',
    degrades: 'never',
  },
  KV_GRACE_OVERRULED: {
    means:
      "A namespace's grace is shorter than the cluster's, which applies while early-purge is off.",
    next: "Turn early-purge on, or shorten the cluster's tombstone-grace.",
    degrades: 'never',
  },
  KV_SETTING_DELETES: {
    means: 'The new value of a setting makes the cluster delete data, or delete it sooner.',
    next: 'If that was a mistake, set the former value again at once.',
    degrades: 'never',
  },
  KV_OPEN_ACCESS: {
    means: 'A node runs with --insecure beyond loopback, and the cluster requires no login.',
    next: 'Install certificates and change the security stage to required, or keep the nodes behind a firewall.',
    degrades: 'if-bad',
  },
  KV_CERT_EXPIRING: {
    means:
      'The certificate of a node, router or authority has expired, or is near the end of its lifetime.',
    next: 'Issue and install a new one; nodes load it without a restart.',
    degrades: 'if-bad',
  },
  KV_CERT_INVALID: {
    means: "A node's certificate is revoked, or is not valid yet.",
    next: 'Issue and install a new one, or set the clock, as the message says.',
    degrades: 'if-bad',
  },
  KV_CERT_NOT_LOADED: {
    means:
      'The files in the TLS directory of a node are unusable, so it keeps those that it has loaded.',
    next: 'Correct the file named in the message; the node would not start with it.',
    degrades: 'if-bad',
  },
  KV_CERT_UNTRUSTED: {
    means: 'A node has a certificate from an authority that other nodes do not trust.',
    next: 'Add the authority to `ca.crt` on every node.',
    degrades: 'if-bad',
  },
} as const satisfies Readonly<Record<string, AlertRow>>;

export type AlertCode = keyof typeof ALERTS;

/** Whether the text is a code in `ALERTS`. */
export function isAlertCode(text: string): text is AlertCode {
  return Object.hasOwn(ALERTS, text);
}
