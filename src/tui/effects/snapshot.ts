import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { hotJson, latencyJson } from '../../host/hot-json.js';
import { formatStamp } from '../text/format.js';
import { shownFacts, type State } from '../state/state.js';
import { shownHot } from '../views/Hot.js';
import { shownLatency } from '../views/Latency.js';

/**
 * Saves the displayed data as JSON and text under a timestamped name, and returns the name. Never
 * overwrites a file.
 */
export async function saveSnapshot(state: State, text: string, folder: string): Promise<string> {
  const { tick, events, jobs } = shownFacts(state);
  // Keys are data, so only the snapshot of a view that shows them has them.
  const hot = state.view === 'hot' ? shownHot(state) : undefined;
  const latency = state.view === 'latency' ? shownLatency(state)?.view : undefined;
  const at = state.frozen?.at ?? state.now;
  const name = `kv-dashboard-${formatStamp(at.wallMs)}`;
  const document = {
    schemaVersion: 1,
    command: 'dashboard',
    viewedFrom: tick?.status.viewedFrom,
    at: new Date(at.wallMs).toISOString(),
    result: {
      view: state.view,
      status: tick?.status,
      ring: tick?.ring,
      gossip: tick?.gossip,
      activity: tick?.activity,
      topology: jobs.topology,
      repairs: [...jobs.byNode.values()].flatMap((one) => one.jobs?.repairs ?? []),
      otherJobs: [...jobs.byNode.values()].flatMap((one) => one.jobs?.others ?? []),
      events,
      latency: typeof latency === 'object' ? latencyJson(latency) : latency,
      hot: hot?.view && { ...hotJson(hot.view, hot.query, 'utf8'), uncounted: hot.view.uncounted },
    },
  };
  const options = { flag: 'wx', mode: 0o600 };
  await writeFile(join(folder, `${name}.json`), `${JSON.stringify(document, null, 2)}\n`, options);
  await writeFile(join(folder, `${name}.txt`), `${stripVTControlCharacters(text)}\n`, options);
  return name;
}
