import { badUsage, expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetadataChange, Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import {
  editSettings,
  finishUpgrade,
  parseEdits,
  rangeText,
  settingRefused,
  settingText,
  type SettingEdits,
} from '../../core/metadata/setting-changes.js';
import { isGraceOverruled } from '../../core/repair/cut-offs.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import type { Requester } from '../../core/security/requester.js';
import { SETTING_NAMES, settingOf, SETTINGS, type ClusterSettings } from '../../core/settings.js';
import { unconfirmedClock, type HlcService } from '../../core/version/hlc.js';
import type { SettingsCall, SettingsView } from '../../core/views/setting-views.js';
import { pause } from '../../env/pause.js';
import { namesText } from '../../stdx/wording.js';
import { joinedView } from '../joined-view.js';
import { membersBehind } from '../reports/members-behind.js';
import type { ContextParts } from '../services.js';
import {
  keepsLonger,
  oldestSafeHintMs,
  refuseAway,
  refuseUnseenPurges,
  riskOfAbsence,
} from './grace-change.js';
import type { NamespaceAdminParts } from './namespace-admin.js';

export interface SettingsAdminParts
  extends NamespaceAdminParts, ContextParts<'ownId' | 'peers' | 'liveness'> {
  readonly hlc: Pick<HlcService, 'versionMs' | 'isCompared'>;
}

interface Attempt {
  readonly leftMs: () => number;
  readonly by: Requester | undefined;
}

/** The share of a call's time for the change. The rest is for reporting how it ended. */
const CHANGE_SHARE = 0.9;
/** Lets an entry spread before the nodes are asked, because a frozen node leaves time for one round. */
const SPREAD_MS = 200;

/** Shows the cluster's settings, and changes them through the metadata log. */
export class SettingsAdmin {
  readonly #parts: SettingsAdminParts;

  constructor(parts: SettingsAdminParts) {
    this.#parts = parts;
  }

  /** @throws KvError KV_USAGE, KV_SETTING_REFUSED, KV_PLAN_REFUSED, KV_NO_VOTER_MAJORITY */
  async call(call: SettingsCall, remainingMs: number, by?: Requester): Promise<SettingsView> {
    const { clock, metadata } = this.#parts;
    const endMs = clock.monotonicMs() + remainingMs * CHANGE_SHARE;
    const attempt = { leftMs: () => endMs - clock.monotonicMs(), by };
    const edits = parseEdits(call.values);
    if (call.finishesUpgrade === true) {
      if (edits.size > 0 || call.dryRun) throw badUsage('finish the upgrade in a call of its own');
      return await this.#finishUpgrade(attempt);
    }
    // A node that is behind could take a change for one that has already been made.
    if (edits.size > 0) await metadata.syncWithVoters(attempt.leftMs());
    const view = joinedView(metadata);
    const before = view.metadata.settings;
    const wanted = this.#edit(view, edits);
    if (wanted === before) return this.#viewOf(view, before, before);
    if (call.dryRun) {
      await this.#checkMembers(view, wanted, attempt);
      return this.#viewOf(view, before, wanted);
    }
    const changed = await (wanted.graceMs > before.hintWindowMs
      ? this.#commit(edits, attempt)
      : this.#commitWindowFirst(edits, attempt));
    await pause(clock, SPREAD_MS);
    const behind = await this.#behind(changed, attempt);
    return { ...this.#viewOf(changed, before, wanted), behind };
  }

  async #finishUpgrade(attempt: Attempt): Promise<SettingsView> {
    const { metadata, hlc } = this.#parts;
    const decide = (view: ClusterView): Promise<MetadataChange> | undefined => {
      const settings = finishUpgrade(view.metadata.settings, Math.floor(hlc.versionMs()));
      if (settings === view.metadata.settings) return undefined;
      return this.#checkMembers(view, settings, attempt).then(() => ({
        kind: 'set-settings',
        settings,
      }));
    };
    const view = await metadata.change(decide, attempt.leftMs(), attempt.by);
    return this.#viewOf(view, view.metadata.settings, view.metadata.settings);
  }

  /** No node may still replay hints of an age at which the others already purge tombstones. */
  async #commitWindowFirst(edits: SettingEdits, attempt: Attempt): Promise<ClusterView> {
    await this.#commit(new Map([...edits].filter(([name]) => name === 'hint-window')), attempt);
    return await this.#commit(edits, attempt).catch((cause: unknown) => {
      const { code, message, hints } = expected(cause);
      throw new KvError(code, `hint-window has changed, but the next step failed: ${message}`, {
        hints,
        outcome: 'unknown',
        cause,
      });
    });
  }

  /** Edits and checks the state that the entry follows, so concurrent changes cannot evade a check. */
  async #commit(edits: SettingEdits, attempt: Attempt): Promise<ClusterView> {
    const decide = (view: ClusterView): Promise<MetadataChange> | undefined => {
      const settings = this.#edit(view, edits);
      if (settings === view.metadata.settings) return undefined;
      if (settings.graceMs <= view.metadata.settings.hintWindowMs)
        throw settingRefused(
          'another command has just raised hint-window: check it, and try again',
        );
      return this.#checkMembers(view, settings, attempt).then(() => ({
        kind: 'set-settings',
        settings,
      }));
    };
    return await this.#parts.metadata.change(decide, attempt.leftMs(), attempt.by);
  }

  #edit({ metadata }: ClusterView, edits: SettingEdits): ClusterSettings {
    const { hlc } = this.#parts;
    // Such a change is dated.
    const dated = ['tombstone-grace', 'early-purge'];
    if (purgePolicyOf(metadata.settings).isEarly) dated.push('hint-window');
    for (const name of edits.keys())
      if (dated.includes(name) && !hlc.isCompared())
        throw unconfirmedClock(`cannot change ${name}`);
    return editSettings(metadata, edits, Math.floor(hlc.versionMs()));
  }

  /** Refuses a change that is unsafe while some nodes keep the former settings, or hold old hints. */
  async #checkMembers(view: ClusterView, after: ClusterSettings, attempt: Attempt): Promise<void> {
    const { settings: before, namespaces } = view.metadata;
    const risk = riskOfAbsence(before, after);
    const keptLonger = namespaces.filter((one) => keepsLonger([before, one], [after, one]));
    if (risk !== undefined) refuseAway(await this.#behind(view, attempt), risk);
    else if (keptLonger.length > 0)
      refuseUnseenPurges(view, await this.#behind(view, attempt), keptLonger);
    const maxAgeMs = oldestSafeHintMs(before, after);
    if (maxAgeMs !== undefined) await this.#refuseHints(view, maxAgeMs);
  }

  /** @throws KvError KV_SETTING_REFUSED if any node holds a hint that is older than `maxAgeMs` */
  async #refuseHints({ metadata: { members } }: ClusterView, maxAgeMs: number): Promise<void> {
    const present = members.filter(({ state }) => state !== 'removed');
    const results = await this.#parts.reports.fetch(
      present.map(({ nodeId }) => nodeId),
      { skipsDown: true },
    );
    const holders = present.filter(({ nodeId }) => {
      const report = results.get(nodeId)?.report;
      if (report === undefined || (report.unlisted?.hints ?? 0) > 0) return true;
      return report.hints.some(({ oldestAgeMs }) => oldestAgeMs > maxAgeMs);
    });
    if (holders.length > 0)
      throw settingRefused(
        `this change could drop hints on ${namesText(holders.map(({ name }) => name))}, and a hint can be the only copy of a write: wait until they are delivered`,
        'kv hints list',
      );
  }

  #behind(view: ClusterView, { leftMs }: Attempt): Promise<readonly string[]> {
    return membersBehind(this.#parts, view, Math.min(LIMITS.namespacePropagationMs, leftMs() / 2));
  }

  #viewOf(
    { metadata }: ClusterView,
    before: ClusterSettings,
    after: ClusterSettings,
  ): SettingsView {
    const settings = SETTING_NAMES.map((name) => {
      const row = SETTINGS[name];
      const isChanged = settingOf(before, name) !== settingOf(after, name);
      const value = settingOf(isChanged ? after : metadata.settings, name);
      return {
        name,
        value: settingText(row, value),
        amount: typeof value === 'number' ? value : undefined,
        kind: row.kind,
        defaultValue: settingText(row, row.byDefault),
        previous: isChanged ? settingText(row, settingOf(before, name)) : undefined,
        allowed: rangeText(row),
        summary: row.summary,
      };
    });
    const { clusterName: cluster, epoch } = metadata;
    const notes = notesOn(before, after, metadata.namespaces);
    return { viewedFrom: this.#parts.name, cluster, epoch, settings, behind: [], notes };
  }
}

function notesOn(
  before: ClusterSettings,
  after: ClusterSettings,
  namespaces: readonly Namespace[],
): readonly string[] {
  const overruled = namespaces
    .filter((one) => isGraceOverruled(after, one) && !isGraceOverruled(before, one))
    .map(({ name }) => name);
  return [
    purgePolicyOf(before).isEarly &&
      !purgePolicyOf(after).isEarly &&
      'Values that are already purged do not come back, so versions that are too old now stay too old.',
    overruled.length > 0 &&
      `While early-purge is off, the cluster's tombstone-grace replaces the shorter one of ${namesText(overruled)}.`,
    after.valueBytesMax < before.valueBytesMax &&
      'Larger values stay readable, but clients cannot write them again.',
    after.valueBytesMax > before.valueBytesMax &&
      'The limits of a Redis hash, and of all siblings of a key together, stay as they are.',
    after.graceMs < before.graceMs && 'Repairs begin to purge younger tombstones after a minute.',
    after.graceMs > before.graceMs && 'Tombstones that are already purged do not come back.',
    settingOf(after, 'hint-space') !== settingOf(before, 'hint-space') &&
      'Stored hints stay. A node that was started with --hint-space keeps that size.',
  ].filter((note) => note !== false);
}
