import type { MetaReply } from '../../core/messages.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { Transport } from '../../env/transport.js';
import type { NodeRun } from '../node-run.js';
import type { SimProcess } from '../sim-process.js';
import type { Findings } from './findings.js';
import { delegating, withHandler } from './handler-tap.js';

/** An epoch's metadata on the first node that applied it. */
interface Seen {
  readonly metadata: ClusterView['metadata'];
  readonly text: string;
}

/** Checks that each epoch has one value, nodes apply epochs in order and impostors never vote. */
export class MetadataWatch {
  readonly #findings: Findings;
  readonly #isImpostor: (process: SimProcess) => boolean;
  readonly #values = new Map<number, Seen>();
  /** A number for each distinct member record. Most epochs change few of them. */
  readonly #numbers = new Map<string, number>();
  readonly #numberOf = new WeakMap<Member, number>();

  constructor(findings: Findings, isImpostor: (process: SimProcess) => boolean) {
    this.#findings = findings;
    this.#isImpostor = isImpostor;
  }

  /** Number of epochs seen. */
  epochs(): number {
    return this.#values.size;
  }

  /** Starts checking the epochs that a node applies. */
  follow(run: NodeRun): void {
    const { metadata } = run.node;
    let last = 0;
    const see = (view: ClusterView): void => {
      const { epoch } = view.metadata;
      if (epoch <= last) this.#report(run, `applied epoch ${epoch} after epoch ${last}`);
      last = epoch;
      this.#evaluate(run, view);
    };
    metadata.subscribe(see);
    const current = metadata.current();
    if (current !== undefined) see(current);
  }

  /** Wraps a node's transport to observe its votes. */
  watchVotes(run: NodeRun, transport: Transport): Transport {
    return withHandler(transport, (handler) => ({
      ...delegating(handler),
      meta: async (from, request, remainingMs) => {
        const reply = await handler.meta(from, request, remainingMs);
        this.#observeVote(run, reply);
        return reply;
      },
    }));
  }

  #observeVote(run: NodeRun, reply: MetaReply): void {
    if (reply.kind !== 'promised' && reply.kind !== 'accepted') return;
    if (!this.#isImpostor(run.process)) return;
    const { name } = run.machine;
    this.#findings.add(
      'impostor-voted',
      `${name} ${reply.kind} while running from a stale or cloned disk`,
    );
  }

  #evaluate(run: NodeRun, { metadata }: ClusterView): void {
    const { epoch } = metadata;
    const known = this.#values.get(epoch);
    if (known === undefined) {
      this.#values.set(epoch, { metadata, text: this.#textOf(metadata) });
      return;
    }
    // Fast path: all nodes apply the same entries the same way, so field order rarely differs.
    if (known.text === this.#textOf(metadata)) return;
    const one = canonicalJson(known.metadata);
    const other = canonicalJson(metadata);
    if (one !== other)
      this.#report(run, `disagrees with another node on epoch ${epoch}: ${differing(one, other)}`);
  }

  /** Equal texts mean equal metadata. */
  #textOf(metadata: ClusterView['metadata']): string {
    const members = metadata.members.map((member) => {
      let number = this.#numberOf.get(member);
      if (number !== undefined) return number;
      const text = JSON.stringify(member);
      number = this.#numbers.get(text) ?? this.#numbers.size;
      this.#numbers.set(text, number);
      this.#numberOf.set(member, number);
      return number;
    });
    return JSON.stringify({ ...metadata, members });
  }

  #report(run: NodeRun, what: string): void {
    this.#findings.add('metadata-diverged', `${run.machine.name} ${what}`);
  }
}

/** Shows both texts around their first difference. */
function differing(one: string, other: string): string {
  let at = 0;
  while (at < one.length && one[at] === other[at]) at += 1;
  const from = Math.max(0, at - BEFORE);
  const [before, now] = [one, other].map((text) => text.slice(from, at + AFTER));
  return `... ${before ?? ''} ... and ... ${now ?? ''} ...`;
}

const BEFORE = 30;
const AFTER = 50;
