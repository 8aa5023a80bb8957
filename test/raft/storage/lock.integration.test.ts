import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import {
  cp,
  link,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  unlink,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { DATA_LOCK_RECHECK_MS } from '../../../src/lib/limits.ts';
import { PID_SOURCE, PS_SOURCE } from '../../../src/lib/sys/platform/processes.ts';
import type { ProcessIdentity, ProcessTable } from '../../../src/raft/ports.ts';
import { createSystemProcessTable } from '../../../src/raft/processes.ts';
import { acquireLock, type HeldLock, readLiveLock, readLock } from '../../../src/raft/storage/lock.ts';
import { type DirectoryInode, waitForHeartbeat } from '../../../src/raft/storage/lock-holder.ts';
import { eventually } from '../../support/eventually.ts';

const TOKEN = '0123456789abcdef';

const processes = createSystemProcessTable();
/** What a process sees in another pid namespace of this machine. */
const otherContainer: ProcessTable = { self: () => processes.self(), find: () => undefined };
const children: ChildProcess[] = [];
let directory = '';

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raft-lock-'));
});

afterEach(async () => {
  vi.restoreAllMocks();
  for (const child of children.splice(0)) {
    if (child.exitCode === null && child.signalCode === null) {
      child.kill('SIGKILL');
      await once(child, 'exit');
    }
  }
  await rm(directory, { recursive: true });
});

/** A process that lives until it is killed, and its first line of output. */
async function startChild(
  command: string,
  parameters: readonly string[],
): Promise<{ child: ChildProcess; line: string }> {
  const child = spawn(command, parameters, { cwd: directory, stdio: ['ignore', 'pipe', 'inherit'] });
  children.push(child);
  const [chunk] = await once(requirePresent(child.stdout, 'standard output'), 'data');
  return { child, line: String(chunk).trim() };
}

async function startNode(): Promise<ChildProcess> {
  const { child } = await startChild(process.execPath, ['-e', 'console.log("up"); setInterval(() => {}, 1000)']);
  return child;
}

/** A process that holds the lock and listens on its socket. While it is paused, two connections fill its queue. */
async function startHolder(): Promise<ChildProcess> {
  const where = `{ path: 'lock.${TOKEN}.socket', backlog: 1 }`;
  const script = `require('net').createServer().listen(${where}, () => console.log('up'))`;
  const { child } = await startChild(process.execPath, ['-e', script]);
  await writeLock(identityOf(child));
  return child;
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL');
  await once(child, 'exit');
}

function identityOf(child: ChildProcess): ProcessIdentity {
  return requirePresent(processes.find(requirePresent(child.pid, 'pid')), 'process');
}

async function writeLock(identity: ProcessIdentity & Partial<DirectoryInode>): Promise<void> {
  const { dev, ino } = await stat(directory, { bigint: true });
  const content = { dev: String(dev), ino: String(ino), id: '1', token: TOKEN, ...identity };
  await writeFile(join(directory, 'lock'), JSON.stringify(content));
}

/** The claim of a process on the lock that is there. */
async function writeClaim(identity: ProcessIdentity): Promise<void> {
  const leftover = await readFile(join(directory, 'lock'));
  const digest = createHash('sha256').update(leftover).digest('hex').slice(0, 16);
  const claim = JSON.stringify({ ...JSON.parse(leftover.toString()), ...identity });
  await writeFile(join(directory, `lock.after-${digest}`), claim);
}

/** Touches the lock as its holder on another machine does, until the function that is returned is called. */
function startHeartbeat(): () => void {
  const timer = setInterval(() => void utimes(join(directory, 'lock'), new Date(), new Date()), 10);
  const stop = (): void => clearInterval(timer);
  onTestFinished(stop);
  return stop;
}

/** The files of a directory that is locked, and of nothing else. */
function filesOf(lock: HeldLock): readonly string[] {
  return ['lock', `lock.${lock.content.token}.socket`];
}

