import type { ScenarioLine } from './scenario-line.js';

/** The number of nodes (n1, n2, ...) and clients (c1, c2, ...) in a scenario. */
export interface MachineCounts {
  readonly nodes: number;
  readonly clients: number;
  readonly hosts?: number | undefined;
  readonly racks?: number | undefined;
  readonly dcs?: number | undefined;
}

/** The machines that a fault can target. A side of a partition can also name data centres. */
export type MachineSort = 'node' | 'machine' | 'side';

const NAME = /^([nc])([1-9]\d{0,5})$/;
const HOST = /^h([1-9]\d{0,5})$/;
const RACK = /^r([1-9]\d{0,5})$/;
const DC = /^dc([1-9]\d{0,5})$/;

/** The number of a node's rack, from 1. A clone is in the rack of its original. */
export function rackOf(node: string, racks = 1): number {
  return ((Number(/\d+/.exec(node)?.[0] ?? 1) - 1) % racks) + 1;
}

/** A node's host. Nodes go to the hosts in turn; by default each has its own. */
export function hostOf(node: string, hosts: number | undefined): string {
  return hosts === undefined ? node : `h${rackOf(node, hosts)}`;
}

/** A machine's data centre. Nodes go to them in turn, and so do clients. */
export function dcOf(machine: string, dcs = 1): string {
  return `dc${rackOf(machine, dcs)}`;
}

/** Whether a side of a partition names a data centre here, rather than a machine. */
export function isDc(name: string): boolean {
  return DC.test(name);
}

/** The names of all nodes (n1, ...), clients (c1, ...), routers (r1, ...) or data centres (dc1, ...). */
export function namesOf(letter: 'n' | 'c' | 'r' | 'dc', count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${letter}${i + 1}`);
}

/** Parses a list such as `n1,n2`, `h1`, `r1`, `nodes` or `c1`. Rejects unknown and repeated machines. */
export function readMachines(
  line: ScenarioLine,
  counts: MachineCounts,
  sort: MachineSort,
): readonly string[] {
  const expected = sort === 'node' ? 'nodes such as n1 or n1,n2' : 'machines such as n1 or n1,c2';
  const names: string[] = [];
  for (const word of line.take(expected).split(',')) {
    if (isDc(word) && !namesOf('dc', counts.dcs ?? 1).includes(word))
      throw line.wrong(word, `a data centre up to dc${counts.dcs ?? 1}`);
    const expanded = isDc(word) && sort === 'side' ? [word] : expand(word, counts);
    if (RACK.test(word) && expanded.length === 0)
      throw line.wrong(word, `a rack up to r${Math.min(counts.racks ?? 1, counts.nodes)}`);
    if (HOST.test(word) && expanded.length === 0)
      throw line.wrong(word, 'a host with nodes: set their number with a line such as "hosts 3"');
    for (const name of expanded) {
      const refusal =
        refuse(name, counts, sort) ?? (names.includes(name) ? 'each machine once' : '');
      if (refusal !== '') throw line.wrong(word, refusal === 'name' ? expected : refusal);
      names.push(name);
    }
  }
  return names;
}

/** Parses a list of directed links such as `n1->n2,n2->c1`. */
export function readLinks(
  line: ScenarioLine,
  counts: MachineCounts,
  sort: MachineSort,
): readonly (readonly [from: string, to: string])[] {
  const expected = 'links such as n1->n2 or n1->n2,n2->n1';
  const links: (readonly [string, string])[] = [];
  for (const word of line.take(expected).split(',')) {
    const [from = '', to = '', ...more] = word.split('->');
    if (more.length > 0 || from === to) throw line.wrong(word, expected);
    for (const name of [from, to]) {
      const refusal = refuse(name, counts, sort);
      if (refusal !== undefined) throw line.wrong(word, refusal === 'name' ? expected : refusal);
    }
    links.push([from, to]);
  }
  return links;
}

function expand(word: string, counts: MachineCounts): readonly string[] {
  const { nodes, clients, hosts, racks, dcs } = counts;
  if (HOST.test(word)) return namesOf('n', nodes).filter((name) => hostOf(name, hosts) === word);
  if (isDc(word)) return namesOf('n', nodes).filter((name) => dcOf(name, dcs) === word);
  if (RACK.test(word))
    return namesOf('n', nodes).filter((name) => `r${rackOf(name, racks)}` === word);
  if (word === 'nodes') return namesOf('n', nodes);
  if (word === 'clients') return namesOf('c', clients);
  return [word];
}

/**
 * Validates a machine name. Returns `name` if it is malformed, the expected input if it is not
 * allowed, or undefined.
 */
function refuse(
  name: string,
  { nodes, clients }: MachineCounts,
  sort: MachineSort,
): string | undefined {
  if (sort === 'side' && isDc(name)) return undefined;
  const [, letter, index = ''] = NAME.exec(name) ?? [];
  if (letter === undefined) return 'name';
  if (letter === 'c' && sort === 'node') return 'a node, not a client';
  const count = letter === 'n' ? nodes : clients;
  if (Number(index) <= count) return undefined;
  return count === 0 ? 'a node: there are no clients' : `one of ${letter}1 to ${letter}${count}`;
}
