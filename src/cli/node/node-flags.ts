import type { Interfaces } from '@oclif/core';
import {
  gatherSettings,
  NODE_SCHEMA,
  type RawSettings,
} from '../../server/settings/gather-settings.js';
import {
  NODE_SETTINGS,
  variableOf,
  type NodeSettingName,
} from '../../server/settings/node-settings.js';
import { pathFlag } from '../flags.js';
import { settingFlags, settingSources } from '../setting-flags.js';

/** The configuration file. */
export const CONFIG_FLAG = {
  config: pathFlag({
    helpGroup: 'NODE',
    summary: 'read settings from this TOML file',
    env: variableOf('config'),
  }),
};

/** Builds a flag for each node setting, or for the named ones. */
export function nodeFlags(only?: readonly NodeSettingName[]): Interfaces.FlagInput {
  const settings = NODE_SETTINGS.filter(({ name }) => only?.includes(name) !== false);
  return settingFlags({ ...NODE_SCHEMA, settings }, 'NODE');
}

/**
 * Merges node settings from flags, the environment and the file.
 * @throws KvError KV_CONFIG_INVALID
 */
export function settingsOf(
  flags: Readonly<Record<string, unknown>>,
  env: Readonly<Record<string, string | undefined>>,
): RawSettings {
  return gatherSettings(settingSources(NODE_SCHEMA, flags, env));
}
