import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { buildOverview } from '../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../src/operate/health/observation.ts';
import { renderRecordingPage } from '../../src/operate/recording/page/page.ts';
import { buildPageData } from '../../src/operate/recording/page/page-data.ts';
import { threeNodes } from '../operate/health/reports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { launchChromium } from './chromium.ts';

const START_MS = Date.UTC(2026, 11, 24, 22, 18);
const HEADER = { version: '0.2.0', intervalMs: 1_000, utcOffsetMinutes: 0 };
const NAME = '</script><img src="http://127.0.0.1:9/" onerror="document.title=1">';

/** Three nodes. The second, with a name that would be dangerous as HTML, stops after ten seconds. */
function overviews() {
  const named = { status: { name: NAME } };
  return Array.from({ length: 20 }, (_, second) => {
    const answers = threeNodes({ 2: second < 10 ? named : null });
    const context = { knownNodes: [{ id: '2', name: NAME, url: 'http://node-2' }] };
    return buildOverview(buildObservation(answers, context, START_MS + 1_000 * second), { isLocal: true });
  });
}

it('the page of a recording explains itself in a browser, with names as text and without requests', async (context) => {
  const browser = await launchChromium(context);
  const file = join(temporaryDirectory(), 'page.html');
  writeFileSync(file, renderRecordingPage(buildPageData(HEADER, overviews())));
  const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
  page.setDefaultTimeout(60_000);
  const [requests, errors]: [string[], string[]] = [[], []];
  page.on('request', (request) => requests.push(request.url()));
  page.on('pageerror', ({ message }) => errors.push(message));
  const url = pathToFileURL(file).href;

  await page.goto(url);
  const stopped = page.getByRole('link', { name: `${NAME} went down.` });
  await stopped.click();

  expect(await page.locator('#now').textContent()).toMatch(/^22:18:(09|10)$/);
  expect(await page.locator('#circle .down title').textContent()).toBe(`${NAME}: down`);
  await page.getByRole('slider').press('Home');
  expect(await page.locator('#now').textContent()).toBe('22:18:00');
  expect(await page.locator('#circle .down').count()).toBe(0);
  const isTooWide = 'document.documentElement.scrollWidth > document.documentElement.clientWidth';
  expect(await page.evaluate(isTooWide)).toBe(false);
  expect([requests, errors]).toEqual([[url], []]);
});
