import { expect, it } from 'vitest';
import { defineMachine, startNode } from '../../../src/index.ts';

const bare = { name: 'm', state: () => ({}), commands: { run() {} } };
const schema = { '~standard': { validate: (value: unknown) => ({ value }) } };
const v1 = { ...bare, schemas: { run: schema }, timers: { run: () => undefined } };
const v2 = { ...bare, version: 2, previous: v1 };

const define = (fields: object) => () => defineMachine({ ...bare, ...fields });

it('refuses a dropped schema or timer until it is back or its command is gone', () => {
  expect(define(v2)).toThrow('run, but drops the schema that it has in version 1');
  expect(define({ ...v2, schemas: v1.schemas })).toThrow('drops the timer');
  expect(define({ version: 3, previous: v2 })).toThrow('drops the schema');
  expect(define({ ...v1, version: 3, previous: v2 })).not.toThrow();
  expect(define({ ...v2, commands: { other() {} } })).not.toThrow();
});

it.each(['timer', 'Timers', 'timres', 'shemas', 'query', 'migration', 'verison'])('refuses the key %s', (key) => {
  expect(define({ [key]: {} })).toThrow(new RegExp(`unknown key "${key}"\\. Did you mean "\\w+"\\?$`));
});

it('refuses any other key, also in an earlier version, unless it is undefined', () => {
  expect(define({ description: 1 })).toThrow('The keys are name, version,');
  expect(define({ version: 2, previous: { ...bare, stats: 1 } })).toThrow('in version 1, it has the unknown key');
  expect(define({ description: undefined })).not.toThrow();
});

it.each(['autojoin', 'auto_join', 'peer', 'tsl', 'electionTimeout', 'machines'])(
  'refuses the option %s',
  async (key) => {
    await expect(startNode({ dataDir: '', [key]: 1 })).rejects.toThrow('Did you mean');
  },
);

it.each(['pid', 'ip', 'ttl', 'game', 'leader', 'listener', 'cluster'])('does not take %s for a typo', async (key) => {
  await expect(startNode({ dataDir: '', [key]: 1 })).rejects.toMatchObject({
    code: 'usage',
    message: `startNode has no option "${key}".`,
  });
});
