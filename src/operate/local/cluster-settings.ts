// The settings that all nodes of a local cluster share. One table says how to read, compare and pass on each.

import type { StartupSettings } from '../../node/startup-settings.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';

type SharedKey = 'electionTimeoutMs' | 'allowedHosts';

/** A setting is undefined if the user has not chosen it, or if the cluster is older than the setting. */
export type ClusterSettings = { readonly [Key in SharedKey]?: StartupSettings[Key] | undefined };

interface Setting {
  /** The flag of `raft node run`, and of `raft cluster up` if that has one. */
  readonly flag: string;
  readonly defaultValue?: number;
  isValid(stored: unknown): boolean;
}

const SETTINGS: Record<SharedKey, Setting> = {
  electionTimeoutMs: {
    flag: 'election-timeout-ms',
    defaultValue: DEFAULT_TIMING.electionTimeoutMsMin,
    isValid: Number.isInteger,
  },
  allowedHosts: {
    flag: 'allowed-hosts',
    isValid: (hosts) => Array.isArray(hosts) && hosts.length > 0 && hosts.every((host) => typeof host === 'string'),
  },
};

export const SETTING_KEYS = Object.keys(SETTINGS) as readonly SharedKey[];

function listGivenKeys(source: Partial<Record<SharedKey, unknown>>): readonly SharedKey[] {
  return SETTING_KEYS.filter((key) => source[key] !== undefined);
}

export function pickSettings(source: ClusterSettings): ClusterSettings {
  return Object.fromEntries(listGivenKeys(source).map((key) => [key, source[key]]));
}

export function findInvalidSetting(stored: Readonly<Record<string, unknown>>): string | undefined {
  return listGivenKeys(stored).find((key) => !SETTINGS[key].isValid(stored[key]));
}

/** Returns the settings by flag name. With `current`, returns only those that would change how its nodes run. */
export function toSettingFlags(settings: ClusterSettings, current?: ClusterSettings): Readonly<Record<string, string>> {
  const keys = listGivenKeys(settings).filter(
    (key) => current === undefined || String(settings[key]) !== String(current[key] ?? SETTINGS[key].defaultValue),
  );
  return Object.fromEntries(keys.map((key) => [SETTINGS[key].flag, String(settings[key])]));
}
