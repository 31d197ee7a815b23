import type { DescribedNode, DescribeView } from '../core/views/describe-views.js';
import { livenessAt, packLiveness } from '../core/views/packed-liveness.js';
import type { DescribeRequest, DescribeResponse } from '../generated/kv/v1/admin.js';
import { equalBytes, utf8Encode } from '../stdx/bytes.js';
import { hash64 } from '../stdx/hash64.js';
import { memoize } from '../stdx/memoize.js';
import { eachIndex, Lazy, type Steps } from '../stdx/steps.js';

// Every client polls the description, which has 850 KB at 1,200 members. So it is cut into parts: the
// namespaces, and then pages of members. A node leaves out the parts whose digests the caller sends.
// Liveness is not in the digests, so they are the same on all nodes.

const PAGE_MEMBERS = 64;
const DIGEST_BYTES = 8;
const NONE = new Uint8Array(0);

/** Remembers the latest description, so that a node need only send what has changed. */
export class KnownDescription {
  #latest: DescribeResponse | undefined;
  #digests: Uint8Array = NONE;

  /** Requests a description, and restores what the node left out. */
  async describe(
    fetch: (request: DescribeRequest) => Promise<DescribeResponse>,
  ): Promise<DescribeResponse> {
    const known = this.#latest;
    const knownDigests = this.#digests;
    const { parts, ...message } = await fetch({ knownDigests });
    // A copy, because a view would keep the whole response alive.
    const digests = Uint8Array.from(parts === undefined ? NONE : (parts.digests ?? knownDigests));
    if (parts !== undefined && known !== undefined) {
      const isKnown = knownIn(digests, knownDigests);
      const nodes: DescribeResponse['nodes'][number][] = [];
      for (let page = 0, sent = 0; page < digests.length / DIGEST_BYTES - 1; page++)
        for (const node of isKnown(1 + page)
          ? pageOf(known.nodes, page)
          : pageOf(message.nodes, sent++)) {
          const liveness = livenessAt(parts.liveness, nodes.length);
          nodes.push(liveness === node.liveness ? node : { ...node, liveness });
        }
      message.nodes = nodes;
      if (isKnown(0)) message.namespaces = known.namespaces;
    }
    this.#digests = digests;
    return (this.#latest = message);
  }
}

/** Leaves out what the caller already has. */
export function* withoutKnownParts(
  view: DescribeView,
  { knownClusterId, knownEpoch, knownDigests }: DescribeRequest,
): Steps<DescribeResponse> {
  if (knownDigests === undefined)
    return knownClusterId === view.clusterId && knownEpoch === view.epoch
      ? { ...view, nodes: withoutTokens(view.nodes), tokensOmitted: true }
      : view;
  const { pages, pageDigests, liveness } = yield* pagesOf(view.nodes).steps();
  const digests = Buffer.concat([digestOf(view.namespaces), pageDigests]);
  const isKnown = knownIn(digests, knownDigests);
  const changed = pages.filter((_, page) => !isKnown(1 + page));
  return {
    ...view,
    // The encoding of the whole list is cached by its identity.
    nodes: changed.length === pages.length ? view.nodes : changed.flat(),
    namespaces: isKnown(0) ? [] : view.namespaces,
    parts: { liveness, digests: equalBytes(digests, knownDigests) ? undefined : digests },
  };
}

const pagesOf = memoize((nodes: readonly DescribedNode[]) => new Lazy(hashPages(nodes)));

function* hashPages(nodes: readonly DescribedNode[]) {
  const length = Math.ceil(nodes.length / PAGE_MEMBERS);
  const pages = Array.from({ length }, (_, page) => pageOf(nodes, page));
  const contents: unknown[] = [];
  const digests: Buffer[] = [];
  yield* eachIndex(nodes.length, (at) => contents.push(contentOf(nodes[at]!)), 16);
  yield* eachIndex(length, (page) => digests.push(digestOf(pageOf(contents, page))), 1);
  const pageDigests = Buffer.concat(digests);
  return { pages, pageDigests, liveness: packLiveness(nodes.map((node) => node.liveness)) };
}

/** Epochs share unchanged lists of tokens, so each is hashed only once. */
function contentOf(node: DescribedNode): unknown[] {
  const tokens = digestOf(node.tokens).toString('hex');
  const plannedTokens = digestOf(node.plannedTokens).toString('hex');
  return Object.values({ ...node, liveness: '', tokens, plannedTokens });
}

const digestOf = memoize((list: readonly unknown[]) => {
  const { hi, lo } = hash64(utf8Encode(JSON.stringify(list)), { hi: 0, lo: 0 });
  const digest = Buffer.alloc(DIGEST_BYTES);
  digest.writeUInt32BE(lo, digest.writeUInt32BE(hi));
  return digest;
});

function knownIn(digests: Uint8Array, known: Uint8Array): (part: number) => boolean {
  return (part) => {
    const from = part * DIGEST_BYTES;
    const to = (part + 1) * DIGEST_BYTES;
    return equalBytes(digests.subarray(from, to), known.subarray(from, to));
  };
}

function pageOf<T>(nodes: readonly T[], page: number): readonly T[] {
  return nodes.slice(page * PAGE_MEMBERS, (page + 1) * PAGE_MEMBERS);
}

const withoutTokens = memoize((nodes: readonly DescribedNode[]) =>
  nodes.map((node) => ({ ...node, tokens: [], plannedTokens: [] })),
);