describe('a lock', () => {
  it('is held once, tells who holds it, and is free again afterwards', async () => {
    const lock = await acquireLock(directory, processes, { id: '7' });
    expect(await readLock(directory)).toMatchObject({
      ...processes.self(),
      id: '7',
    });
    await lock.update({ url: 'http://127.0.0.1:9' });
    expect(await readLiveLock(directory, processes)).toMatchObject({ id: '7', url: 'http://127.0.0.1:9' });
    await expect(acquireLock(directory, processes, { id: '7' })).rejects.toMatchObject({
      code: 'already-running',
      message: `Node 7 is already running on ${directory} at http://127.0.0.1:9, in this process.`,
      suggestions: [expect.stringContaining('await its stop()'), expect.stringContaining('worker thread')],
    });
    expect(await readdir(directory)).toEqual(filesOf(lock));
    // Any user may ask whether its holder lives.
    const { mode } = await stat(join(directory, `lock.${lock.content.token}.socket`));
    expect(mode & 0o222).toBe(0o222);
    await lock.release();
    await lock.release();
    expect(await readdir(directory)).toEqual([]);
    await (await acquireLock(directory, processes, { id: '7' })).release();
  });

  it('of this process needs no heartbeat, also through another mount', async () => {
    await writeLock({ ...processes.self(), dev: '1' });
    await expect(acquireLock(directory, processes, { id: '1' })).rejects.toThrow('in this process');
  });

  it('of a live process is respected, also without its socket', async () => {
    const child = await startNode();
    await writeLock(identityOf(child));
    await expect(acquireLock(directory, processes, { id: '1' })).rejects.toMatchObject({
      code: 'already-running',
      message: expect.stringContaining(`as process ${child.pid}`),
    });
    expect(await readdir(directory)).toEqual(['lock']);
  });

  it('of a process in another container is respected, also while that is paused', async () => {
    const child = await startHolder();
    for (const signal of ['SIGCONT', 'SIGSTOP'] as const) {
      child.kill(signal);
      for (let connection = 0; connection < 2; connection++)
        expect(await readLiveLock(directory, otherContainer)).toMatchObject({ id: '1' });
      await expect(acquireLock(directory, otherContainer, { id: '1' })).rejects.toMatchObject({
        code: 'already-running',
        message: `Node 1 is already running on ${directory}, in another container or on another host.`,
      });
    }
  });

  it('works in a directory whose path is too long for a socket', async () => {
    const long = join(directory, 'd'.repeat(200));
    await mkdir(long);
    const lock = await acquireLock(long, processes, { id: '1' });
    expect(await readdir(long)).toEqual(filesOf(lock));
    await expect(acquireLock(long, otherContainer, { id: '1' })).rejects.toMatchObject({
      code: 'already-running',
    });
    await lock.release();
    expect(await readdir(long)).toEqual([]);
  });

  it('that was copied with its directory says nothing about the copy', async () => {
    const lock = await acquireLock(directory, processes, { id: '7' });
    const copy = join(directory, 'copy');
    await cp(join(directory, 'lock'), join(copy, 'lock'));

    expect(await readLock(copy)).toBeUndefined();
    expect(await readLiveLock(copy, processes)).toBeUndefined();
    const other = await acquireLock(copy, processes, { id: '7' });
    expect(await readLiveLock(copy, processes)).toMatchObject({ token: other.content.token });
    expect(await readLiveLock(directory, processes)).toMatchObject({ token: lock.content.token });
    await Promise.all([lock.release(), other.release()]);
  });

  it.each([
    { where: 'on this system', table: processes },
    { where: 'in another container', table: otherContainer },
  ])('of a process that was killed $where is taken over at once', async ({ table }) => {
    await kill(await startHolder());
    expect(await readLiveLock(directory, table)).toBeUndefined();
    // Who waited for a heartbeat would see this one.
    const stopHeartbeat = startHeartbeat();
    const lock = await acquireLock(directory, table, { id: '1' });
    stopHeartbeat();
    expect(await readLock(directory)).toMatchObject({ token: lock.content.token });
    expect(await readdir(directory)).toEqual(filesOf(lock));
    await lock.release();
  });

  it('is taken over if its pid now belongs to a process that started at another time', async () => {
    const child = await startHolder();
    const identity = identityOf(child);
    await kill(child);
    await writeLock({ ...identity, pid: process.pid });
    await (await acquireLock(directory, processes, { id: '1' })).release();
  });

  it('of a process in another container without its socket is respected for its heartbeat', async () => {
    const lock = await acquireLock(directory, processes, { id: '1' });
    await unlink(join(directory, `lock.${lock.content.token}.socket`));
    expect(await readLiveLock(directory, otherContainer)).toMatchObject({ id: '1' });
    await expect(acquireLock(directory, otherContainer, { id: '1' })).rejects.toMatchObject({
      code: 'already-running',
    });
    await lock.release();
  });

  it.each([
    { origin: 'another machine', change: { bootId: 'another' } },
    { origin: 'another mount of its file system', change: { dev: '1' } },
  ])('from $origin is respected until its heartbeat stops', async ({ change }) => {
    const child = await startHolder();
    await writeLock({ ...identityOf(child), ...change });
    await kill(child);
    const stopHeartbeat = startHeartbeat();
    await expect(acquireLock(directory, processes, { id: '1' })).rejects.toMatchObject({
      code: 'already-running',
      message: expect.stringContaining('on another host'),
    });
    stopHeartbeat();
    expect(await readLiveLock(directory, processes)).toMatchObject({ id: '1' });
    await utimes(join(directory, 'lock'), 1, 1);
    expect(await readLiveLock(directory, processes)).toBeUndefined();
    const lock = await acquireLock(directory, processes, { id: '1' });
    expect(await readdir(directory)).toEqual(filesOf(lock));
    await lock.release();
  });

  it.each(['', '{"pid":', 'null', '{"pid":"1"}'])('that a power loss left as %j is taken over', async (content) => {
    await writeFile(join(directory, 'lock'), content);
    expect(await readLock(directory)).toBeUndefined();
    const lock = await acquireLock(directory, processes, { id: '1' });
    expect(await readLock(directory)).toMatchObject(processes.self());
    await lock.release();
  });

  it('is taken over from a process that died in the midst of taking it over itself', async () => {
    const child = await startHolder();
    await writeClaim({ ...identityOf(child), startTime: '2' });
    await kill(child);

    const lock = await acquireLock(directory, processes, { id: '1' });
    expect(await readLock(directory)).toMatchObject(processes.self());
    expect(await readdir(directory)).toEqual(filesOf(lock));
    await lock.release();
  });

  describe.each([
    { title: 'a different claim', chain: ['', '{'] },
    { title: 'an empty claim', chain: ['', ''] },
    { title: 'a zero-filled claim', chain: ['\0'.repeat(200), '\0'.repeat(200)] },
    { title: 'a cycle of claims', chain: ['{', '', '\0', '', '{'] },
    { title: 'many empty claims', chain: Array.from({ length: 50 }, () => '') },
  ])('that power losses left with $title', ({ chain }) => {
    /** Writes the lock, and then each claim on the file before it. */
    async function writeChain(contents: readonly string[]): Promise<void> {
      let name = 'lock';
      for (const [position, content] of contents.entries()) {
        await writeFile(join(directory, name), content);
        const repeats = contents.slice(0, position).filter((earlier) => earlier === content).length;
        name = `lock.after-${createHash('sha256').update(content).digest('hex').slice(0, 16)}`;
        if (repeats > 0) name += `-${repeats}`;
      }
    }

    it('goes to one of many', async () => {
      await writeChain(chain);
      const attempts = Array.from({ length: 8 }, () => acquireLock(directory, processes, { id: '1' }));
      const held = (await Promise.allSettled(attempts)).filter((result) => result.status === 'fulfilled');
      for (const { value } of held) await value.release();
      expect(held).toHaveLength(1);
    });

    it('is left to a live process that has the last claim', async () => {
      await writeLock(processes.self());
      await writeChain([...chain, await readFile(join(directory, 'lock'), 'utf8')]);
      await expect(acquireLock(directory, processes, { id: '1' })).rejects.toThrow('in this process');
    });
  });

  it('is left to a live process that is taking it over', async () => {
    await kill(await startHolder());
    const leftover = await readFile(join(directory, 'lock'));
    await writeClaim(identityOf(await startNode()));

    await expect(acquireLock(directory, processes, { id: '1' })).rejects.toMatchObject({
      code: 'already-running',
    });
    expect(await readFile(join(directory, 'lock'))).toEqual(leftover);
  });

  it('is left to a process that has taken it over while this one looked whether its old holder lives', async () => {
    await kill(await startHolder());
    const leftover = await readFile(join(directory, 'lock'), 'utf8');
    const rival = JSON.stringify({ ...JSON.parse(leftover), ...processes.self() });
    const table: ProcessTable = {
      self: () => processes.self(),
      find: (pid) => {
        writeFileSync(join(directory, 'lock'), rival);
        return pid === process.pid ? processes.self() : undefined;
      },
    };

    await expect(acquireLock(directory, table, { id: '1' })).rejects.toMatchObject({
      code: 'already-running',
    });
    expect(await readFile(join(directory, 'lock'), 'utf8')).toBe(rival);
  });

  it('that changes while its heartbeat is awaited says nothing about the old one', async () => {
    const path = join(directory, 'lock');
    await writeFile(path, 'old');
    const result = waitForHeartbeat(path, Buffer.from('old'));
    await writeFile(path, 'new');
    expect(await result).toBe(false);
  });

  it('is lost if somebody deletes it', async () => {
    const lock = await acquireLock(directory, processes, { id: '1' });
    expect(await lock.isHeld()).toBe(true);
    await unlink(join(directory, 'lock'));
    expect(await lock.lost).toMatchObject({
      code: 'already-running',
      message: `${join(directory, 'lock')} was deleted or replaced, so another process may be using this data directory.`,
    });
    await lock.release();
  });

  it('that another process has taken is neither held, nor changed, nor released', async () => {
    const lock = await acquireLock(directory, processes, { id: '1' });
    const child = await startNode();
    await writeLock(identityOf(child));
    // The next heartbeat is far: whoever asks must look at the file.
    const nowMs = Date.now();
    vi.spyOn(Date, 'now').mockReturnValue(nowMs + DATA_LOCK_RECHECK_MS);
    expect(await lock.isHeld()).toBe(false);
    await expect(lock.update({ url: 'http://127.0.0.1:9' })).rejects.toMatchObject({
      code: 'already-running',
    });
    await lock.release();
    expect(await readLock(directory)).toMatchObject({ ...identityOf(child), token: TOKEN });
  });

  it('goes to one of many that find the same leftover at once', async () => {
    await kill(await startHolder());
    const names = [
      ['lock', 'leftover'],
      [`lock.${TOKEN}.socket`, 'leftover-socket'],
    ] as const;
    for (const [name, kept] of names) await rename(join(directory, name), join(directory, kept));
    for (let round = 0; round < 20; round++) {
      for (const [name, kept] of names) await link(join(directory, kept), join(directory, name));
      const attempts = Array.from({ length: 8 }, (_, number) =>
        acquireLock(directory, otherContainer, { id: String(number) }),
      );
      const results = await Promise.allSettled(attempts);
      const held = results.filter(
        (result): result is PromiseFulfilledResult<HeldLock> => result.status === 'fulfilled',
      );
      const refused = results.filter((result) => result.status === 'rejected');
      for (const { reason } of refused) expect(reason).toMatchObject({ code: 'already-running' });
      expect(held).toHaveLength(1);
      const lock = requirePresent(held[0], 'lock').value;
      expect(await readLock(directory)).toMatchObject({ token: lock.content.token });
      await lock.release();
    }
  });
});

