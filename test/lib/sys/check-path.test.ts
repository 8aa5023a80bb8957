import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkDataDirectory, checkDestination } from '../../../src/lib/sys/check-path.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { parseAs } from './parse-as.ts';

it.each([
  '~/data',
  '~ann/data',
  '"/srv/data"',
  "'/srv/data'",
  '$HOME/raft',
  '/srv/$(POD_NAME)',
  '%APPDATA%/raft',
  '/srv/data # the big disk',
  '/srv/data\r',
  '/srv/data ',
])('refuses %j, unless it follows ./', (path) => {
  expect(() => checkDestination(path)).toThrow('which raft does not expand');
  expect(checkDestination(`./${path}`)).toBe(`./${path}`);
});

it.each(['data', '/srv/data~', "/srv/ann's data", '/srv/disk#2', '/srv/100%'])('accepts %j', (path) => {
  expect(checkDestination(path)).toBe(path);
});

it('does not print a key that was passed as a path', () => {
  const key = '"-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMGByqGSM49\n-----END PRIVATE KEY-----"';
  expect(() => checkDestination(key)).toThrow(/^(?!.*MIGH)/s);
});

it('accepts a directory that exists, and a plain name in it', () => {
  const path = join(temporaryDirectory(), '$HOME');
  expect(() => checkDataDirectory(path)).toThrow('which raft does not expand');
  mkdirSync(path);
  for (const each of [path, join(path, 'node1')]) expect(checkDataDirectory(each)).toBe(each);
});

it.each([
  'raft@2027-01-04T01:45:00+00:00.snap',
  'prod@2027-01-04T23:59',
  'node1@01:45.ndjson',
  'raft@4-Jan-2027_1:45pm.snap',
  'raft@2027010401:45',
  'raft@2027-01-24:01:45:00.snap',
  'raft@20270124:0145.snap',
  'raft@Jan-04-2027_01:45.snap',
  'raft@nightly-01:45:00.snap',
  'raft@2027.01.04.01:45/node1',
])('takes %j for a name with a time of day', (path) => {
  expect(checkDestination(path)).toBe(path);
});

it.each([
  's3:/bucket',
  'nas:backups/raft',
  'nas:',
  'nas:~/raft',
  'nas:2027-01-04.snap',
  '10.0.0.5:04.snap',
  'me@[fd00::1]:raft',
  'me@nas01:22/raft',
  'me@backup-01:04-01-2027.snap',
  'host:/srv/b',
  'me@10.0.0.1:backups',
  's3://bucket/raft-2027-01-04.snap',
  's3://bucket/raft@01:45.snap',
  'me@10.0.0.5:2027-01-04.snap',
  'me@10.0.0.12:04-01-2027.snap',
  'me@nas-1:2027-01-04.snap',
  'me@nas-42:04.snap',
  'me@nas:raft@01:45.snap',
])('refuses the destination %j', (path) => {
  expect(() => checkDestination(path)).toThrow('raft writes only to local paths');
});

it.each(['./s3://bucket', 'C://data', 'backup-12:00', 'backups/nas:raft'])(
  'takes the destination %j for a path',
  (path) => {
    expect(checkDestination(path)).toBe(path);
  },
);

/** Parses `text` as the value of one argument or flag of the command in `src/commands/<file>.ts`. */
it.each([
  ['backup/index', 'backup', 's3://'],
  ['snapshot/save', 'file', 'gs://'],
  ['snapshot/restore', 'output', 'file://'],
  ['cluster/up', 'dir', 'S3://'],
  ['node/run', 'data-dir', 'nfs://'],
  ['tls/init', 'directory', 'git+ssh://'],
  ['log/export', 'output', 'https://'],
  ['top', 'record', 'sftp://'],
  ['top', 'html', 'ftp://'],
  ['chaos', 'history', 'smb://'],
  ['chaos', 'record', 'az://'],
  ['simulate', 'record', 'hdfs://'],
])('%s refuses an address as its %s', async (file, name, scheme) => {
  await expect(parseAs(file, name, `${scheme}bucket/raft`)).rejects.toMatchObject({
    code: 'usage',
    message: `raft writes only to local paths, not to ${scheme} addresses.`,
  });
});

it.each([
  ['backup/verify', 'backup'],
  ['top', 'replay'],
])('%s only reads its %s, so an address stays a missing file', async (file, name) => {
  expect(await parseAs(file, name, 's3://bucket/raft')).toBe('s3://bucket/raft');
});
