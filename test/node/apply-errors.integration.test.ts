import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import {
  type ApplyFunction,
  createClient,
  createServer,
  httpPeer,
  httpTransport,
  type Server,
} from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** The client gives up so late that the test would fail before. */
const FAR_MS = 600_000;

interface Started {
  readonly server: Server;
  readonly url: string;
  readonly warnings: readonly string[];
}

/** Servers of one cluster, one for each function, with their data in `directory`. */
async function start(
  directory: string,
  applies: readonly ApplyFunction[],
  { isRestart = false } = {},
): Promise<readonly Started[]> {
  const started = await Promise.all(
    applies.map(async (apply, at) => {
      const warnings: string[] = [];
      const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
      const id = String(at + 1);
      const server = createServer({ id, dataDir: join(directory, id), apply, logger });
      onTestFinished(() => server.stop());
      return { server, url: await httpTransport(server, { port: 0 }), warnings };
    }),
  );
  const peers = isRestart ? [] : await Promise.all(started.map(({ url }) => httpPeer(url)));
  if (!isRestart) for (const { server } of started) server.setConfiguration(peers);
  await Promise.all(started.map(({ server }) => server.start()));
  return started;
}

/** The position of the leader, once all know it. */
function leaderAmong(servers: readonly Started[]): Promise<number> {
  return eventually('all know the leader', () => {
    const at = servers.findIndex(({ server }) => server.status().role === 'leader');
    const isKnown = servers.every(({ server }) => server.status().leaderId === servers[at]?.server.id);
    return at === -1 || !isKnown ? undefined : at;
  });
}

function clientOf(servers: readonly Started[]) {
  const client = createClient({ servers: servers.map(({ url }) => url), timeoutMs: FAR_MS });
  onTestFinished(() => client.close());
  return client;
}

/**
 * Plain JavaScript can return anything. `indexes` gets the index of each call, which a test cannot know before: a new
 * cluster appends the entry for its level at a time of its own.
 */
function untyped(apply: () => unknown, indexes: number[]): ApplyFunction {
  return (index) => {
    indexes.push(index);
    return apply() as Uint8Array;
  };
}

function fails(): never {
  throw new Error('boom');
}

