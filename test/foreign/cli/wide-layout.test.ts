import { expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { showFile } from '../../cli/tui/inspector/show-file.ts';
import { fixturePath } from '../support/fixtures.ts';

it('masks secrets in the bytes, and says that their offsets have moved', async () => {
  const frame = await showFile(await locateAnyLog(fixturePath('etcd/kubernetes')), '29Gx', 70);
  const hex = [...frame.matchAll(/│ [0-9a-f]{8}((?: +[0-9a-f]{2})+) {2}/g)].map(([, bytes]) => bytes).join('');
  const dumped = Buffer.from(hex.replaceAll(' ', ''), 'hex').toString('latin1');
  expect(dumped).toContain('/registry/secrets/default/db');
  expect(dumped + frame).not.toContain('throwaway');
  expect(frame).toContain('later offsets differ');
});
