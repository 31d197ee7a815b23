import { Flags, type Interfaces } from '@oclif/core';
import type { SettingsSchema, SettingSources } from '../server/settings/gather-settings.js';
import { variableOf } from '../server/settings/node-settings.js';
import type { Variables } from '../stdx/variables.js';

/** Builds a flag for each setting. The help shows its environment variable and default. */
export function settingFlags(schema: SettingsSchema, helpGroup: string): Interfaces.FlagInput {
  const flags: Interfaces.FlagInput = {};
  for (const { name, help, fallback, value, helpValue } of schema.settings) {
    const shown = fallback === undefined ? '' : ` [default: ${fallback}]`;
    // `gather` reads the variable, so that precedence is decided in one place.
    const summary = `${help}${shown} [env: ${variableOf(name, schema.prefix)}]`;
    flags[name] =
      value === 'boolean'
        ? Flags.boolean({ summary, helpGroup })
        : Flags.string({
            summary,
            helpGroup,
            ...(helpValue === undefined ? {} : { helpValue }),
          });
  }
  return flags;
}

/** Picks the settings and the `--config` file from a command's parsed flags. */
export function settingSources(
  schema: SettingsSchema,
  flags: Readonly<Record<string, unknown>>,
  env: Variables,
): SettingSources {
  const given = schema.settings.flatMap(({ name }) => {
    const value = flags[name];
    return typeof value === 'string' || value === true ? [[name, String(value)] as const] : [];
  });
  const file = typeof flags['config'] === 'string' ? flags['config'] : undefined;
  return { flags: Object.fromEntries(given), env, file };
}
