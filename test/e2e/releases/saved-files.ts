// The files that a release's commands save: a backup, a snapshot file and a recording. They come with the cluster that
// was saved, which has locks and leases.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LockState } from '../../../src/raft/model/lock.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackFixture } from '../../support/unpack-fixture.ts';
import { type Item, RELEASE_LEVELS, RELEASES } from './stored-data.ts';

/** The first release saved nothing. The second had no backups or locks, and recorded only with `raft top --json`. */
export const RELEASES_WITH_SNAPSHOTS = Object.keys(RELEASE_LEVELS).slice(1);
export const RELEASES_WITH_BACKUPS = Object.keys(RELEASE_LEVELS).slice(2);

/** What the release itself reported. */
export interface SavedState {
  readonly url: string;
  readonly items: readonly Item[];
  readonly locks: readonly LockState[];
  /** The index at which the key `limit` became `good`. It is `bad` in the end. */
  readonly goodAt: number;
  readonly frames: readonly Frame[];
}

/** A poll of `raft top`. */
interface Poll {
  readonly atMs: number;
  readonly leader: string | null;
  readonly canWrite: boolean;
  readonly nodes: readonly { readonly name: string | null; readonly state: string }[];
  readonly events: readonly { readonly type: string }[];
}

type Frame = ReturnType<typeof summarizePoll>;

export function summarizePoll({ atMs, leader, canWrite, nodes, events }: Poll) {
  const states = nodes.map(({ name, state }) => `${name} ${state}`);
  return { atMs, leader, canWrite, states, events: events.map(({ type }) => type) };
}

export function locateSavedFiles(directory: string) {
  return {
    cluster: join(directory, 'cluster'),
    backup: join(directory, 'backup'),
    snapshot: join(directory, 'state.snapshot'),
    recording: join(directory, 'recording.ndjson'),
  };
}

/** Returns the paths of a temporary copy. */
export function unpackSavedFiles(release: string, directory = temporaryDirectory()) {
  unpackFixture(`releases/${release}-saved.tar.br`, directory);
  return locateSavedFiles(directory);
}

export function readSavedState(release: string): SavedState {
  return JSON.parse(readFileSync(join(RELEASES, `${release}-saved.json`), 'utf8'));
}
