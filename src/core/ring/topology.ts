/** A node's location. */
export interface Place {
  readonly host: string;
  readonly rack: string;
  readonly dc: string;
}

/**
 * A data centre with its nodes, racks and hosts numbered. The same host name in two racks counts as
 * two hosts. Nodes therefore nest in hosts and hosts in racks, which makes placement monotone (see
 * `placement.ts`).
 */
export interface DataCentre {
  readonly name: string;
  /** Each node's index in the list of places. */
  readonly members: readonly number[];
  readonly rackOf: Uint16Array;
  readonly hostOf: Uint16Array;
  readonly rackCount: number;
  readonly hostCount: number;
}

/** Groups places into data centres, sorted by name. `members` keeps the order of the places. */
export function dataCentresOf(places: readonly Place[]): readonly DataCentre[] {
  const names = [...new Set(places.map((place) => place.dc))].sort();
  return names.map((name) => dataCentreOf(name, places));
}

/** Builds the named data centre from its nodes in `places`. */
export function dataCentreOf(name: string, places: readonly Place[]): DataCentre {
  const members = [...places.keys()].filter((i) => places[i]!.dc === name);
  const racks = numbered(members.map((i) => places[i]!.rack));
  const hosts = numbered(members.map((i) => JSON.stringify([places[i]!.rack, places[i]!.host])));
  return {
    name,
    members,
    rackOf: racks.numbers,
    hostOf: hosts.numbers,
    rackCount: racks.count,
    hostCount: hosts.count,
  };
}

/** Numbers distinct strings from 0. */
function numbered(texts: readonly string[]): {
  readonly numbers: Uint16Array;
  readonly count: number;
} {
  const byText = new Map<string, number>();
  for (const text of texts) byText.getOrInsert(text, byText.size);
  return { numbers: Uint16Array.from(texts, (text) => byText.get(text) ?? 0), count: byText.size };
}
