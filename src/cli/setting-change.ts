import { Flags } from '@oclif/core';
import type { Printer } from './base-command.js';
import { cleanText } from './output/show-key.js';
import { NO_INPUT_FLAG } from './rebalance/topology-flags.js';

/** Settings by the names of their flags, with values that an operator could type again. */
export type SettingTexts = Readonly<Record<string, string>>;

/** The flags of a command that calls `warnOfLosses`. Scripts pass both, though it never prompts. */
export const LOSS_FLAGS = {
  yes: Flags.boolean({
    char: 'y',
    helpGroup: 'SAFETY',
    summary: 'with -q: also hide the warning that the change deletes data',
  }),
  ...NO_INPUT_FLAG,
};

/** What the nodes do under a shorter grace period, of the cluster or of a namespace. */
export const SHORTER_GRACE = 'purges older tombstones, and with them the versions of their deletes';

/** Words each setting that differs, and each of the `named` ones that does not. */
export function changeLines(
  before: SettingTexts,
  after: SettingTexts,
  {
    named = [],
    verb = 'changed',
  }: { readonly named?: readonly string[]; readonly verb?: string } = {},
): readonly string[] {
  return Object.entries(after).flatMap(([name, value]) => {
    if (before[name] !== value)
      return cleanText(`${name} ${verb} from ${before[name] ?? 'none'} to ${value}`);
    return named.includes(name) ? cleanText(`${name} is already ${value}`) : [];
  });
}

/** Warns that a change makes the cluster delete data, even with -q, unless --yes is also given. */
export async function warnOfLosses(
  printer: Printer,
  losses: readonly string[],
  flags: { readonly yes: boolean },
): Promise<void> {
  if (losses.length === 0) return;
  const message = cleanText(losses.join('; '));
  printer.warnOnce({ code: 'KV_SETTING_DELETES', message });
  if (printer.quiet && !flags.yes) await printer.output.note(`warning: ${message}\n`);
}
