import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { formatUndeleteCommand } from '../../../src/foreign/etcd/etcd-text.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { Inspected } from '../../cli/tui/inspected.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const WAL = gunzipSync(readFileSync(join(import.meta.dirname, '../../../examples/etcd/namespace-deleted.wal.gz')));

async function open(keys: string, size = { columns: 80, rows: 24 }): Promise<Inspected> {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, '0000000000000000-0000000000000000.wal'), WAL);
  const inspector = await Inspected.open(await locateAnyLog(directory), size, 'my data');
  onTestFinished(() => inspector.close());
  await inspector.press(keys);
  return inspector;
}

it.each([
  ['written', 835],
  ['deleted', 960],
])('shows and copies a %s object as YAML, with its secrets masked', async (_, index) => {
  const inspector = await open(`${index}G`, { columns: 160, rows: 50 });
  expect(inspector.frame).toMatch(/│ kind: Deployment .*\n.*│ metadata: /);
  const { metadata, spec } = parse((await inspector.copy('y')) ?? '');
  expect(metadata).not.toHaveProperty('managedFields');
  expect(spec.template.spec.containers[0].env).toContainEqual({ name: 'API_TOKEN', value: '(masked)' });
});

it.each(['', '<enter><enter>'])('lists times and authors, with or without the details (%s)', async (keys) => {
  expect((await open(`${keys}960G`)).frame).toMatch(
    /959 {2}~\d\d:\d\d:36 {2}kube-contro… {2}put "…\/persistentvolumes\/pv-db"/,
  );
});

it('shows the undelete command, but not for a put, a rejected delete or an Event', async () => {
  const inspector = await open('960G');
  expect(inspector.frame).toContain("raft log undelete 'my data' deployments/web -n shop --output web.yaml");
  for (const keys of ['835G', '826G', '&^delete "/registry/events<enter>']) {
    await inspector.press(keys);
    expect(inspector.frame).not.toContain('undelete');
  }
});

it('limits the command to this deletion if the object was created again', () => {
  const change = {
    index: '1',
    term: '1',
    time: '2026-12-25T20:36:36.000Z',
    op: 'delete',
    caller: null,
    before: null,
    after: null,
  };
  const history = {
    type: 'changes',
    key: '/tenant/example.com/widgets/shop/w',
    change,
    previous: undefined,
    next: change,
    isReading: false,
  } as const;
  expect(formatUndeleteCommand(history, ['/tenant'], ['data'])).toContain(
    `widgets.example.com/w -n shop --until ${change.time} --etcd-prefix /tenant`,
  );
});

it('keeps a deleted Secret masked, and asks undelete for it', async () => {
  const inspector = await open('&^delete "/registry/secrets<enter>');
  expect(await inspector.copy('y')).toBe('(masked)');
  expect(await inspector.copy('Y')).toContain('--secrets');
});

it('hides leases with one key, together with a negated filter', async () => {
  const inspector = await open('818GL');
  expect(inspector.at).toBe('819');
  await inspector.press('&!pods<enter>818G');
  expect(inspector.at).toBe('822');
  await inspector.press('5G');
  expect(inspector.at).toBe('5');
  await inspector.press('L818G');
  expect(inspector.at).toBe('818');
});

it('offers only the keys that do something', async () => {
  const inspector = await open('', { columns: 160, rows: 50 });
  expect(inspector.frame).toContain('L hide leases');
  expect(inspector.frame).not.toMatch(/s state|e damage|c next change/);
  await inspector.press('?');
  expect(inspector.frame).not.toContain('key-value state');
});
