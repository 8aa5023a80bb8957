import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { diagnoseEtcdStartup } from '../../../../src/foreign/etcd/startup/diagnose-startup.ts';
import { readMemberDatabase, readMemberFiles } from '../../../../src/foreign/etcd/startup/member-files.ts';
import type { CheckedLog, ServerFiles } from '../../../../src/inspect/model/log-format.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { createPrng, nextInteger, type Prng } from '../../../../src/lib/prng.ts';
import { SEED, scaled } from '../../../support/scale.ts';

const MEMBER = join(import.meta.dirname, '../../fixtures/etcd/kubernetes/member');

const LOG: CheckedLog = {
  location: await locateAnyLog(MEMBER),
  ok: true,
  hasAllFiles: true,
  metadata: {},
  committedThrough: 61n,
  first: { index: 1n, term: 1n },
  last: { index: 61n, term: 3n },
  readEntries: async () => {},
  readMembers: async () => new Map(),
};

it('whatever is damaged in the files of a member, there is a verdict', async () => {
  const whole = new Map(
    readdirSync(MEMBER, { recursive: true, withFileTypes: true })
      .filter((file) => file.isFile())
      .map((file) => [join(file.parentPath, file.name), readFileSync(join(file.parentPath, file.name))]),
  );
  const prng = createPrng(SEED);
  for (let round = 0; round < scaled(2_000, 50_000); round++) {
    const where = `SEED=${SEED}, round ${round}`;
    const names = [...whole.keys()];
    const name = names[nextInteger(prng, 0, names.length - 1)] ?? '';
    const files = new Map([...whole, [name, damaged(whole.get(name) ?? new Uint8Array(), prng)]]);
    const budget = { bytesLeft: 20_000_000 };
    const serverFiles = inMemory(files, budget);
    const readStartupFiles = async () => await readMemberFiles(serverFiles, await readMemberDatabase(serverFiles));
    const { stateReports, advice, failure } = await diagnoseEtcdStartup(LOG, serverFiles, { readStartupFiles });
    expect(budget.bytesLeft, where).toBeGreaterThan(0);
    const isOk = failure === undefined && [...stateReports.values()].every(({ ok }) => ok);
    expect(isOk || advice.length > 0 || failure !== undefined, where).toBe(true);
  }
});

/** A copy with a few bytes changed, zeroed or cut off. */
function damaged(whole: Uint8Array, prng: Prng): Uint8Array {
  let bytes = Uint8Array.from(whole);
  for (let left = nextInteger(prng, 1, 4); left > 0; left--) {
    const at = nextInteger(prng, 0, Math.max(0, bytes.length - 1));
    const kind = nextInteger(prng, 0, 9);
    if (kind === 0) bytes = bytes.slice(0, at);
    else if (kind <= 2) bytes.fill(0, at, at + nextInteger(prng, 1, 4_096));
    else if (kind <= 4) bytes.copyWithin(at, nextInteger(prng, 0, bytes.length), bytes.length);
    else bytes[at] = nextInteger(prng, 0, 255);
  }
  return bytes;
}

function inMemory(files: ReadonlyMap<string, Uint8Array>, budget: { bytesLeft: number }): ServerFiles {
  const directory = join(MEMBER, 'wal');
  return {
    directory,
    absoluteDirectory: directory,
    list: async (path) =>
      [...files.keys()].filter((file) => dirname(file) === join(directory, path)).map((file) => basename(file)),
    read: async (path, reading) => {
      const bytes = files.get(join(directory, path));
      if (bytes === undefined) return undefined;
      const computation = reading(bytes.length, (offset, length) => bytes.subarray(offset, offset + length));
      let step = computation.next();
      while (step.done !== true && budget.bytesLeft > 0) {
        const { position, length } = step.value;
        const read = bytes.subarray(position, position + length);
        // At least a little, so that no loop is free.
        budget.bytesLeft -= Math.max(16, read.length);
        step = computation.next(read);
      }
      return step.done === true ? step.value : undefined;
    },
  };
}
