import { existsSync, mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ROOT } from '../../../test/support/processes/staged-process.js';
import { numberOf, positiveOf } from '../../support/flags.js';
import { EVENTS, type EventKind } from './events.js';

export interface Options {
  readonly calls: number;
  readonly rate: number;
  readonly transferPercent: number;
  readonly events: readonly EventKind[];
  /** The length of the faults in each round. The list repeats. */
  readonly faultMs: readonly number[];
  readonly build: string;
  readonly logs: string | undefined;
  /** Whether consumers follow the change feeds, and check their copies at the end. */
  readonly feed: boolean;
  readonly json: boolean;
}

export const LIBRARY = 'dist/client/package-entry.js';

export function optionsOf(args: string[]): Options {
  const { values } = parseArgs({
    args,
    options: {
      calls: { type: 'string', default: '1000000' },
      rate: { type: 'string', default: '500' },
      transfers: { type: 'string', default: '40' },
      events: { type: 'string' },
      'fault-seconds': { type: 'string', default: '15,1,7,3' },
      build: { type: 'string', default: ROOT },
      logs: { type: 'string' },
      feed: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  });
  const { build, logs, feed, json } = values;
  if (!existsSync(resolve(build, LIBRARY)))
    throw new Error(`--build must be a checkout of kv that has been built, not "${build}"`);
  if (logs !== undefined) mkdirSync(logs, { recursive: true });
  const events = values.events === undefined ? EVENTS : eventsOf(values.events.split(','));
  return {
    calls: positiveOf('--calls', values.calls),
    rate: positiveOf('--rate', values.rate),
    transferPercent: numberOf('--transfers', values.transfers),
    events,
    faultMs: values['fault-seconds']
      .split(',')
      .map((text) => 1_000 * positiveOf('--fault-seconds', text)),
    build: resolve(build),
    logs,
    feed,
    json,
  };
}

function eventsOf(names: readonly string[]): readonly EventKind[] {
  const known = [...EVENTS.map(({ name }) => name), 'none'];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`unknown event "${unknown}"; choose from ${known.join(', ')}`);
  return EVENTS.filter(({ name, needs = name }) => names.includes(name) || names.includes(needs));
}
