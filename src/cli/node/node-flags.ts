import { Flags, type Interfaces } from '@oclif/core';
import { gatherSettings, type RawSettings } from '../../node/io/config/gather-settings.js';
import {
  NODE_SETTINGS,
  variableOf,
  type NodeSettingName,
} from '../../node/io/config/node-settings.js';
import { pathFlag } from '../flags.js';

/** The configuration file. */
export const CONFIG_FLAG = {
  config: pathFlag({
    helpGroup: 'NODE',
    summary: 'read settings from this TOML file',
    env: variableOf('config'),
  }),
};

/**
 * Builds a flag for each node setting, or for the named ones. The help shows its environment
 * variable and default.
 */
export function nodeFlags(only?: readonly NodeSettingName[]): Interfaces.FlagInput {
  const flags: Interfaces.FlagInput = {};
  for (const setting of NODE_SETTINGS) {
    if (only?.includes(setting.name) === false) continue;
    const fallback = 'fallback' in setting ? ` [default: ${setting.fallback}]` : '';
    // `gatherSettings` reads the variable, so that precedence is decided in one place.
    const summary = `${setting.help}${fallback} [env: ${variableOf(setting.name)}]`;
    flags[setting.name] =
      setting.value === 'boolean'
        ? Flags.boolean({ summary, helpGroup: 'NODE' })
        : Flags.string({ summary, helpGroup: 'NODE', helpValue: setting.helpValue });
  }
  return flags;
}

/**
 * Merges node settings from flags, the environment and the file.
 * @throws KvError KV_CONFIG_INVALID
 */
export function settingsOf(
  flags: Readonly<Record<string, unknown>>,
  env: Readonly<Record<string, string | undefined>>,
): RawSettings {
  const given = NODE_SETTINGS.flatMap(({ name }) => {
    const value = flags[name];
    return typeof value === 'string' || value === true ? [[name, String(value)] as const] : [];
  });
  const file = typeof flags['config'] === 'string' ? flags['config'] : undefined;
  return gatherSettings({ flags: Object.fromEntries(given), env, file });
}
