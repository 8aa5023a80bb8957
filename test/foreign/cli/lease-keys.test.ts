import { expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { open } from '../../cli/tui/inspector/open-screen.ts';
import { fixturePath } from '../support/fixtures.ts';

it.each([
  ['a lease of etcd', 'etcd/mixed', 'revoke lease'],
  ['a session of Consul', 'consul-kv', 'destroy'],
])('names the keys of %s', async (_, fixture, pattern) => {
  const screen = await open(await locateAnyLog(fixturePath(fixture)), `&${pattern}<enter>g<enter>`);

  expect(screen.frame).toMatch(/^│ keys? +".*effect .*(lease|session)/ms);
});
