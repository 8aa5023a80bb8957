import { X509Certificate } from 'node:crypto';
import { copyFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { describeCutLifetimes } from '../../../src/cli/node/lifetime-notes.ts';
import { DAY_MS } from '../../../src/lib/time.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const ANN = { name: 'ann', role: 'admin', hosts: [], days: 365 } as const;

async function createSite() {
  vi.useFakeTimers({ toFake: ['Date', 'performance', 'setInterval'] });
  const startMs = Date.now();
  const directory = temporaryDirectory();
  /** Also lets the time pass after which credentials look at their files again. */
  const setDay = (day: number) => {
    vi.setSystemTime(startMs + day * DAY_MS);
    vi.advanceTimersByTime(5_000);
  };
  const toDay = (ms = 0) => Math.round((ms - startMs) / DAY_MS);
  const readLastDay = (file: string) => toDay(Date.parse(new X509Certificate(readFileSync(file)).validTo));
  return { directory, authority: await CertificateAuthority.create(directory), setDay, toDay, readLastDay };
}

function load(file: string) {
  const warnings: string[] = [];
  return { credentials: new Credentials([file], { warn: (text) => warnings.push(text) }), warnings };
}

describe('a certificate that the end of its CA cuts short', () => {
  it('is reported, and gets its lifetime back from a new CA, however often it was renewed', async () => {
    const { authority, setDay, readLastDay } = await createSite();
    const file = await authority.issueFile('ann', ANN);
    expect(describeCutLifetimes(authority, [file], undefined)).toBeUndefined();
    for (const day of [3_400, 3_630]) {
      setDay(day);
      expect(describeCutLifetimes(authority, await authority.renew(), 'ca')).toContain(
        'To replace the CA: raft tls renew ca --new-ca',
      );
      expect(readLastDay(file)).toBe(3_650);
    }

    const next = await authority.rotate();
    const onUnknownLifetime = vi.fn();
    expect(describeCutLifetimes(next, await next.renew(onUnknownLifetime), 'ca')).toBeUndefined();
    expect(readLastDay(file)).toBe(3_630 + 365);
    expect(onUnknownLifetime).not.toHaveBeenCalled();
  });

  it('gets no longer if its lifetime is not on record', async () => {
    const { authority, setDay, readLastDay } = await createSite();
    setDay(3_600);
    const file = await authority.issueFile('ann', { ...ANN, isLifetimeUnknown: true });
    setDay(3_630);
    await authority.renew();

    const onUnknownLifetime = vi.fn();
    await (await authority.rotate()).renew(onUnknownLifetime);
    expect(readLastDay(file)).toBe(3_650);
    expect(onUnknownLifetime.mock.calls).toMatchObject([[{ name: 'ann', days: 20 }]]);
  });

  it('makes the warning name the CA, and the date for its clients', async () => {
    const { authority, setDay } = await createSite();
    setDay(3_640);
    const { credentials, warnings } = load(await authority.issueFile('ann', ANN));

    expect(credentials.validity?.authority).toMatch(/^raft CA /);
    const date = new Date(authority.endsMs).toISOString().slice(0, 10);
    expect(warnings).toEqual([expect.stringMatching(`of the CA raft CA .*renew --new-ca.* before ${date}: `)]);
  });
});

it('a certificate that ends just before its CA gives its own date, and the advice for the CA', async () => {
  const { authority, setDay } = await createSite();
  setDay(3_265);
  const file = await authority.issueFile('ann', ANN);
  setDay(3_627.5);

  expect(load(file).warnings).toEqual([expect.stringMatching(/^The certificate in .* in 2 days\. Its CA .*--new-ca/)]);
});

it('after two replacements of a CA, clients have until the end of the oldest one that is still valid', async () => {
  const { authority, setDay, toDay } = await createSite();
  setDay(3_630);
  const second = await authority.rotate();
  expect(toDay(second.firstTrustEndsMs)).toBe(3_650);
  setDay(3_700);
  expect(toDay(second.firstTrustEndsMs)).toBe(3_630 + 3_650);
});

describe('credentials', () => {
  it('warn once a day in the last month, even if nothing uses them', async () => {
    const { authority, setDay } = await createSite();
    const { credentials, warnings } = load(await authority.issueFile('ann', ANN));

    const counts = [334, 336, 336.9, 337.1].map((day) => {
      setDay(day);
      return warnings.length;
    });
    expect(counts).toEqual([0, 1, 1, 2]);
    expect(warnings[0]).toMatch(/ann\.pem expires on .* in 28 days\. Where .*`raft tls renew`/);
    expect(credentials.validity?.authority).toBeUndefined();
  });

  it('that nothing uses do not miss their files', async () => {
    const { authority, setDay } = await createSite();
    const file = await authority.issueFile('ann', ANN);
    const { credentials, warnings } = load(file);
    rmSync(file);
    setDay(1);
    expect(warnings).toEqual([]);

    expect(credentials.identity.caller?.name).toBe('ann');
    expect(warnings).toEqual([expect.stringContaining('does not exist')]);
  });

  it('without a logger give a process warning', async () => {
    const { authority, setDay } = await createSite();
    const file = await authority.issueFile('ann', ANN);
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    setDay(366);
    const credentials = new Credentials([file]);
    expect(emitWarning).not.toHaveBeenCalled();
    setDay(366.1);
    expect(credentials.endsMs).toBeLessThan(Date.now());

    expect(emitWarning).toHaveBeenCalledWith(expect.stringContaining(`${file} expired on`), 'RaftWarning');
  });

  it.each([
    ['is not valid yet', 20, [365, 385]],
    ['has expired', -400, [365, 365]],
  ])('keep their certificate while the new one %s, but take the new CAs', async (_, issuedOn, lastDays) => {
    const { authority, setDay, toDay } = await createSite();
    const { credentials, warnings } = load(await authority.issueFile('ann', ANN));
    const next = await authority.rotate();
    setDay(issuedOn);
    await next.issueFile('ann', ANN);

    const seen = [10, 21].map((day) => {
      setDay(day);
      return toDay(credentials.endsMs);
    });
    expect(seen).toEqual(lastDays);
    expect(credentials.identity.roots).toHaveLength(2);
    expect(warnings).toEqual([expect.stringContaining('The previous one stays in use')]);
  });

  it('drop a certificate that the new CAs do not accept, even for one that is not valid yet', async () => {
    const { authority, setDay, toDay } = await createSite();
    const file = await authority.issueFile('ann', ANN);
    const { credentials } = load(file);
    const otherDirectory = temporaryDirectory();
    const other = await CertificateAuthority.create(otherDirectory);
    setDay(20);
    await other.issueFile('ann', ANN);
    copyFileSync(join(otherDirectory, 'ann.pem'), file);
    setDay(10);

    expect(toDay(credentials.endsMs)).toBe(385);
  });
});
