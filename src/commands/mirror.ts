import { Flags, type Interfaces } from '@oclif/core';
import { ClientCommand } from '../cli/client-command.js';
import { confirmByName } from '../cli/confirm.js';
import type { ClusterOptions } from '../cli/connect.js';
import { ProgressLine } from '../cli/data/progress-line.js';
import { chooseEndpoints, respondingAddress } from '../cli/endpoints.js';
import { flagWords } from '../cli/errors/advice.js';
import { EXIT } from '../cli/errors/exit-codes.js';
import { copyIds } from '../cli/feed/copy-ids.js';
import { CursorFile, type Advice } from '../cli/feed/cursor-file.js';
import { FEED_FLAGS, feedOptions } from '../cli/feed/feed-flags.js';
import type { MirrorPair } from '../cli/feed/loop-guard.js';
import { loadCursor } from '../cli/feed/mirror-cursor.js';
import { MirrorSide, NO_STAMP } from '../cli/feed/mirror-side.js';
import { mirror } from '../cli/feed/mirror.js';
import { claimTarget, type CursorState } from '../cli/feed/ownership.js';
import { partialMarks } from '../cli/feed/partial-mark.js';
import { renderVerify, titleOf, verifyItem } from '../cli/feed/render-verify.js';
import { UndoFile } from '../cli/feed/undo-file.js';
import { clearMarkIfWhole, verify, wrongKeys, type VerifyReport } from '../cli/feed/verify.js';
import { LEVEL_FLAGS, pathFlag } from '../cli/flags.js';
import { LiveText } from '../cli/output/live-text.js';
import { cleanText } from '../cli/output/show-key.js';
import { chooseDestination } from '../cli/security/destination.js';
import type { KvClient } from '../client/client.js';
import { systemEnv } from '../client/grpc/system-env.js';
import { badUsage } from '../core/errors.js';
import { PARTIAL_MARK_STALE_MS } from '../core/feed/mirror-marks.js';
import { SystemClock } from '../host/system-clock.js';
import { formatDuration } from '../stdx/duration.js';
import { shellQuote } from '../stdx/shell-words.js';
import { readVariable } from '../stdx/variables.js';
import { countOf } from '../stdx/wording.js';

type MirrorFlags = Interfaces.InferredFlags<typeof Mirror.flags & typeof Mirror.baseFlags>;

