import { Args, Flags } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import { namesText } from '../../stdx/wording.js';
import { cleanText } from '../output/show-key.js';

/** One node, or all nodes of a machine. */
export type NodeTarget = { readonly node: string } | { readonly host: string };

/** The argument that `--host` replaces. */
export const nodeArg = (description: string) => ({
  node: Args.string({ description: `${description}; omit it with --host`, ignoreStdin: true }),
});

/** Selects all nodes of a machine. */
export const HOST_FLAG = {
  host: Flags.string({
    helpValue: 'NAME',
    summary: 'act on all nodes of this machine; use DC/NAME if data centres share the name',
  }),
};

/** @throws KvError KV_USAGE unless exactly one of the two is given */
export function targetOf(node: string | undefined, host: string | undefined): NodeTarget {
  if (node !== undefined && host !== undefined)
    throw badUsage('give either a node name or --host, not both', {
      hints: ['kv node list'],
    });
  if (node !== undefined) return { node };
  if (host !== undefined) return { host };
  throw badUsage('missing NODE: give a node name, or --host NAME', {
    hints: ['kv node list'],
  });
}

/** Returns the names of a machine's nodes. @throws KvError KV_USAGE for an unknown host */
export function namesOnHost(
  { nodes }: Pick<DescribeView, 'nodes'>,
  host: string,
): readonly string[] {
  const present = nodes.filter(({ membership }) => membership !== 'removed');
  return membersOfHost(present, host).map(({ name }) => name);
}

/** Names a machine and its nodes for display: `host m1 (n1 n2)`. */
export function hostText(host: string, names: readonly string[]): string {
  return cleanText(`host ${host} (${namesText(names.toSorted(compareNames))})`);
}
