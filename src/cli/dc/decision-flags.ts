import { Flags, type Interfaces } from '@oclif/core';
import { LIMITS } from '../../core/limits.js';
import { DC_CHOICES, type DcDecisions } from '../../core/rebalance/topology-views.js';

const helpGroup = 'DATA CENTRE';

/** A flag that takes namespaces. Decisions are not stored, so they cannot be staged. */
export const namespacesFlag = (summary: string, exclusive: string[] = []) =>
  Flags.string({
    helpGroup,
    helpValue: 'NAME',
    summary: `${summary}; repeat for several`,
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ',',
    exclusive,
  });

/** Accepts a plan after which a default level needs replicas in another data centre. */
export const ACCEPT_LINK_FLAG = {
  'accept-link': Flags.boolean({
    helpGroup,
    summary: 'accept that default levels will depend on the link between data centres',
    exclusive: ['stage'],
  }),
};

/** Decides for each namespace whether a plan copies it to a new data centre. */
export const DECISION_FLAGS = {
  keep: namespacesFlag('namespaces that stay where they are', ['stage']),
  copy: namespacesFlag(
    'namespaces to copy; they keep their default level, even if it then needs another data centre',
    ['stage'],
  ),
  'copy-local': namespacesFlag(
    'namespaces to copy; their default level becomes local, and serial ones get a home',
    ['stage'],
  ),
  decide: Flags.option({
    helpGroup,
    summary: 'the decision for all other namespaces that need one',
    options: DC_CHOICES,
    exclusive: ['stage'],
  })(),
  replicas: Flags.integer({
    helpGroup,
    helpValue: 'N',
    summary: 'replicas of each copied namespace in the new data centre [default: as elsewhere]',
    min: 1,
    max: LIMITS.replicationMax,
    exclusive: ['stage'],
  }),
  ...ACCEPT_LINK_FLAG,
};

/** What to suggest when a command with `DECISION_FLAGS` lacks a decision. */
export const DECISION_HINTS = DC_CHOICES.map((choice) => `--decide ${choice}`);

/** Returns the decisions in a command's flags, or undefined if there are none. */
export function decisionsIn(
  flags: Partial<Interfaces.InferredFlags<typeof DECISION_FLAGS>>,
): DcDecisions | undefined {
  const { keep, copy, replicas } = flags;
  const decisions = {
    ...{ keep, copy, copyLocal: flags['copy-local'], others: flags.decide, replicas },
    acceptsLink: flags['accept-link'] === true ? true : undefined,
  };
  return Object.values(decisions).every((one) => one === undefined) ? undefined : decisions;
}