/** Keeps a copy of a namespace up to date. */
export default class Mirror extends ClientCommand {
  static override readonly summary = 'keep a copy of a namespace in another cluster';
  static override readonly description = `Copies every key, and then applies the change feed, with deletions and expiries. The source needs its feed on, and the target namespace must exist. It should be empty, and have no other writers.

The cursor file is saved only after the target has stored the changes before it. After a crash, run the same command to resume. Without --follow, the command ends once it has copied every write that was acknowledged before it began. Between serial namespaces, it then copies the ids of the writes, so that a retry does not apply again in the target. So does a mend. Storing ids needs the admin role.

The copy of a serial namespace goes from one moment of its source to the next, so it holds whole transactions. During the first copy or a large backlog, and with --worker, the target is marked as a partial copy, which \`kv namespace show\` reports.

--verify compares the keys, values and expiries of both sides, changes nothing, and exits with 5 if they differ. --mend also corrects the target, and deletes its keys that the source lacks. With --cursor-file, it then mirrors from a new cursor: use that after a gap, or to change the number of workers. If the source did not make the copy, or was restored since, the target may hold the only copy of some keys: the command then asks before it deletes or overwrites them.

Before --mend, or the first copy, overwrites or deletes a value, it saves it in an undo file. The last line of output has the \`kv import\` command that puts those values back.

--consistency is the level of the writes. The login flags apply to the source. For a target with TLS, save its login with \`kv context add\`, and use --to-context.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> -n shop --to 10.0.1.1:7400 --cursor-file mirror.cursor --follow',
    '<%= config.bin %> <%= command.id %> -n shop --to-context staging --to-namespace shop-copy --cursor-file mirror.cursor',
    '<%= config.bin %> <%= command.id %> -n shop --to 10.0.1.1:7400 --verify',
    '<%= config.bin %> <%= command.id %> -n shop --to 10.0.1.1:7400 --cursor-file mirror.cursor --follow --mend',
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
    }),
    verify: Flags.boolean({ default: false, summary: 'only compare the target with the source' }),
    mend: Flags.boolean({
      default: false,
      summary: 'compare, correct the target, and delete its keys that the source lacks',
    }),
    'undo-file': pathFlag({
      summary:
        'where to save overwritten and deleted values; FILE.2 if it exists [default: kv-undo-NAMESPACE-TIME.jsonl]',
      exclusive: ['no-undo-file'],
    }),
    'no-undo-file': Flags.boolean({ summary: 'do not save those values' }),
    confirm: Flags.string({
      helpValue: 'NAME',
      summary: "confirm a loss without a prompt by giving the target namespace's name",
    }),
    'no-ids': Flags.boolean({ summary: 'do not copy the ids of serial writes' }),
    'no-input': Flags.boolean({ summary: 'never prompt' }),
    'apply-default-ttl': Flags.boolean({
      summary: "give keys without an expiry the target's default TTL",
      exclusive: ['no-default-ttl'],
    }),
    'no-default-ttl': Flags.boolean({
      summary: 'keep such keys for ever, as by default, but without a warning',
    }),
  };

  #sourceAddress = '';
  #cursorFile = new CursorFile(undefined);
  #isFollowing = false;
  #undoFile: UndoFile | undefined;
  #importCommand = (files: readonly string[]): string => files.join(' ');
  #progress: ProgressLine | undefined;
  /** The time of the source that the copy shows, or null while it is between two. */
  #moment: string | null | undefined;

  /** A mirror that follows may outlive the endpoints of both sides, so it uses all members. */
  protected override clusterOptions(): ClusterOptions {
    const options = super.clusterOptions();
    return this.#isFollowing ? { overrides: { routing: 'token' }, ...options } : options;
  }

  async run(): Promise<void> {
    const { flags } = await this.parse(Mirror);
    this.#isFollowing = flags.follow;
    if ((flags.to ?? flags['to-context']) === undefined)
      throw badUsage('name the target cluster with --to or --to-context');
    const onlyCompares = flags.mend
      ? flags['cursor-file'] === undefined && !flags.follow
      : flags.verify;
    if (onlyCompares && flags.follow)
      throw badUsage('--verify compares once: leave out --follow, or add --mend');
    if (!onlyCompares && flags['cursor-file'] === undefined)
      throw badUsage(
        'a mirror needs --cursor-file, to keep its place; to only compare, use --verify',
      );
    if (!flags['no-undo-file']) this.#undoFile = await this.#prepareUndo(flags);
    const target = await this.#connectTarget(flags);
    try {
      await this.withClient(flags, async (source, signal) => {
        const pair = await this.#pairOf(flags, { source, target }, signal);
        await (onlyCompares ? this.#compare(flags, pair) : this.#copy(flags, pair));
      });
    } finally {
      target.close();
      await Promise.all([this.#undoFile?.close(), this.#cursorFile.save()]);
    }
  }

  /** A mend that fails or is interrupted also ends with its way back. */
  protected override async catch(thrown: Error): Promise<void> {
    await super.catch(thrown);
    await this.#noteUndo();
  }

  /** @throws KvError if --undo-file cannot be used */
  #prepareUndo(flags: MirrorFlags): Promise<UndoFile> {
    const time = new Date().toISOString().replaceAll(/[-:]|\..*/g, '');
    const share = flags.worker ? `-${flags.worker.index}` : '';
    return UndoFile.prepare({
      path: flags['undo-file'],
      name: `kv-undo-${targetName(flags)}-${time.replace('T', '-')}${share}.jsonl`,
      namespace: targetName(flags),
      cursorPath: flags['cursor-file'],
      env: process.env,
      onCreated: async (path, full) => {
        await this.#progress?.end();
        const why = full === undefined ? '' : `, because ${full} takes no more`;
        await this.note(cleanText(`saving overwritten and deleted values in ${path}${why}`));
      },
    });
  }

  /** What has been saved, with the command that puts it back. */
  #undo() {
    const saved = this.#undoFile?.saved;
    // An import keeps its progress beside its first file, and only the newest has room there.
    return saved && { ...saved, command: this.#importCommand(saved.files.toReversed()) };
  }

  #undoLine(): string {
    const undo = this.#undo();
    if (undo === undefined) return '';
    const saved = `saved ${countOf(undo.keys, 'overwritten or deleted key')}`;
    return `${saved}; to undo that, run: ${cleanText(undo.command)}\n`;
  }

  /** Ignores -q, because nobody should miss a file that may hold the only copy of some values. */
  async #noteUndo(): Promise<void> {
    if (this.#undo() !== undefined) await this.output.note(this.#undoLine());
  }

  async #printEnd(result: object, text: string, exit?: number): Promise<void> {
    await this.print({
      result: { ...result, undo: this.#undo() },
      exit,
      text: () => (this.quiet ? '' : text + this.#undoLine()),
    });
    if (this.quiet && !this.wantsJson) await this.#noteUndo();
  }

  /** @throws KvError KV_USAGE if the target cannot hold a copy of the source */
  async #pairOf(
    flags: MirrorFlags,
    clients: Readonly<Record<'source' | 'target', KvClient>>,
    signal: AbortSignal,
  ): Promise<MirrorPair> {
    const { namespace = 'default', prefix, worker, onRetry } = feedOptions(flags, this);
    const common = {
      clock: new SystemClock(),
      signal,
      onRetry: flags.follow ? onRetry : undefined,
    };
    const target = await MirrorSide.open({
      client: clients.target,
      namespace: targetName(flags),
      level: flags.consistency,
      appliesTtl: flags['apply-default-ttl'],
      where: await whereText(clients.target, flags),
      ...common,
    });
    this.#sourceAddress = await respondingAddress(clients.source);
    const where = `at ${this.#sourceAddress}`;
    const source = await MirrorSide.open({ client: clients.source, namespace, where, ...common });
    if (source.id === target.id)
      throw badUsage(
        'the target is the source itself: name another cluster, or add --to-namespace',
      );
    if (source.view.mode === 'siblings' && target.view.mode !== 'siblings')
      throw badUsage(`namespace ${namespace} is in siblings mode, so the target must be too`);
    const { defaultTtlMs } = target.view;
    if (defaultTtlMs !== undefined && !flags['apply-default-ttl'] && !flags['no-default-ttl'])
      this.warnOnce({
        code: 'KV_TTL_IGNORED',
        message: `${target.title} has a default TTL of ${formatDuration(defaultTtlMs)}, but a mirror keeps keys without an expiry for ever: choose with --apply-default-ttl or --no-default-ttl`,
      });
    const save = this.#undoFile?.save.bind(this.#undoFile);
    return { source, target, prefix, worker, save, warn: (warning) => this.warnOnce(warning) };
  }

