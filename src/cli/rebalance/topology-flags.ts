import { Flags } from '@oclif/core';
import type { PlanChecks } from '../../core/rebalance/topology-views.js';
import { ACCEPT_LINK_FLAG } from '../dc/decision-flags.js';

const STRICTNESS = ['strict', 'enabled', 'skip'] as const satisfies readonly PlanChecks[];

const CHECKS_SUMMARY =
  'safety checks to enforce; strict: all; enabled: those that protect data (quorums, disk space, decisions on data centres); skip: only that no other plan is in the way and that dead nodes are down';

/** Strictness of the safety checks before a plan starts. */
export const CHECKS_FLAG = {
  checks: Flags.option({
    helpGroup: 'SAFETY',
    summary: CHECKS_SUMMARY,
    default: 'strict',
    options: STRICTNESS,
  })(),
};

/** Disables prompts. */
export const NO_INPUT_FLAG = {
  'no-input': Flags.boolean({ helpGroup: 'SAFETY', summary: 'never prompt' }),
};

/** Flags that control how a plan runs. */
export const planFlags = () => ({
  ...CHECKS_FLAG,
  ...NO_INPUT_FLAG,
  'dry-run': Flags.boolean({
    helpGroup: 'SAFETY',
    summary: 'show what would move without changing anything; exit 6 if a check fails',
  }),
  detach: Flags.boolean({ summary: 'start the plan without waiting for it to finish' }),
});

/** Confirms in advance. */
export const YES_FLAG = {
  yes: Flags.boolean({ char: 'y', helpGroup: 'SAFETY', summary: 'skip the confirmation prompt' }),
};

/** Allows several changes to be combined into one plan. */
export const stageFlag = () => ({
  stage: Flags.boolean({
    summary: 'stage the change without starting it; `kv cluster commit` starts all staged changes',
    exclusive: ['detach'],
  }),
});

/** Plan flags for commands that require confirmation by name. */
export const NODE_CHANGE_FLAGS = {
  ...planFlags(),
  ...stageFlag(),
  ...ACCEPT_LINK_FLAG,
  confirm: Flags.string({
    helpGroup: 'SAFETY',
    helpValue: 'NAME',
    summary: 'confirm without a prompt by giving the node, host or cluster name it asks for',
  }),
};

/** Lets the removal or replacement of a dead node do without a quorum. */
export const FORGET_FLAG = {
  forget: Flags.boolean({
    helpGroup: 'SAFETY',
    summary: 'proceed even if too few owners remain; loses data stored only on dead nodes',
  }),
};

/** Ends the sentence that says which data `--forget` gives up. */
export const FORGET_TEXT =
  ' or on other dead nodes will be permanently lost. Once data moves, the plan cannot be cancelled.';
