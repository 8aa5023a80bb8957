import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { summarizeCommand } from '../../../src/foreign/hashicorp/describe-entry.ts';
import { RAFT_BOLTDB } from '../../../src/foreign/hashicorp/format.ts';
import { readForeign } from '../support/read-foreign.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures/raft-boltdb');

describe.each(['server-1', 'server-4'])('the log of hashicorp/raft on %s', (server) => {
  const bytes = readFileSync(join(FIXTURES, `${server}.db`));
  const [summary = {}, ...expected] = readFileSync(join(FIXTURES, `${server}.ndjson`), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));

  it('has the entries that hashicorp/raft reads, and the same term and vote', () => {
    const { entries, problems, reader } = readForeign(RAFT_BOLTDB, bytes);
    const found = entries.map(({ index, term, command }) => [
      Number(index),
      Number(term),
      Buffer.from(command).toString('base64'),
    ]);
    expect(found).toEqual(expected.map(({ index, term, data }) => [index, term, data]));
    expect(problems).toEqual([]);
    expect(reader.metadata).toEqual({
      servers: reader.metadata.servers,
      term: BigInt(summary.currentTerm),
      votedFor: summary.lastVoteTerm === summary.currentTerm ? summary.lastVoteCandidate : undefined,
      removed: false,
    });
  });

  it('describes its configurations', () => {
    const { entries } = readForeign(RAFT_BOLTDB, bytes);
    const configurations = entries.filter(({ foreign }) => foreign?.payload.shownKind === 'configuration');
    expect(configurations.map(({ foreign }) => foreign?.payload.description).at(-1)).toBe(
      'voter server-1 at 10.0.0.1:8300, voter server-2 at 10.0.0.2:8300, voter server-3 at 10.0.0.3:8300',
    );
  });
});

it('shows the commands of Consul in words, and the keys that they change', () => {
  const { entries } = readForeign(RAFT_BOLTDB, readFileSync(join(FIXTURES, 'consul.db')));
  const payloads = entries.flatMap(({ foreign }) => foreign?.payload ?? []);
  expect(payloads.slice(6).map(({ description }) => description)).toEqual([
    'KV: set "config/1" = "value1"',
    'KV: set "config/2" = "value2"',
    'KV: set "config/3" = "value3"',
    'KV: delete "config/2"',
    'transaction: set "txn/a" = "a"; delete "config/1"',
  ]);
  expect(payloads.at(-1)?.changes).toEqual([
    { op: 'set', key: 'txn/a', value: 'a' },
    { op: 'delete', key: 'config/1', value: '' },
  ]);
  expect(payloads[4]?.description).toMatch(/^register: \{"Address":"127.0.0.1"/);
});

it('shows the paths that Vault writes', () => {
  // The entry of `vault kv put`, with an encrypted value.
  const command =
    'CmkIAhoybG9naWNhbC8zNGIyNWEzNy0zNmUyLWMwZTEtYTM4OS00YzgyYTE5OTBhYWYvYXBwLzIiMQAAAAEC3Sp3HZA0Jx8OHCurqUswoyRdY4Z3i792PPvZG41NPrJG7APooVUeObL9sms=';
  expect(summarizeCommand(Buffer.from(command, 'base64')).description).toBe(
    'put "logical/34b25a37-36e2-c0e1-a389-4c82a1990aaf/app/2" = 49 bytes',
  );
});

it('says that the last entries may be missing if a copy of the metadata is damaged', () => {
  const bytes = readFileSync(join(FIXTURES, 'consul.db'));
  bytes[40] = 0xff;
  const { entries, problems } = readForeign(RAFT_BOLTDB, bytes);
  expect(entries.length).toBeGreaterThanOrEqual(10);
  expect(problems.map(({ kind, fatal }) => [kind, fatal])).toEqual([['damaged-page', false]]);
});