  /** Says that the target may be ahead, with the command that copies it back into the source. */
  #wayBack(flags: MirrorFlags, { source, target }: MirrorPair): Advice {
    const { to, 'to-context': context, prefix, 'key-encoding': encoding } = flags;
    const given = {
      '-n': target.view.name,
      '-e': to,
      '--context': context,
      '--to-context': this.contextName,
      '--to-namespace': source.view.name,
      '--prefix': prefix,
      '--key-encoding': encoding === 'utf8' ? undefined : encoding,
    };
    const words = Object.entries(given).flatMap(([flag, value]) =>
      value ? [flag, shellQuote(value)] : [],
    );
    const command = `kv mirror --to ${shellQuote(this.#sourceAddress)}`;
    return {
      text: `the copy in ${target.title} may be ahead of it. To bring that data back, check it with the command below, and run that again with --mend. Only then repeat this command with --mend`,
      hints: [[command, ...words, '--verify'].join(' ')],
    };
  }

  /** @throws KvError KV_NOT_CONFIRMED */
  #claim(flags: MirrorFlags, pair: MirrorPair, cursor: CursorState): Promise<void> {
    const { name } = pair.target.view;
    const interactive = this.mayPrompt(flags);
    const confirm = async (what: string): Promise<void> => {
      // Scripts know this refusal by its exit code.
      if (cursor === 'stale' && !interactive && flags.confirm === undefined)
        throw badUsage(`${what} Nothing was done`, { hints: [`--confirm ${name}`] });
      await confirmByName({ name, what, interactive, given: flags.confirm });
    };
    return claimTarget({ mends: flags.mend, cursor, confirm, ...pair });
  }

  async #compare(flags: MirrorFlags, pair: MirrorPair): Promise<void> {
    const { mend } = flags;
    const beganMs = performance.now();
    await checkSource(pair, { overwrites: mend, follows: false });
    if (mend) await this.#claim(flags, pair, 'none');
    const report = await this.#verify(pair, mend);
    if (mend) await clearMarkIfWhole(pair);
    const copiedIds = mend ? await this.#copyIds(flags, pair) : undefined;
    const unsure = report.unsettled > 0 ? EXIT.unverified : EXIT.done;
    await this.#printEnd(
      { ...resultOf(pair, beganMs), ...verifyItem(report, mend), copiedIds },
      renderVerify(report, pair, mend),
      !mend && wrongKeys(report) > 0 ? EXIT.damaged : unsure,
    );
  }

  async #copyIds(flags: MirrorFlags, pair: MirrorPair): Promise<boolean> {
    if (flags['no-ids'] || flags.follow) return false;
    const hasCopied = await copyIds(pair, systemEnv().random);
    if (hasCopied) await this.note('copied the ids of serial writes');
    return hasCopied;
  }

  async #verify(pair: MirrorPair, mends: boolean): Promise<VerifyReport> {
    const live = new LiveText(this.quiet ? {} : process.stderr, (text) => this.output.note(text));
    const line = (this.#progress = new ProgressLine(live, 'key', this.noteOptions.width));
    const progress = (keys: number, share: number): Promise<void> =>
      line.update(keys, share, performance.now());
    return await verify({ mends, progress, ...pair }).finally(() => line.end());
  }

  async #copy(flags: MirrorFlags, pair: MirrorPair): Promise<void> {
    const beganMs = performance.now();
    const title = titleOf(pair);
    const path = flags['cursor-file'] ?? '';
    const cursorFile = (this.#cursorFile = new CursorFile(path, pair.target.id));
    const options = feedOptions(flags, this);
    const { client, signal } = pair.source.options;
    // The new cursor is from before the scans, so the feed has whatever they miss.
    const fresh = flags.mend ? await client.changes({ signal, ...options }).ready() : undefined;
    const wayBack = this.#wayBack(flags, pair);
    const { cursor, state } = await loadCursor(cursorFile, pair, { path, fresh, wayBack });
    const overwrites = flags.mend || cursor === undefined;
    await checkSource(pair, { overwrites, follows: flags.follow });
    await this.#claim(flags, pair, state);
    const feed = { cursor: fresh ?? cursor, ...options };
    let report: VerifyReport | undefined;
    if (fresh !== undefined) {
      report = await this.#verify(pair, true);
      cursorFile.isUnverified = report.unsettled > 0;
      cursorFile.receipt = NO_STAMP;
      await cursorFile.advance(fresh);
      await this.note(renderVerify(report, pair, true).trimEnd());
      if (flags.follow) await this.#noteUndo();
    }
    const onCaughtUp = async (count: number): Promise<void> => {
      if (!flags.follow) return;
      await this.note(`${title} has caught up after ${countOf(count, 'change')}; following`);
      if (!flags.mend) await this.#noteUndo();
    };
    let copiedIds = false;
    const copyIdsOnce = async (): Promise<boolean> => {
      await cursorFile.save();
      return (copiedIds = await this.#copyIds(flags, pair));
    };
    const changes = await mirror({
      feed,
      cursorFile,
      onCaughtUp,
      onMoment: (timeMs) => this.#noteMoment(pair, timeMs),
      copyIds: copyIdsOnce,
      ...pair,
    }).catch((error: unknown) => {
      const text = `if the source has lost data, ${wayBack.text}. If it has not, add --mend at once, which also deletes the keys that the source lacks`;
      throw cursorFile.explain(error, { text, hints: wayBack.hints });
    });
    await cursorFile.save();
    const counts = {
      changes,
      copiedIds,
      moment: this.#moment ?? undefined,
      ...(report && verifyItem(report, true)),
    };
    const result = { ...resultOf(pair, beganMs), ...counts };
    const mended = report ? `mended ${countOf(wrongKeys(report), 'key')} and ` : '';
    const text = `${mended}copied ${countOf(changes, 'change')} to ${title} from ${pair.source.title} in ${formatDuration(result.tookMs)}\n`;
    await this.#printEnd(result, text);
  }

  /** Says when the copy of a serial namespace leaves its source's moments, and when it is back. */
  async #noteMoment({ target }: MirrorPair, timeMs: number | undefined): Promise<void> {
    const wasBetween = this.#moment === null;
    this.#moment = timeMs === undefined ? null : new Date(timeMs).toISOString();
    if (wasBetween === (this.#moment === null)) return;
    await this.note(
      this.#moment === null
        ? `copying key by key, so ${target.title} is a partial copy for now: it may hold part of a transaction`
        : `the copy is whole: it shows its source as of ${this.#moment}`,
    );
  }

  /** The variables name the source's endpoints and login, so the target ignores them. */
  async #connectTarget(flags: MirrorFlags): Promise<KvClient> {
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !SOURCE_VARIABLES.test(name)),
    );
    const { endpoint, login, context } = await chooseDestination(
      { endpoint: flags.to, context: flags['to-context'] },
      env,
    );
    this.#importCommand = (files) => importCommand(files, flags, flags['to-context'] ?? context);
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

