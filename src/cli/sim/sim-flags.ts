import { readFile } from 'node:fs/promises';
import { Flags } from '@oclif/core';
import { badUsage, KvError } from '../../core/errors.js';
import { machineCores, machineMemoryBytes } from '../../host/machine-limits.js';
import { parsePath } from '../../host/paths.js';
import { endOf, machinesOf } from '../../sim/faults/fault-parts.js';
import { formatFault } from '../../sim/faults/format-scenario.js';
import { isDc } from '../../sim/faults/machine-list.js';
import type { Intensity } from '../../sim/faults/random-schedule.js';
import {
  DC_NODES_MIN,
  durationOf,
  SCENARIO_DEFAULTS,
  SCENARIO_LIMITS,
  type Scenario,
} from '../../sim/faults/scenario.js';
import { parseScenario } from '../../sim/faults/scenario-file.js';
import type { SimOptions } from '../../sim/run/sim-options.js';
import { errorCode } from '../../stdx/as-error.js';
import { decodeText } from '../../stdx/decode-text.js';
import { nearest } from '../../stdx/nearest.js';
import { wholeWithin, within } from './within.js';

/** An inclusive range of seeds. */
export interface SeedRange {
  readonly from: number;
  readonly to: number;
}

const SEED_MAX = 0xffff_ffff;
const INTENSITIES: readonly string[] = [
  'none',
  'light',
  'heavy',
  'aftermath',
] satisfies readonly Intensity[];
/** Three replicas need three nodes. */
const NODES_MIN = 3;

/** Parses `--seed` and `--seeds`. @throws KvError KV_USAGE */
export function seedRange(
  seed: string | undefined,
  seeds: string | undefined,
): SeedRange | undefined {
  if (seed !== undefined) {
    const one = seedOf(seed, '--seed', '42');
    return { from: one, to: one };
  }
  if (seeds === undefined) return undefined;
  const [, first, last] = /^(\d+)\.\.(\d+)$/.exec(seeds) ?? [];
  if (first === undefined || last === undefined)
    throw badUsage(`--seeds takes a range such as 1..100, not ${JSON.stringify(seeds)}`);
  const range = { from: seedOf(first, '--seeds', '1..100'), to: seedOf(last, '--seeds', '1..100') };
  if (range.to < range.from) throw badUsage(`--seeds ends before it starts: ${seeds}`);
  return range;
}

function seedOf(text: string, flag: string, example: string): number {
  const seed = Number(text);
  if (!/^\d+$/.test(text) || seed > SEED_MAX)
    throw badUsage(
      `${flag} takes whole numbers from 0 to ${SEED_MAX}, such as ${example}, not ${JSON.stringify(text)}`,
    );
  return seed;
}

/**
 * Parses `--faults`: a named intensity or a scenario file.
 * @throws KvError KV_USAGE, KV_IO_FAILED
 */
export async function faultsOf(word: string): Promise<Intensity | Scenario> {
  if (INTENSITIES.includes(word)) return word as Intensity;
  const text = await textOf(word);
  if (text.includes('\0')) throw badUsage(`${word} is not a text file: save it as UTF-8`);
  try {
    return parseScenario(text);
  } catch (error) {
    if (error instanceof KvError)
      throw new KvError(error.code, `${word}: ${error.message}`, { cause: error });
    throw error;
  }
}

async function textOf(word: string): Promise<string> {
  const path = parsePath(word);
  if (typeof path !== 'string') throw badUsage(`--faults: ${JSON.stringify(word)}: ${path.wanted}`);
  try {
    return decodeText(await readFile(path)).text;
  } catch (cause) {
    throw badUsage(
      `--faults takes none, light, heavy, aftermath, or a scenario file; ${whyNot(word, cause)}`,
      { cause },
    );
  }
}

function whyNot(word: string, cause: unknown): string {
  const shown = JSON.stringify(word);
  const code = errorCode(cause);
  if (code === 'EISDIR') return `${shown} is a directory`;
  if (code !== 'ENOENT') return `${shown} cannot be read: ${String(cause)}`;
  const suggestion = nearest(word.toLowerCase(), INTENSITIES);
  return suggestion === undefined ? `file ${shown} not found` : `did you mean ${suggestion}?`;
}

export interface SizeFlags {
  readonly nodes: string | undefined;
  readonly dcs: string | undefined;
  readonly clients: string | undefined;
  readonly minutes: string | undefined;
}

/** A scenario and its source file. */
export interface ScenarioFile {
  readonly file: string;
  readonly scenario: Scenario;
}

type Size = Pick<Scenario, 'nodes' | 'dcs' | 'clients' | 'minutes'>;

/** The value of `--dcs` with which each seed chooses its data centres and nodes. */
export const RANDOM_DCS = 'random';
const DC_NODES_DEFAULT = 3;

