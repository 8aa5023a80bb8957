import { describe, expect, it } from 'vitest';
import type { Surroundings } from '../../../../src/operate/advice/wording.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { findProblems, statsWith, threeNodes } from '../reports.ts';

const DAY_MS = 86_400_000;
const { atMs } = statsWith();

/** The problems of three nodes whose certificates were issued for `days`, and have so many left; null without one. */
function problems(days: number, left: readonly (number | null)[], place: Partial<Surroundings> = {}, ca = {}) {
  const answers = threeNodes().map(({ url, response }, at) => {
    const leftDays = left[at] ?? null;
    if (response.type !== 'report' || leftDays === null) return { url, response };
    const endsMs = atMs + leftDays * DAY_MS;
    const certificate = { startsMs: endsMs - days * DAY_MS, endsMs, ...ca };
    return { url, response: { ...response, report: { ...response.report, certificate } } };
  });
  return findProblems(buildObservation(answers, { knownNodes: [] }, 0), { isLocal: false, ...place });
}

describe('a certificate', () => {
  it('of a year is reported in its last month, with the command that renews it', () => {
    expect(problems(365, [31, 31, null])).toEqual([]);
    expect(problems(365, [31, 12.5, null])).toMatchObject([
      {
        code: 'certificate-expires',
        message: expect.stringMatching(/^The certificate of \S+ expires in 12 days\.$/),
        suggestions: [expect.stringMatching(/^raft tls renew {3}# /)],
      },
    ]);
  });

  it('that is renewed every few days is reported in its last third', () => {
    expect(problems(9, [4, 4, 4])).toEqual([]);
    expect(problems(9, [4, 2, 4])).toHaveLength(1);
  });

  it('is one problem together with those that expire at the same time', () => {
    const [problem, ...others] = problems(365, [0.5, 1, 1], { tlsDirectory: '/my data/tls' });

    expect(others).toEqual([]);
    expect(problem?.nodes).toHaveLength(3);
    expect(problem?.message).toMatch(/^The certificates of .* expire soon: the first expires today\.$/);
    expect(problem?.suggestions).toEqual(["raft tls renew '/my data/tls'"]);
    expect(problems(365, [-1, null, null])[0]?.message).toMatch(/ has expired\.$/);
  });
});

it.each([
  ['raft CA 0a1b2c3d', /^raft tls renew --new-ca {3}# then copy the new files /],
  ['Example Root', /^Renew the CA's certificate/],
])('the end of the CA %s has its own advice, with a date for the clients', (authority, step) => {
  const date = new Date(atMs + 12 * DAY_MS).toISOString().slice(0, 10);
  expect(problems(3_650, [12, null, null], {}, { authority })).toMatchObject([
    {
      message: expect.stringContaining(`the CA ${authority}`),
      suggestions: [expect.stringMatching(step), expect.stringContaining(`before ${date}`)],
    },
  ]);
});
