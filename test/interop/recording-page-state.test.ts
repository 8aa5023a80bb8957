import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { gunzipSync } from 'node:zlib';
import type { Browser, Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { recordSeed } from '../../src/cli/trials/record-seed.ts';
import type { ClusterOverview, Problem } from '../../src/operate/health/overview.ts';
import { renderRecordingPage } from '../../src/operate/recording/page/page.ts';
import { buildPageData, type PageData } from '../../src/operate/recording/page/page-data.ts';
import { readRecording } from '../../src/operate/recording/read-recording.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { launchChromium } from './chromium.ts';

interface Moment {
  readonly event: string;
  readonly sentence: string;
  /** The state that the diagram shows for each node. */
  readonly diagram: Readonly<Record<string, string>>;
}

async function openPage(browser: Browser, data: PageData, width = 1_200): Promise<Page> {
  const file = join(temporaryDirectory(), 'page.html');
  writeFileSync(file, renderRecordingPage(data));
  const page = await browser.newPage({ viewport: { width, height: 740 } });
  page.setDefaultTimeout(60_000);
  await page.goto(pathToFileURL(file).href);
  return page;
}

type AddProblems = (overview: ClusterOverview) => readonly Problem[];

async function readPageData(file: string, addProblems: AddProblems = () => []): Promise<PageData> {
  const { header, overviews } = await readRecording(file);
  return buildPageData(
    header,
    overviews.map((each) => ({ ...each, problems: [...addProblems(each), ...each.problems] })),
  );
}

function readFixture(name: string, addProblems?: AddProblems): Promise<PageData> {
  const file = join(temporaryDirectory(), 'fixture.ndjson');
  writeFileSync(file, gunzipSync(readFileSync(join(import.meta.dirname, `../fixtures/page/${name}.ndjson.gz`))));
  return readPageData(file, addProblems);
}

async function simulateSeed(seed: number, durationMs = 4_000): Promise<PageData> {
  const file = join(temporaryDirectory(), 'seed.ndjson');
  await recordSeed(file, { seed, nodes: 5, durationMs });
  return await readPageData(file);
}

/** Selects each event in turn. The page's own script does it, because a real click on each would take minutes. */
function selectEachEvent(page: Page): Promise<readonly Moment[]> {
  return page.evaluate(`Array.from(document.querySelectorAll('#story a'), (link) => {
    link.addEventListener('click', (event) => event.preventDefault());
    link.click();
    const states = Array.from(document.querySelectorAll('#circle title'), (each) => each.textContent.split(': '));
    const sentence = document.querySelector('#remark').textContent;
    return { event: link.lastChild.textContent, sentence, diagram: Object.fromEntries(states) };
  })`);
}

const NAMES = String.raw`(node\d+(?:(?:, | and )node\d+)*)(?:, the previous leader,)?`;
const CLAIMS: readonly (readonly [pattern: string, states: readonly string[]])[] = [
  [`${NAMES} (?:is|are) down`, ['down']],
  [`${NAMES} (?:is|are) restarting`, ['restarted']],
  [`${NAMES} (?:is|are) paused`, ['paused']],
  [`${NAMES} (?:is|are) starting`, ['starting']],
  [`${NAMES} (?:has|have) no contact`, ['no contact']],
  [`${NAMES} (?:is|are) running`, ['leader', 'follower', 'no contact']],
  [String.raw`(node\d+), the leader,`, ['leader']],
];

function contradictsItself({ sentence, diagram }: Moment): boolean {
  const hasLeader = Object.values(diagram).includes('leader');
  if (hasLeader ? /no leader|No quorum/i.test(sentence) : sentence.includes('Writes are accepted')) return true;
  return CLAIMS.some(([pattern, states]) =>
    sentence
      .matchAll(new RegExp(pattern, 'g'))
      .some(([, names = '']) => names.split(/, | and /).some((name) => !states.includes(diagram[name] ?? ''))),
  );
}

it('the sentence agrees with the diagram at every event of ten simulated runs', async (context) => {
  const browser = await launchChromium(context);
  const moments: Moment[] = [];
  for (let seed = 11; seed <= 20; seed++) {
    const page = await openPage(browser, await simulateSeed(seed));
    expect(await page.locator('#about').textContent()).toMatch(`Simulation of seed ${seed}, 00:00:`);
    moments.push(...(await selectEachEvent(page)));
    await page.close();
  }

  expect(moments.filter(contradictsItself)).toEqual([]);
  expect(moments.filter(({ sentence }) => /down|paused/.test(sentence)).length).toBeGreaterThan(20);
});

it('the removal of the leader is told, and the removed nodes raise no alarm', async (context) => {
  // 0.14.0 reported this too, if a removed node still ran two seconds after the election.
  const behind = { code: 'node-behind', nodes: ['node4'], message: 'node4 gets no entries.', suggestions: [] } as const;
  const data = await readFixture('remove-leader', ({ nodes }) => (nodes[3]?.part === 'removed' ? [behind] : []));
  const page = await openPage(await launchChromium(context), data);

  const moments = await selectEachEvent(page);

  expect(await page.locator('h1').textContent()).toContain('The leader changed once');
  expect(moments.map(({ event }) => event).join(' ')).toMatch(/node5 stepped down: .* until node\d took over\./);
  expect(moments.find(({ event }) => event.includes('is leaving'))?.diagram).toHaveProperty('node4', 'follower');
  const slider = page.getByRole('slider');
  await slider.press('Home');
  while ((await slider.getAttribute('aria-valuenow')) !== (await slider.getAttribute('aria-valuemax'))) {
    await slider.press('ArrowRight');
    expect(await page.locator('#remark').textContent()).not.toMatch(/node[45]/);
  }
});

it('a pause by raft chaos shows all its nodes as paused', async (context) => {
  const page = await openPage(await launchChromium(context), await readFixture('chaos-pauses'));

  const pauses = (await selectEachEvent(page)).filter(({ event }) => event.includes('paused'));

  expect(pauses.map(({ event }) => event)).toContain('Fault: node5, node2 are paused.');
  for (const { event, diagram, sentence } of pauses) {
    const names = event.split('paused')[0]?.match(/node\d/g) ?? [];
    expect(Object.keys(diagram).filter((name) => diagram[name] === 'paused')).toEqual(names.toSorted());
    expect(sentence).toMatch(/^Writes are not possible\. .*paused/);
  }
});

it('a restart of no length is a thin mark, and looks different from a downtime', async (context) => {
  const data = await readFixture('remove-leader');
  const periods = [
    [0, 1_000, 'down', null],
    [data.spanMs, data.spanMs, 'restarted', null],
  ] as const;
  const page = await openPage(await launchChromium(context), { ...data, lanes: [{ name: 'node1', periods }] });
  const getLook = (phase: string) =>
    page.evaluate(`getComputedStyle(document.querySelector('#legend .${phase}')).background`);

  expect((await page.locator('#lanes .restarted').boundingBox())?.width).toBeLessThan(5);
  expect(await getLook('restarted')).not.toBe(await getLook('down'));
});

it('one node reads as one, and a keyboard reaches the slider first and keeps an event in view', async (context) => {
  const page = await openPage(await launchChromium(context), await simulateSeed(1, 8_000), 360);

  expect(await page.locator('h1').textContent()).toContain('The leader did not change');
  expect(await page.locator('#story').textContent()).toContain('re-elected');
  expect(await page.locator('#story').textContent()).not.toMatch(/all others|\b1 commands|All 1 node/);
  await page.keyboard.press('Tab');
  expect(await page.locator(':focus').getAttribute('role')).toBe('slider');
  const event = page.locator('#story a').first();
  await event.press('Enter');
  expect((await event.boundingBox())?.y).toBeGreaterThan(-1);
});
