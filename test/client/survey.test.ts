import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeadlineError, Deadline } from '../../src/client/deadline.ts';
import {
  assertOneCluster,
  chooseWriteServer,
  computeResponseCounts,
  findClientRejection,
  getFirstContactGraceMs,
  type ServerReport,
  surveyServers,
} from '../../src/client/survey.ts';
import { OtherClusterError } from '../../src/client/transport/other-cluster-error.ts';
import { createUnexpectedStatusError } from '../../src/client/transport/response-outcome.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { member, statusOf } from '../cli/statuses.ts';

const members = [member('1'), member('2'), member('3'), member('4', { part: 'learner' })];
const answered = (server: string, id: string): ServerReport => ({
  server,
  type: 'status',
  status: statusOf(id, { members }),
});
const silent = (server: string): ServerReport => ({
  server,
  type: 'silent',
  isRefused: true,
  error: new RaftError('unreachable', 'Nobody listens there.'),
});

it.each([
  ['voters that the user did not name', [answered('a', '1')], '1 of 3 voters answered, 2 are needed'],
  ['a voter at two addresses once', [answered('a', '1'), answered('b', '1')], '1 of 3 voters answered, 2 are needed'],
  ['no learner', [answered('a', '1'), answered('b', '4')], '1 of 3 voters answered, 2 are needed'],
  ['no stray address', [answered('a', '1'), answered('b', '2'), silent('c'), silent('d')], '2 of 3 voters answered'],
  ['addresses, and no majority, if the voters are unknown', [silent('a')], '0 of 1 address answered'],
])('a timeout error counts %s', (_, reports, text) => {
  const deadline = { timeoutMs: 1_000, responseCounts: computeResponseCounts(reports, reports.length) };
  expect(createDeadlineError('read', deadline, undefined).message).toBe(`No leader within 1 s: ${text}.`);
});

describe('a survey in which the leader and a majority respond at once', () => {
  /** Returns the servers that are in the result, if the last one responds after `delayMs`. */
  async function survey(delayMs: number, graceMs: number): Promise<readonly string[]> {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const fetchReport = async (server: string): Promise<ServerReport> => {
      if (server === 'c') await new Promise((resolve) => setTimeout(resolve, delayMs));
      return { server, type: 'status', status: statusOf(server === 'a' ? '1' : '2') };
    };
    const reports = surveyServers(['a', 'b', 'c'], fetchReport, graceMs);
    await vi.runAllTimersAsync();
    return (await reports).map(({ server }) => server);
  }

  it('waits for a slower server on first contact, because it may belong to another cluster', async () => {
    expect(await survey(20, getFirstContactGraceMs(1_000))).toEqual(['a', 'b', 'c']);
  });

  it('does not wait for a hung server, or beyond a part of a short timeout, or once the cluster is known', async () => {
    expect(await survey(200, getFirstContactGraceMs(60_000))).toEqual(['a', 'b']);
    expect(await survey(20, getFirstContactGraceMs(80))).toEqual(['a', 'b']);
    expect(await survey(20, 0)).toEqual(['a', 'b']);
  });
});

describe('servers that refuse this client', () => {
  const refusing = (error: RaftError): ServerReport => ({ server: 'http://b', type: 'no-status', error });
  const other = refusing(new OtherClusterError('http://b', 'it belongs to cluster x'));
  const untrusted = refusing(new RaftError('not-permitted', 'The certificate has expired.'));
  const stranger = refusing(createUnexpectedStatusError('http://b', 404));
  const proxy = refusing(createUnexpectedStatusError('http://b', 502));

  it('end the wait only if they are most', () => {
    expect(findClientRejection([untrusted, untrusted, silent('http://c')])).toMatchObject({ isFinal: true });
    expect(findClientRejection([untrusted])).toMatchObject({
      error: { code: 'not-permitted' },
      isFinal: true,
    });
    expect(findClientRejection([untrusted, silent('http://c')])).toMatchObject({ isFinal: false });
    expect(findClientRejection([untrusted, answered('http://a', '1')])).toBeUndefined();
  });

  describe.each([
    ['a node of another cluster', other, 'http://b is a node of another cluster.'],
    ['an untrusted node', untrusted, 'The certificate has expired.'],
    ['another program', stranger, 'The server at http://b is not a Raft node (HTTP status 404).'],
    ['a proxy', proxy, 'http://b appears to be a proxy that cannot reach its node (HTTP status 502).'],
  ])('%s', (_, rejecting, cause) => {
    const status = statusOf('1', { role: 'follower', leaderId: null, members });
    const electing: ServerReport = { server: 'http://a', type: 'status', status };
    const paused = { ...silent('http://a'), isRefused: false };
    const down = silent('http://c');
    const atC = (report: ServerReport) => ({ ...report, server: 'http://c' });

    it('is not counted as an answer, and the timeout error names it', () => {
      const deadline = new Deadline(1_000, undefined);
      deadline.recordResponseCounts(computeResponseCounts([electing, rejecting, down], 3));
      // The deadline cuts the last survey short.
      deadline.recordResponseCounts(computeResponseCounts([electing], 3));

      expect(createDeadlineError('command', deadline, undefined).message).toBe(
        `No leader within 1 s: 1 of 3 voters answered, 2 are needed. ${cause} Nothing was written.`,
      );
    });

    it('is named whichever survey finds it, unless all nodes have answered since', () => {
      const [second, third] = [answered('http://b', '2'), answered('http://c', '3')];
      const deadline = new Deadline(1_000, undefined);
      const record = (...reports: ServerReport[]) => {
        deadline.recordResponseCounts(computeResponseCounts(reports, 3));
        return createDeadlineError('read', deadline, undefined).message;
      };

      record(electing, third);
      expect(record(electing, rejecting)).toBe(`No leader within 1 s: 2 of 3 voters answered. ${cause}`);
      expect(record(electing, second, third)).toBe('No leader within 1 s: 3 of 3 voters answered.');
    });

    it('gets no request while the others may elect a leader', () => {
      const starting = atC(refusing(new RaftError('stopping', 'This node is starting.')));

      expect(chooseWriteServer([electing, rejecting], false)).toBeUndefined();
      expect(chooseWriteServer([electing, rejecting, down], false)).toBeUndefined();
      expect(chooseWriteServer([paused, rejecting, down], false)).toBeUndefined();
      expect(chooseWriteServer([electing, rejecting, starting], false)).toBeUndefined();
    });

    it('gets the request, to surface its error, if most reject the client or the others are down', () => {
      expect(chooseWriteServer([electing, rejecting, atC(rejecting)], false)).toBe('http://b');
      expect(chooseWriteServer([silent('http://a'), rejecting, down], false)).toBe('http://b');
    });
  });

  it('are a mistake of the user if they belong to another cluster than the rest', () => {
    expect(() => assertOneCluster([answered('http://a', '1'), other])).toThrow('belong to different clusters');
    expect(() => assertOneCluster([other])).not.toThrow();
  });
});
