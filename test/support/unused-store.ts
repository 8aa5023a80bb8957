import { expect } from 'vitest';
import type { LogStore, SnapshotStore } from '../../src/raft/ports.ts';

/** Fails the test if it is called. */
export const unused = (): never => expect.unreachable('unused');

/** For tests that replace some of these functions, and do not expect calls of the others. */
export const UNUSED_STORE: LogStore = {
  persist: unused,
  read: unused,
  firstIndex: unused,
  saveCommitHint: unused,
  logBytes: unused,
  locate: unused,
  isFindable: unused,
  verify: unused,
  writeAgain: unused,
  restoreFiles: unused,
  closeSegment: unused,
  close: unused,
};

export const UNUSED_SNAPSHOTS: SnapshotStore = {
  save: unused,
  saveFile: unused,
  keepState: unused,
  findKeptState: unused,
  newest: unused,
  read: unused,
  receive: unused,
  received: unused,
  scrub: unused,
  newestRegular: unused,
  newestBefore: unused,
  exists: unused,
  list: unused,
};
