import { LIMITS } from '../../core/limits.js';
import { DEFAULT_SETTINGS } from '../../core/settings.js';
import { formatDuration } from '../../stdx/duration.js';
import { endOf } from './fault-parts.js';
import type { Fault, ScheduledFault } from './fault.js';
import { formatFault } from './format-scenario.js';
import { readFault } from './read-fault.js';
import { ScenarioLine } from './scenario-line.js';
import { durationOf, type Scenario, SCENARIO_DEFAULTS, SCENARIO_LIMITS } from './scenario.js';

type ScenarioDraft = { -readonly [Key in keyof Scenario]: Scenario[Key] } & {
  faults: ScheduledFault[];
};

/**
 * The longest write plus the maximum clock skew, plus a second. Younger tombstones must not be
 * purged.
 */
const MIN_GRACE_MS = LIMITS.clientTotalMs + DEFAULT_SETTINGS.clockSkewMaxMs + 1_000;
const NAME = /^[a-z0-9][a-z0-9-]{0,63}$/;
const ABOUT = /^\s*about(?:\s|$)/;
const COUNT = /^\d{1,6}$/;
const MINUTES = /^\d{1,4}(?:\.\d{1,2})?$/;
const LINE_START =
  'a setting (name, about, nodes, hosts, racks, dcs, minutes, clients, grace), or at, or every';

/**
 * Parses a scenario file: settings, then one fault per line. See `docs/internals/scenarios.md` for the
 * format.
 * @throws KvError KV_USAGE with the line number, the invalid word and the expected input
 */
export function parseScenario(text: string): Scenario {
  const draft: ScenarioDraft = { ...SCENARIO_DEFAULTS, faults: [] };
  const given = new Set<string>();
  for (const [i, written] of text.split(/\r\n|\r|\n/).entries()) {
    if (ABOUT.test(written)) {
      draft.description = `${draft.description} ${written.replace(ABOUT, '')}`;
      continue;
    }
    const line = new ScenarioLine(i + 1, written);
    const first = line.peek();
    if (first === undefined) continue;
    if (first === 'at' || first === 'every') readFaults(line, draft);
    else readSetting(line, draft, given);
  }
  draft.description = draft.description.replaceAll(/\s+/g, ' ').trim();
  // The sort is stable, so simultaneous faults stay in line order.
  draft.faults.sort((a, b) => a.atMs - b.atMs);
  return draft;
}

function readSetting(line: ScenarioLine, draft: ScenarioDraft, given: Set<string>): void {
  const setting = line.take(LINE_START);
  if (given.has(setting)) throw line.refusal(`${setting} is already set: remove one of the lines`);
  if (setting === 'name') draft.name = readName(line);
  else if (setting === 'nodes')
    draft.nodes = readCount(line, { min: 1, max: SCENARIO_LIMITS.nodes });
  else if (setting === 'hosts')
    draft.hosts = readCount(line, { min: 1, max: SCENARIO_LIMITS.nodes });
  else if (setting === 'racks')
    draft.racks = readCount(line, { min: 1, max: SCENARIO_LIMITS.racks });
  else if (setting === 'dcs') draft.dcs = readCount(line, { min: 1, max: SCENARIO_LIMITS.dcs });
  else if (setting === 'clients')
    draft.clients = readCount(line, { min: 0, max: SCENARIO_LIMITS.clients });
  else if (setting === 'minutes') draft.minutes = readMinutes(line);
  else if (setting === 'grace') draft.graceMs = readGrace(line);
  else throw line.wrong(setting, LINE_START);
  // Earlier faults were parsed against the previous settings, such as the number of machines.
  if (draft.faults.length > 0) throw line.refusal(`${setting} follows a fault: put settings first`);
  given.add(setting);
  line.end();
}

function readName(line: ScenarioLine): string {
  const expected = 'a name of a-z, 0-9 and -';
  const name = line.take(expected);
  if (!NAME.test(name)) throw line.wrong(name, expected);
  return name;
}

function readCount(
  line: ScenarioLine,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const expected = `a number from ${min} to ${max}`;
  const word = line.take(expected);
  const count = Number(word);
  if (!COUNT.test(word) || count < min || count > max) throw line.wrong(word, expected);
  return count;
}

function readMinutes(line: ScenarioLine): number {
  const expected = `minutes, more than 0 and at most ${SCENARIO_LIMITS.minutes}, such as 10 or 2.5`;
  const word = line.take(expected);
  const minutes = Number(word);
  if (!MINUTES.test(word) || minutes === 0 || minutes > SCENARIO_LIMITS.minutes)
    throw line.wrong(word, expected);
  return minutes;
}

function readGrace(line: ScenarioLine): number {
  const word = line.peek() ?? '';
  const graceMs = line.duration();
  if (graceMs < MIN_GRACE_MS)
    throw line.wrong(
      word,
      `at least ${formatDuration(MIN_GRACE_MS)}: younger tombstones are still needed`,
    );
  return graceMs;
}

/** Reads `at TIME FAULT` or `every TIME from TIME to TIME FAULT`. */
function readFaults(line: ScenarioLine, draft: ScenarioDraft): void {
  if (line.accept('at')) {
    const atMs = line.duration();
    for (const fault of readFault(line, draft)) add(line, draft, { atMs, fault });
    return;
  }
  line.expect('every');
  const every = line.peek() ?? '';
  const everyMs = line.duration();
  if (everyMs === 0) throw line.wrong(every, 'an interval greater than zero');
  line.expect('from');
  const fromMs = line.duration();
  line.expect('to');
  const to = line.peek() ?? '';
  const toMs = line.duration();
  if (toMs < fromMs) throw line.wrong(to, 'an end at or after the start');
  const inTurn = line.cut(['in', 'turn']);
  const faults = readFault(line, draft);
  for (let round = 0, atMs = fromMs; atMs <= toMs; round++, atMs += everyMs) {
    for (const fault of inTurn ? turnOf(faults, round) : faults) add(line, draft, { atMs, fault });
  }
}

/** Picks one fault per round, in rotation. */
function turnOf(faults: readonly Fault[], round: number): readonly Fault[] {
  const at = round % faults.length;
  return faults.slice(at, at + 1);
}

function add(line: ScenarioLine, draft: ScenarioDraft, scheduled: ScheduledFault): void {
  const endMs = durationOf(draft);
  if (scheduled.atMs >= endMs || endOf(scheduled) > endMs) {
    const what = `at ${formatDuration(scheduled.atMs)} ${formatFault(scheduled.fault)}`;
    throw line.refusal(`"${what}" does not end within the scenario's ${draft.minutes} minutes`);
  }
  if (draft.faults.length >= SCENARIO_LIMITS.faults)
    throw line.refusal(`there are more than ${SCENARIO_LIMITS.faults} faults`);
  draft.faults.push(scheduled);
}
