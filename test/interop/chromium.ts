import { type Browser, chromium } from 'playwright-core';
import type { TestContext } from 'vitest';
import { requireProgram } from '../support/programs.ts';

const OFFLINE_FLAGS = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-quic',
  '--disable-sync',
];

/** Starts a headless Chromium, and closes it when the test finishes. */
export async function launchChromium(context: TestContext): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath: requireProgram('chromium', context),
    args: ['--disable-gpu', '--no-first-run', ...OFFLINE_FLAGS],
  });
  context.onTestFinished(() => browser.close());
  return browser;
}
