import { Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { clusterClock } from '../cli/data/cluster-clock.js';
import { chooseEndpoints } from '../cli/endpoints.js';
import { CursorFile } from '../cli/feed/cursor-file.js';
import { FEED_FLAGS, feedOptions, retryWarning } from '../cli/feed/feed-flags.js';
import { mirror } from '../cli/feed/mirror.js';
import { LEVEL_FLAGS, pathFlag } from '../cli/flags.js';
import { cleanText } from '../cli/output/show-key.js';
import { chooseDestination } from '../cli/security/destination.js';
import type { KvClient } from '../client/client.js';
import type { ChangesPage } from '../client/feed.js';
import type { ScanOptions } from '../client/scan.js';
import { badUsage } from '../core/errors.js';
import { namespaceNamed } from '../core/metadata/namespaces.js';
import { formatDuration } from '../stdx/duration.js';
import { countOf } from '../stdx/wording.js';

type MirrorFlags = Interfaces.InferredFlags<typeof Mirror.flags & typeof Mirror.baseFlags>;

/** Keeps a copy of a namespace up to date. */
export default class Mirror extends ClientCommand {
  static override readonly summary = 'keep a copy of a namespace in another cluster';
  static override readonly description = `Copies every key, and then applies the change feed, with deletions and expiries. The source needs its feed on, and the target namespace must exist. It should be empty, and have no other writers and no default TTL.

The cursor file is saved only after the target has stored the changes before it. After a crash, run the same command to resume. Without --follow, the command ends once it has copied every write that was acknowledged before it began.

--consistency is the level of the writes. The login flags apply to the source. For a target with TLS, save its login with \`kv context add\`, and use --to-context.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> -n shop --to 10.0.1.1:7400 --cursor-file mirror.cursor --follow',
    '<%= config.bin %> <%= command.id %> -n shop --to-context staging --to-namespace shop-copy --cursor-file mirror.cursor',
  ];

  static override readonly flags = {
    ...FEED_FLAGS,
    to: Flags.string({ helpValue: 'HOST:PORT,..', summary: 'nodes of the target cluster' }),
    'to-context': Flags.string({
      helpValue: 'NAME',
      summary: 'saved endpoints and login of the target cluster',
    }),
    'to-namespace': Flags.string({
      helpValue: 'NAME',
      summary: "the target namespace [default: the source's name]",
    }),
    consistency: LEVEL_FLAGS.consistency,
    'cursor-file': pathFlag({
      summary: 'continue from this file if it exists, and keep it up to date',
      required: true,
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Mirror);
    if ((flags.to ?? flags['to-context']) === undefined)
      throw badUsage('name the target cluster with --to or --to-context');
    const target = await this.#connectTarget(flags);
    try {
      await this.#copy(flags, target);
    } finally {
      target.close();
    }
  }

  async #copy(flags: MirrorFlags, client: KvClient): Promise<void> {
    const beganMs = performance.now();
    const source = flags.namespace ?? 'default';
    const namespace = flags['to-namespace'] ?? source;
    const [described, { namespaces }] = await Promise.all([client.describe(), client.namespaces()]);
    const { id, mode, defaultTtlMs } = namespaceNamed(namespaces, namespace);
    const where = cleanText(`namespace ${namespace} of cluster ${described.cluster}`);
    if (defaultTtlMs !== undefined)
      this.warnOnce({
        code: 'KV_INPUT_AMBIGUOUS',
        message: `values without an expiry get the default TTL of ${where}`,
      });
    const cursorFile = new CursorFile(flags['cursor-file'], `${described.clusterId} ${id}`);
    const options = {
      cursor: await cursorFile.load(),
      snapshot: true,
      ...feedOptions(flags, this),
    };
    const target = {
      client,
      namespace,
      hasSiblings: mode === 'siblings',
      level: flags.consistency,
    };
    if (options.cursor === undefined && flags.worker === undefined)
      await this.#warnOfKeys(client, { namespace, prefix: options.prefix });
    const nowMs = clusterClock(described, Date.now);
    let [changes, hasCaughtUp] = [0, false];
    const onStored = async (page: ChangesPage): Promise<void> => {
      changes += page.changes.length;
      if (page.isCaughtUp && !hasCaughtUp && flags.follow)
        await this.note(`${where} has caught up after ${countOf(changes, 'change')}; following`);
      hasCaughtUp = page.isCaughtUp;
    };
    try {
      await this.withClient(flags, async (own, signal) => {
        await checkPair(own, source, { clusterId: described.clusterId, ...target });
        await mirror(own.changes({ signal, ...options }).pages(), {
          target: { nowMs, signal, halted: signal, ...target },
          cursorFile,
          onRetry: flags.follow ? retryWarning(this) : undefined,
          onStored,
        });
      });
    } catch (error) {
      throw cursorFile.explain(error);
    } finally {
      await cursorFile.save();
    }
    const tookMs = Math.round(performance.now() - beganMs);
    await this.print({
      result: {
        namespace: source,
        target: { cluster: described.cluster, namespace },
        changes,
        tookMs,
      },
      text: () =>
        flags.quiet
          ? ''
          : `copied ${countOf(changes, 'change')} to ${where} in ${formatDuration(tookMs)}\n`,
    });
  }

  /** A snapshot has no deletions, so it leaves such keys as they are. */
  async #warnOfKeys(client: KvClient, scope: ScanOptions): Promise<void> {
    const page = await client
      .scan({ keysOnly: true, limit: 1, ...scope })
      .pages()
      .next();
    if (page.done !== true && page.value.entries.length > 0)
      this.warnOnce({
        code: 'KV_INPUT_AMBIGUOUS',
        message: 'the target already has keys, and keeps those that the source lacks',
      });
  }

  /** The variables name the source's endpoints and login, so the target ignores them. */
  async #connectTarget(flags: MirrorFlags): Promise<KvClient> {
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !SOURCE_VARIABLES.test(name)),
    );
    const { endpoint, login } = await chooseDestination(
      { endpoint: flags.to, context: flags['to-context'] },
      env,
    );
    const [{ connect }, { loadLogin }] = await Promise.all([
      import('../cli/connect.js'),
      import('../cli/security/load-login.js'),
    ]);
    const hasLogin = Object.values(login).some((value) => value !== undefined);
    return connect({
      endpoints: chooseEndpoints(endpoint, env).endpoints,
      dialTimeoutMs: flags['dial-timeout'],
      timeoutMs: flags.timeout,
      security: hasLogin ? await loadLogin(login, env) : {},
      ...this.clusterOptions(),
      clusterChoice: 'majority',
    });
  }
}

const SOURCE_VARIABLES = /^KV_(?:ENDPOINTS|CONTEXT|CA|CERT|CERT_KEY|USER|PASSWORD|PASSWORD_FILE)$/;

/** @throws KvError KV_USAGE if the target cannot hold a copy of the source */
async function checkPair(
  client: KvClient,
  source: string,
  target: { readonly clusterId: string; readonly namespace: string; readonly hasSiblings: boolean },
): Promise<void> {
  const [{ clusterId }, { namespaces }] = await Promise.all([
    client.describe(),
    client.namespaces(),
  ]);
  if (target.namespace === source && target.clusterId === clusterId)
    throw badUsage('the target is the source itself: name another cluster, or add --to-namespace');
  if (namespaceNamed(namespaces, source).mode === 'siblings' && !target.hasSiblings)
    throw badUsage(`namespace ${source} is in siblings mode, so the target must be too`);
}
