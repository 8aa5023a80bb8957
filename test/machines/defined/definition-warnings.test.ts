import { expect, it, vi } from 'vitest';
import { startNode, testMachine } from '../../../src/index.ts';
import { listOptionWarnings } from '../../../src/node/start-options.ts';

const bare = { name: 'm', state: () => ({}), commands: { run() {} } };
const schema = { '~standard': { validate: (value: unknown) => ({ value }) } };
const v1 = { ...bare, schemas: { run: schema }, timers: { run: () => undefined } };
const v2 = { ...bare, version: 2, previous: v1 };
const DROPPED = ['schema', 'timer'].map((part) =>
  expect.stringContaining(`run, but drops the ${part} that it has in version 1`),
);

function collectWarnings(fields: object): unknown[] {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  testMachine({ ...bare, ...fields });
  return warn.mock.calls.map(([message]) => message);
}

it('warns of a dropped schema or timer until it is back or its command is gone', () => {
  expect(collectWarnings(v2)).toEqual(DROPPED);
  expect(collectWarnings({ version: 3, previous: v2 })).toEqual(DROPPED);
  expect(collectWarnings({ ...v1, version: 3, previous: v2 })).toEqual([]);
  expect(collectWarnings({ ...v2, commands: { other() {} } })).toEqual([]);
});

it.each(['timer', 'Timers', 'timres', 'shemas', 'query', 'migration', 'verison'])('warns of the key %s', (key) => {
  expect(collectWarnings({ [key]: {} })).toEqual([expect.stringContaining(`ignores the key "${key}"`)]);
});

it.each(['autojoin', 'auto_join', 'peer', 'tsl', 'electionTimeout', 'machines'])('warns of the option %s', (key) => {
  expect(listOptionWarnings({ [key]: 1 })).toEqual([expect.stringContaining('Did you mean')]);
});

it("accepts the program's own keys", () => {
  expect(collectWarnings({ stats: 1, states: 1, examples: 1, description: 1 })).toEqual([]);
});

it.each(['pid', 'ip', 'ttl', 'game', 'leader', 'listener', 'cluster'])('does not take %s for a typo', (key) => {
  expect(listOptionWarnings({ [key]: 1 })).toEqual([`startNode ignores the key "${key}".`]);
});

it('warns before startNode checks its options', async () => {
  const warnings: string[] = [];
  const logger = { info() {}, warn: (message: string) => void warnings.push(message) };
  const options = { machine: v2, dataDir: '', datadir: 'data', logger };
  await expect(startNode(options)).rejects.toThrow('needs a dataDir');
  expect(warnings).toEqual(['startNode ignores the key "datadir". Did you mean "dataDir"?', ...DROPPED]);
});
