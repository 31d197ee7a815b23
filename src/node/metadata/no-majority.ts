import { KvError } from '../../core/errors.js';
import { majority } from '../../core/metadata/voters.js';
import { isRefusal, linkFailureOf } from '../../core/views/link-failures.js';
import type { PeerDirectory } from '../services.js';
import type { RoundEnd } from './ballot-round.js';
import { explainVoters } from './proposer.js';

/**
 * Builds the error for a change that did not reach a majority, listing each voter's state. The
 * outcome is unknown if accepts were sent, because a later proposer may commit the entry.
 */
export function noMajority({ proposal, sentAccepts }: RoundEnd, peers: PeerDirectory): KvError {
  const voters = explainVoters(proposal)
    .map((voter) => ({ ...voter, name: peers.nameOf(voter.nodeId) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const responding = voters.filter((voter) => voter.responds).length;
  const list = voters
    .map(({ name, responds, state }) => `${name} ${responds ? 'ok' : state}`)
    .join(', ');
  // A voter that refuses the link is running, so replacing it would fork the metadata.
  const isRefused = voters.some(({ nodeId }) => {
    const failure = peers.linkTo(nodeId)?.failure();
    return isRefusal(failure && linkFailureOf(failure.error));
  });
  return new KvError(
    'KV_NO_VOTER_MAJORITY',
    `changing cluster metadata needs ${majority(voters.length)} of ${voters.length} voters, ` +
      `${responding} responded (${list})`,
    {
      outcome: sentAccepts ? 'unknown' : 'not_applied',
      replicas: voters.map(({ name, state }) => ({ node: name, state })),
      hints: ['kv status', ...(isRefused ? [] : ['kv cluster recover --dry-run'])],
    },
  );
}

/** Builds the error for a change that had a voter majority but kept losing to other proposals. */
export function contentionTimeout(sentAccepts: boolean): KvError {
  return new KvError('KV_EPOCH_CHANGED', 'timed out behind other cluster metadata changes', {
    outcome: sentAccepts ? 'unknown' : 'not_applied',
  });
}
