import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { getExitCode, getHttpStatus, isRaftErrorCode, type RaftErrorCode } from '../../src/lib/errors.ts';
import * as limits from '../../src/lib/limits.ts';
import { PEER_STREAM_ACCESS } from '../../src/net/http/http-server.ts';
import { ROLES } from '../../src/net/tls/roles.ts';
import { addOpenApiRoute } from '../../src/node/routes/openapi/document.ts';
import { createClientRoutes } from '../../src/node/routes/routes.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import { createPeerRoutes } from '../../src/raft/transport/http-wire.ts';
import { fakeService } from '../raft/transport/nodes.ts';
import { codeIn, ROOT, readDocument, tableIn, tableUnder } from './markdown.ts';

/** Every code of src/lib/errors.ts, read from the text of its union: a type leaves nothing behind at run time. */
function errorCodes(): readonly RaftErrorCode[] {
  const source = readFileSync(join(ROOT, 'src/lib/errors.ts'), 'utf8');
  return [...source.matchAll(/^ {2}\| '([a-z-]+)'/gm)].map(([, code = '']) => code).filter(isRaftErrorCode);
}

describe('the tables of errors', () => {
  it('in docs/reference/http.md have every code, with the status and the exit code of src/lib/errors.ts', () => {
    const rows = tableIn(readDocument('docs/reference/http.md'), 'errors');
    expect(rows.length).toBeGreaterThan(20);
    expect(rows.map(([code, status, exitCode]) => [code, status, exitCode])).toEqual(
      errorCodes().map((code) => [`\`${code}\``, String(getHttpStatus(code)), String(getExitCode(code))]),
    );
  });

  it('in docs/reference/output.md explain the exit code of every error', () => {
    const rows = tableUnder(readDocument('docs/reference/output.md'), '## Exit codes');
    const documented = rows.map(([exitCode]) => Number(exitCode));
    expect(documented).toEqual(expect.arrayContaining(errorCodes().map(getExitCode)));
  });
});

it('the table of problems in docs/troubleshooting.md has every code that raft top knows', () => {
  const source = readFileSync(join(ROOT, 'src/operate/health/overview.ts'), 'utf8');
  const union = source.slice(source.indexOf('export type ProblemCode')).split(';')[0] ?? '';
  const codes = [...union.matchAll(/\| '([a-z-]+)'/g)].map(([, code]) => code);
  expect(codes.length).toBeGreaterThan(5);
  const documented = tableIn(readDocument('docs/troubleshooting.md'), 'problems').flatMap(([cell = '']) =>
    codeIn(cell),
  );
  expect(documented.toSorted()).toEqual(codes.toSorted());
});

it('the table of metrics in docs/reference/output.md has every metric that a node serves', () => {
  const source = readFileSync(join(ROOT, 'src/node/routes/metrics.ts'), 'utf8');
  const names = [...source.matchAll(/'raft_([a-z_]+)'/g)].map(([, name]) => name);
  expect(names.length).toBeGreaterThan(20);
  const rows = tableUnder(readDocument('docs/reference/output.md'), '## Metrics');
  expect(rows.flatMap(([, cell = '']) => codeIn(cell)).toSorted()).toEqual(names.toSorted());
});

/** A limit as docs/reference/limits.md writes it. */
function written(name: string, value: number): string {
  if (/_MS(_|$)/.test(name)) return value >= 86_400_000 ? `${value / 86_400_000} days` : `${value / 1000} s`;
  if (!name.includes('_BYTES_')) return value.toLocaleString('en');
  if (value < 2 ** 10) return `${value} bytes`;
  return value % 2 ** 20 === 0 ? `${value / 2 ** 20} MiB` : `${value / 2 ** 10} KiB`;
}

describe('the limits of docs/reference/limits.md', () => {
  const values = new Map<string, unknown>(Object.entries(limits));

  for (const [what, limit, name = ''] of tableUnder(readDocument('docs/reference/limits.md'), '## Sizes')) {
    it(`say of "${what}" what src/lib/limits.ts says`, () => {
      const constant = codeIn(name)[0] ?? '';
      const value = Number(values.get(constant));
      expect(limit?.replace(' items', '')).toBe(written(constant, value));
    });
  }
});

/** The requests that a node serves, by the role that they need. */
function requestsByRole(): ReadonlyMap<string, readonly string[]> {
  const node = { clusterId: '', incarnation: '', version: '', pid: 0, machine: 'kv' };
  const users = createClientRoutes({ service: fakeService({}), node });
  const served = addOpenApiRoute([...createPeerRoutes(nodeId('1'), () => {}, 1_000), ...users], '');
  const routes = [...served, PEER_STREAM_ACCESS];
  const roles = new Map<string, string[]>();
  for (const { method, path, role } of routes) {
    const requests = roles.get(role ?? '(none)') ?? [];
    roles.set(role ?? '(none)', [...requests, `${method} ${path}`]);
  }
  return roles;
}

it('the table of roles in docs/reference/http.md has every request that a node serves', () => {
  const documented = tableIn(readDocument('docs/reference/http.md'), 'roles').map(([role, requests = '']) => [
    role?.replaceAll('`', ''),
    codeIn(requests).toSorted(),
  ]);
  const served = ['(none)', ...ROLES].map((role) => [role, requestsByRole().get(role)?.toSorted()]);
  expect(documented).toEqual(served);
});