/**
 * Keeps a copy that is between two moments from replacing data. A mirror that follows may start while
 * another one completes that copy, and passes its mark on until then. @throws KvError KV_USAGE
 */
async function checkSource(
  pair: MirrorPair,
  { overwrites, follows }: Readonly<Record<'overwrites' | 'follows', boolean>>,
): Promise<void> {
  const { source, warn } = pair;
  const marks = await partialMarks(source, pair);
  if (marks.length === 0) return;
  const fact = `the source, ${source.title}, is a partial copy, so it may hold part of a transaction`;
  const isFilling = marks.some(
    ({ version }) => source.nowMs() - version.ms < PARTIAL_MARK_STALE_MS,
  );
  if (overwrites && !(follows && isFilling))
    throw badUsage(
      `${fact}: let its mirror catch up. If that mirror's source is lost, restore a backup instead, or check and correct the copy, and then accept it. Nothing was done`,
      { hints: ['kv help namespace accept-copy'] },
    );
  warn({ code: 'KV_COPY_PARTIAL', message: fact });
}

function targetName(flags: MirrorFlags): string {
  return flags['to-namespace'] ?? flags.namespace ?? 'default';
}

/** Spells an import that reaches the target as the mirror does, and keeps each value's expiry. */
function importCommand(
  files: readonly string[],
  flags: MirrorFlags,
  context: string | undefined,
): string {
  const { to: endpoint, consistency } = flags;
  const target = flagWords({ namespace: targetName(flags), endpoint, context, consistency });
  const words = ['kv', 'import', ...files, ...target, '--no-default-ttl'].map(shellQuote);
  // An import would use the source's login. An empty variable counts as unset.
  const logins = Object.keys(process.env).filter(
    (name) =>
      SOURCE_VARIABLES.test(name) &&
      name !== 'KV_ENDPOINTS' &&
      readVariable(process.env, name) !== undefined,
  );
  return [...logins.map((name) => `${name}=`), ...words].join(' ');
}

async function whereText(target: KvClient, flags: MirrorFlags): Promise<string> {
  if (flags.to === undefined) return `in context ${flags['to-context']}`;
  return `at ${await respondingAddress(target)}`;
}

function resultOf({ source, target }: MirrorPair, beganMs: number) {
  return {
    namespace: source.view.name,
    source: { cluster: source.cluster.cluster, namespace: source.view.name },
    target: { cluster: target.cluster.cluster, namespace: target.view.name },
    tookMs: Math.round(performance.now() - beganMs),
  };
}