/** Returns the size of a run. Flags override the scenario. @throws KvError KV_USAGE */
export function sizeOf(flags: SizeFlags, from: ScenarioFile | undefined): Size {
  const dcs = dcsOf(flags, from);
  const nodes = dcs === undefined || dcs === 1 ? SCENARIO_DEFAULTS.nodes : DC_NODES_DEFAULT * dcs;
  const scenario = from?.scenario ?? { ...SCENARIO_DEFAULTS, nodes };
  const value = (
    name: Exclude<keyof Size, 'dcs'>,
    read: typeof within,
    bounds: readonly [number, number],
  ) =>
    flags[name] === undefined && from !== undefined
      ? read(`${from.file}: ${name}`, scenario[name], bounds)
      : read(`--${name}`, flags[name] ?? scenario[name], bounds);
  const size = {
    nodes: value('nodes', wholeWithin, [NODES_MIN, SCENARIO_LIMITS.nodes]),
    clients: value('clients', wholeWithin, [1, SCENARIO_LIMITS.clients]),
    minutes: value('minutes', within, [0.1, SCENARIO_LIMITS.minutes]),
    dcs,
  };
  if (dcs !== undefined && size.nodes < DC_NODES_MIN * dcs)
    throw badUsage(
      `${dcs} data centres need at least ${DC_NODES_MIN * dcs} nodes, not ${size.nodes}; raise --nodes`,
    );
  if (from !== undefined) checkScenarioFits(from, size);
  return size;
}

/** Returns undefined if neither the flag nor the scenario gives a number. */
function dcsOf({ dcs, nodes }: SizeFlags, from: ScenarioFile | undefined): number | undefined {
  if (dcs === undefined) return from?.scenario.dcs;
  if (dcs === RANDOM_DCS) {
    if (nodes === undefined && from === undefined) return undefined;
    const other = nodes === undefined ? 'a scenario file' : '--nodes';
    throw badUsage(
      `--dcs random chooses the nodes too, so it cannot be used with ${other}; give a number, such as --dcs 2`,
    );
  }
  const count = Number(dcs);
  if (!/^\d+$/.test(dcs) || count < 1 || count > SCENARIO_LIMITS.dcs)
    throw badUsage(
      `--dcs takes a whole number from 1 to ${SCENARIO_LIMITS.dcs}, or random, not ${JSON.stringify(dcs)}`,
    );
  // Another number would put the machines that the faults name into other data centres.
  if (from?.scenario.dcs !== undefined && from.scenario.dcs !== count)
    throw badUsage(`${from.file} sets dcs ${from.scenario.dcs}; remove --dcs`);
  return count;
}

/** Rejects a run that is too small or too short for the scenario's faults. */
function checkScenarioFits({ file, scenario }: ScenarioFile, size: Size): void {
  for (const scheduled of scenario.faults) {
    const line = formatFault(scheduled.fault);
    const missing = machinesOf(scheduled.fault).find(
      (name) => !isDc(name) && !machineExists(name, size),
    );
    if (missing !== undefined)
      throw badUsage(
        `${file}: "${line}" needs ${missing}, but the run has ${size.nodes} nodes and ${size.clients} clients`,
      );
    if (endOf(scheduled) > durationOf(size))
      throw badUsage(`${file}: "${line}" ends after the ${size.minutes}-minute run`);
  }
}

function machineExists(name: string, { nodes, clients }: Size): boolean {
  const number = Number(name.slice(1));
  return number <= (name.startsWith('n') ? nodes : clients);
}

const ROUTERS_MAX = 20;

interface TrafficFlags {
  readonly routers: string | undefined;
  readonly 'hot-keys': boolean;
  readonly mode: string;
  readonly dcs: string | undefined;
}

/** Parses `--routers` and `--hot-keys`. @throws KvError KV_USAGE */
export function trafficOf(
  flags: TrafficFlags,
  { dcs = 1 }: Size,
): Pick<SimOptions, 'routers' | 'hotKeys'> {
  const { mode, 'hot-keys': hotKeys } = flags;
  if (hotKeys && mode !== 'lww')
    throw badUsage(`--hot-keys needs the lww workload; remove --mode ${mode}`);
  if (flags.routers === undefined) return { hotKeys };
  if (dcs > 1 || flags.dcs === RANDOM_DCS)
    throw badUsage('--routers needs a run with one data centre');
  return { hotKeys, routers: wholeWithin('--routers', flags.routers, [1, ROUTERS_MAX]) };
}

/** Memory budget for a ten-minute simulation, with headroom. */
const BYTES_PER_JOB = 1024 ** 3;
const JOBS_MAX = 256;

/**
 * Returns the number of concurrent seeds: `--jobs`, or one per CPU as memory allows.
 * @throws KvError KV_USAGE
 */
export function jobsOf(jobs: string | undefined, { from, to }: SeedRange): number {
  const fit = Math.floor(Math.min(process.availableMemory(), machineMemoryBytes()) / BYTES_PER_JOB);
  const wanted =
    jobs === undefined
      ? Math.max(1, Math.min(machineCores(), fit, JOBS_MAX))
      : wholeWithin('--jobs', jobs, [1, JOBS_MAX]);
  return Math.min(wanted, to - from + 1);
}

export const SIM_SIZE_FLAGS = {
  nodes: Flags.string({
    summary: `number of nodes, ${NODES_MIN} to ${SCENARIO_LIMITS.nodes} [default: from the scenario, or 5, or 3 per data centre]`,
  }),
  dcs: Flags.string({
    summary: `number of data centres, 1 to ${SCENARIO_LIMITS.dcs}, 40 ms apart; with random, each seed chooses 2 or 3 and the nodes [default: from the scenario, or 1]`,
    helpValue: 'N|random',
  }),
  clients: Flags.string({
    summary: `number of clients, 1 to ${SCENARIO_LIMITS.clients} [default: from the scenario, or 6]`,
  }),
  minutes: Flags.string({
    summary: `virtual minutes to run, 0.1 to ${SCENARIO_LIMITS.minutes} [default: from the scenario, or 10]`,
  }),
};
