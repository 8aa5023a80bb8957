import { appendFileSync, mkdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createPrng, nextInteger, pickRandom } from '../../../../src/lib/prng.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { encodeSnapshot } from '../../../../src/logfmt/snapshot.ts';
import { KvMachine } from '../../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../../src/machines/to-machine.ts';
import { logIndex, nodeId } from '../../../../src/raft/model/brands.ts';
import { createInitialPosition } from '../../../../src/raft/runtime/applier.ts';
import { SessionMachine } from '../../../../src/raft/sessions/session-machine.ts';
import { entriesOf } from '../../../inspect/entries.ts';
import { segmentName } from '../../../inspect/temp-dir.ts';
import { writeCommitIndex } from '../../../support/node-files.ts';

/** Returns random changes to the files of a node. Each leaves at least one entry. Only a repair may follow damage. */
export function createChangingNode(directory: string, seed: number) {
  const prng = createPrng(seed);
  const entries = entriesOf([]);
  let starts = [1];
  let term = 1;
  let committed = 0;
  let intact = { path: '', bytes: Buffer.alloc(0) };
  const getPath = (start = starts.at(-1) ?? 1) => join(directory, segmentName(start));
  const encode = (from: number, to: number) => encodeFrames(entries.slice(from - 1, to));
  const clear = (name: string) => {
    rmSync(join(directory, name), { recursive: true, force: true });
    mkdirSync(join(directory, name), { recursive: true });
  };
  const append = () => {
    for (let count = nextInteger(prng, 2, 3); count > 0; count--) {
      const index = entries.length + 1;
      const command = { op: 'put', key: pickRandom(prng, ['a', 'b']), value: `${index}@${term}` };
      entries.push(...entriesOf([[term, JSON.stringify(command)]], index));
      appendFileSync(getPath(), encode(index, index));
    }
  };
  const commit = () => {
    committed = entries.length - 1;
    return writeCommitIndex(directory, committed);
  };
  const snapshot = async () => {
    await commit();
    const machine = new SessionMachine(toMachine(new KvMachine()));
    for (const { index, command } of entries.slice(0, committed)) machine.apply(index, command);
    const voters = [{ id: nodeId('1'), url: null, incarnation: null }];
    const position = createInitialPosition({ voters, oldVoters: null, learners: [] });
    const info = { ...position, ...entries[committed - 1], clusterId: 'test', index: logIndex(committed) };
    clear('snapshots');
    writeFileSync(
      join(directory, 'snapshots', `${String(committed).padStart(20, '0')}.snapshot`),
      Buffer.concat([...encodeSnapshot(info, machine.snapshot() ?? [])]),
    );
  };
  const restartLog = (start: number) => {
    clear('log');
    starts = [start];
    writeFileSync(getPath(), encode(start, entries.length));
  };
  const addSegment = () => {
    starts.push(entries.length + 1);
    append();
  };
  clear('log');
  append();
  return {
    append,
    commit,
    snapshot,
    addSegment,
    truncate() {
      entries.length = nextInteger(prng, committed, entries.length - 1);
      while ((starts.at(-1) ?? 1) > entries.length + 1) rmSync(getPath(starts.pop()));
      truncateSync(getPath(), encode(starts.at(-1) ?? 1, entries.length).length);
      term++;
      append();
    },
    async compact() {
      addSegment();
      await snapshot();
      for (const start of starts.splice(0, nextInteger(prng, 1, starts.length - 1))) rmSync(getPath(start));
    },
    async installSnapshot() {
      append();
      await snapshot();
      restartLog(committed + 1);
    },
    loseSnapshot: () => clear('snapshots'),
    rejoin() {
      clear('snapshots');
      restartLog(1);
    },
    damage() {
      const path = getPath(pickRandom(prng, starts));
      intact = { path, bytes: readFileSync(path) };
      const offset = nextInteger(prng, 0, intact.bytes.length - 1);
      writeFileSync(
        path,
        intact.bytes.map((byte, i) => (i === offset ? byte ^ 1 : byte)),
      );
    },
    repairInPlace: () => writeFileSync(intact.path, intact.bytes),
    repairByRename() {
      writeFileSync(`${intact.path}.new`, intact.bytes);
      renameSync(`${intact.path}.new`, intact.path);
    },
  };
}
