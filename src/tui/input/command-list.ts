/** A command for the `:` prompt. */
export interface CommandEntry {
  readonly name: string;
  readonly usage: string;
  readonly text: string;
  /** The source of completions for the argument. */
  readonly argument?: 'node' | 'sort' | 'namespace' | undefined;
}

const entry = (usage: string, text: string, argument?: CommandEntry['argument']): CommandEntry => ({
  name: usage.split(' ', 1)[0]!,
  usage,
  text,
  argument,
});

export const COMMANDS: readonly CommandEntry[] = [
  entry('overview', 'nodes, alerts, events'),
  entry('ring', 'key ownership'),
  entry('gossip', 'gossip state of each node'),
  entry('matrix', 'peer liveness'),
  entry('node NAME', 'node details', 'node'),
  entry('hints', 'hints for nodes that missed writes'),
  entry('jobs', 'topology changes and repairs'),
  entry('events', 'event log'),
  entry('hot', 'the busiest keys'),
  entry('routers', 'routers and their traffic'),
  entry('latency', 'why requests are slow'),
  entry('help', 'keys and commands'),
  entry('view NAME', 'view the cluster from a node', 'node'),
  entry('key KEY', "find a key's owners"),
  entry('keys', 'browse keys'),
  entry('namespace NAME', 'browse the keys of a namespace', 'namespace'),
  entry('filter TEXT', 'show matching rows; !TEXT inverts the match'),
  entry('sort COLUMN', 'sort the rows', 'sort'),
  entry('interval 2s', 'refresh interval'),
  entry('pause', 'pause or resume'),
  entry('save', 'save a JSON and text snapshot'),
  entry('quit', 'exit'),
];
