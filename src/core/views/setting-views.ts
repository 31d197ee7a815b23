/** New values by name, such as `6h` or `default`. With none, the call only shows the settings. */
export interface SettingsCall {
  readonly values: Readonly<Record<string, string>>;
  readonly dryRun: boolean;
  /** Allows the early purge, and raises the metadata format for good. */
  readonly finishesUpgrade?: boolean | undefined;
}

/** See `ClusterSetting` in `settings.proto`. */
export interface SettingView {
  readonly name: string;
  readonly value: string;
  readonly amount?: number | undefined;
  readonly kind: string;
  readonly defaultValue: string;
  readonly previous?: string | undefined;
  readonly allowed: string;
  readonly summary: string;
}

/** See `SettingsResponse` in `settings.proto`. */
export interface SettingsView {
  readonly viewedFrom: string;
  readonly cluster: string;
  readonly epoch: number;
  readonly settings: readonly SettingView[];
  readonly behind: readonly string[];
  readonly notes: readonly string[];
  readonly noWayBack?: string | undefined;
}
