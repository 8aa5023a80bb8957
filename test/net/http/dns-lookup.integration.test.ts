import type { LookupAddress } from 'node:dns';
import { expect, it } from 'vitest';
import { createCachingLookup, getResolvedAddresses, lookUpHost } from '../../../src/net/http/dns-lookup.ts';

type Answer = (error: NodeJS.ErrnoException | null, found: LookupAddress[]) => void;

const FAILURE = Object.assign(new Error('No name server answers'), { code: 'EAI_AGAIN' });

it('the last addresses of a name are used while the name servers do not answer, or fail', async () => {
  const questions: Answer[] = [];
  const find = createCachingLookup((_name, _options, done) => void questions.push(done));
  const addressOf = (name: string): Promise<unknown> =>
    new Promise((resolve) => find(name, {}, (error, address) => resolve(error?.code ?? address)));

  const first = addressOf('a.example');
  questions.shift()?.(null, [{ address: '10.0.0.1', family: 4 }]);
  expect(await first).toBe('10.0.0.1');

  // The second question has no answer for a while, and then an error.
  expect(await addressOf('a.example')).toBe('10.0.0.1');
  questions.shift()?.(FAILURE, []);
  const third = addressOf('a.example');
  questions.shift()?.(FAILURE, []);
  expect(await third).toBe('10.0.0.1');

  const unknown = addressOf('b.example');
  questions.shift()?.(FAILURE, []);
  expect(await unknown).toBe('EAI_AGAIN');
});

it('the result of the latest lookup is available without another one', async () => {
  const address = await new Promise((resolve) => lookUpHost('localhost', {}, (_, found) => resolve(found)));
  expect(getResolvedAddresses('localhost')).toContain(address);
  expect(getResolvedAddresses('unknown.example')).toEqual([]);
});
