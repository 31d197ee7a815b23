import { majority, voterCountFor } from '../metadata/voters.js';
import type { StatusView } from './status-views.js';

/** Whether every write fails, because the first one needs a vote and the voters have no majority. */
export function lacksFirstVote({ opened, alerts }: Pick<StatusView, 'opened' | 'alerts'>): boolean {
  return !opened && alerts.some(({ code }) => code === 'KV_NO_VOTER_MAJORITY');
}

/** Whether the voters are about to change. Whatever waits for the cluster also waits for that. */
export function isChoosingVoters({ alerts, nodes, voters }: StatusView): boolean {
  if (alerts.some(({ code }) => code === 'KV_VOTERS_CHANGING')) return true;
  // A node's report can call it ready before gossip does, and so before the alert.
  const ready = nodes.filter(({ membership, report }) => membership === 'normal' && report?.ready);
  return voters.alive >= majority(voters.total) && voters.total < voterCountFor(ready.length);
}

export const CHOOSING_VOTERS = 'the cluster is still choosing its voters';