describe.each([
  { name: 'the processes of this system', table: processes },
  { name: 'the processes that ps shows', table: createSystemProcessTable(PS_SOURCE) },
])('$name', ({ table }) => {
  it('has this process, the same each time', () => {
    expect(table.self().pid).toBe(process.pid);
    expect(table.self().startTime).not.toBe('unknown');
    expect(table.find(process.pid)).toEqual(table.self());
  });

  it('has a child until it ends', async () => {
    const child = await startNode();
    const pid = requirePresent(child.pid, 'pid');
    expect(table.find(pid)).toEqual(table.find(pid));
    expect(table.find(pid)?.pid).toBe(pid);
    child.kill('SIGKILL');
    await once(child, 'exit');
    expect(table.find(pid)).toBeUndefined();
  });

  it('has no process that was never there', () => {
    expect(table.find(999_999_999)).toBeUndefined();
  });

  it.runIf(existsSync('/bin/sh'))('does not count a zombie: it only waits for its parent to ask', async () => {
    const { line } = await startChild('/bin/sh', ['-c', '(exec sleep 0.05) & echo $!; exec sleep 60']);
    const pid = Number(line);
    await eventually('it is a zombie', () => (table.find(pid) === undefined ? true : undefined));
    // The pid is still taken: only a zombie can have both.
    expect(() => process.kill(pid, 0)).not.toThrow();
  });
});

it('finds a process by a signal where nothing lists them', async () => {
  const table = createSystemProcessTable(PID_SOURCE);
  expect(table.find(process.pid)).toEqual(table.self());
  const child = await startNode();
  const pid = requirePresent(child.pid, 'pid');
  expect(table.find(pid)?.pid).toBe(pid);
  child.kill('SIGKILL');
  await once(child, 'exit');
  expect(table.find(pid)).toBeUndefined();
});

describe('a process with a name full of spaces and parentheses', () => {
  it.runIf(process.platform === 'linux')('has its own start time all the same', async () => {
    const script = 'process.title = "a) S 1 (b"; console.log("up"); setInterval(() => {}, 1000)';
    const { child } = await startChild(process.execPath, ['-e', script]);
    const found = identityOf(child);
    expect(Number(found.startTime)).toBeGreaterThanOrEqual(Number(processes.self().startTime));
  });
});
