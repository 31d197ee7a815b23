import { Args, Flags } from '@oclif/core';
import { planFlags } from '../rebalance/topology-flags.js';

/** The argument of every command that changes a data centre. */
export const DC_ARG = {
  dc: Args.string({ description: 'data centre name', ignoreStdin: true, required: true }),
};

/** The flags that retiring and abandoning share. */
export const DC_REMOVAL_FLAGS = {
  to: Flags.string({
    helpGroup: 'DATA CENTRE',
    helpValue: 'DC',
    summary: 'receives the serial homes, and the namespaces that have no replicas elsewhere',
  }),
  ...planFlags(),
  confirm: Flags.string({
    helpGroup: 'SAFETY',
    helpValue: 'NAME',
    summary: 'confirm without a prompt by giving the name of the data centre',
  }),
};