it.for<readonly [string, () => unknown, string]>([
  ['throws', fails, 'threw "boom"'],
  ['returns text', () => 'text', 'returned a string'],
  ['returns nothing', () => {}, 'returned nothing'],
  ['is async', async () => fails(), 'returned a promise'],
])('an apply that %s is reported to the client at once, and in the log', async ([, apply, what]) => {
  const indexes: number[] = [];
  const [one] = await start(temporaryDirectory(), [untyped(apply, indexes)]);
  if (one === undefined) return expect.unreachable();
  const error = await clientOf([one])
    .command('x')
    .catch((error: unknown) => error);
  expect(indexes).toHaveLength(1);
  const message = new RegExp(`^apply ${what} for the command at index ${indexes[0]},`);
  expect(error).toMatchObject({
    code: 'outcome-unknown',
    message: expect.stringMatching(message),
    suggestions: [expect.any(String), expect.stringContaining('Do not send the command again')],
    cause: { code: 'machine-error' },
  });
  expect(await one.server.stopped).toMatchObject({ code: 'machine-error' });
  expect(one.warnings).toEqual([expect.stringMatching(message)]);
  if (apply === fails) expect(one.warnings[0]).toMatch(/at .*fails \(/);
});

it('an apply that overflows the stack gets advice about the stack, not about invalid commands', async () => {
  const recurse = (): number => recurse() + 1;
  const [one] = await start(temporaryDirectory(), [untyped(recurse, [])]);
  if (one === undefined) return expect.unreachable();
  await expect(clientOf([one]).command('x')).rejects.toMatchObject({
    suggestions: [expect.stringContaining('more stack or memory'), expect.any(String)],
  });
});

it('an apply that builds too long a string is not told to add memory', async () => {
  const [one] = await start(temporaryDirectory(), [untyped(() => ''.padEnd(2 ** 32), [])]);
  if (one === undefined) return expect.unreachable();
  await expect(clientOf([one]).command('x')).rejects.toMatchObject({
    suggestions: [expect.stringMatching(/^More memory does not raise this limit/), expect.any(String)],
  });
});

it('a caller in the process, and the client of a series, hear of it too', async () => {
  const indexes: number[] = [];
  const [one] = await start(temporaryDirectory(), [untyped(fails, indexes)]);
  if (one === undefined) return expect.unreachable();
  await leaderAmong([one]);
  const first = one.server.command(Buffer.from('x'));
  const behind = one.server.command(Buffer.from('y'));
  await Promise.allSettled([first, behind]);
  await expect(first).rejects.toMatchObject({
    code: 'outcome-unknown',
    cause: { code: 'machine-error', cause: { message: 'boom' } },
  });
  await expect(behind).rejects.toMatchObject({
    code: 'outcome-unknown',
    message: expect.stringContaining(`because apply failed for the command at index ${indexes[0]}`),
  });
  const apply: ApplyFunction = (_, command) => (String(command) === 'bad' ? fails() : command);
  const [two] = await start(temporaryDirectory(), [(index, command) => apply(index, Buffer.from(command))]);
  if (two === undefined) return expect.unreachable();
  const answers: string[] = [];
  const series = async () => {
    for await (const { response } of clientOf([two]).commands(['good', 'bad', 'late']))
      answers.push(Buffer.from(response).toString());
  };
  await expect(series()).rejects.toMatchObject({
    code: 'outcome-unknown',
    cause: { code: 'machine-error' },
  });
  expect(answers).toEqual(['good']);
});

it('a server fails at the command again until apply is fixed, and then applies it once', async () => {
  const directory = temporaryDirectory();
  const indexes: number[] = [];
  const [first] = await start(directory, [untyped(fails, indexes)]);
  if (first === undefined) return expect.unreachable();
  const sent = clientOf([first]).command('x');
  await Promise.allSettled([sent, first.server.stopped]);
  const place = `index ${indexes[0]},`;
  await expect(sent).rejects.toThrow(place);

  const [second] = await start(directory, [untyped(fails, indexes)], { isRestart: true });
  expect(await second?.server.stopped).toMatchObject({ message: expect.stringContaining(place) });
  expect(second?.warnings).toEqual([expect.stringContaining(place)]);

  const applied: string[] = [];
  const corrected: ApplyFunction = (index, command) => {
    applied.push(`${index} ${Buffer.from(command)}`);
    return command;
  };
  const [third] = await start(directory, [corrected], { isRestart: true });
  if (third === undefined) return expect.unreachable();
  await clientOf([third]).command('y');
  expect(applied).toEqual([`${indexes[0]} x`, expect.stringMatching(/^\d+ y$/)]);
});

it('if apply fails only on the leader, the others apply the command once, and the client is told', async () => {
  const applied = [0, 0, 0];
  let broken: number | undefined;
  const servers = await start(
    temporaryDirectory(),
    applied.map((_, at) => (_index, command) => {
      if (at === broken) fails();
      applied[at] = (applied[at] ?? 0) + 1;
      return command;
    }),
  );
  broken = await leaderAmong(servers);
  // Through a follower, which forwards it.
  const others = servers.filter((_, at) => at !== broken);
  await expect(others[0]?.server.command(Buffer.from('x'))).rejects.toMatchObject({
    code: 'outcome-unknown',
    cause: { code: 'machine-error' },
  });
  const client = clientOf(others);
  await client.command('y');
  await eventually(
    'both have applied both',
    () => others.every(({ server }) => server.status().lastApplied === server.status().lastIndex) || undefined,
  );
  expect(applied.filter((_, at) => at !== broken)).toEqual([2, 2]);
});
