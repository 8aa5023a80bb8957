import { readFileSync, watchFile } from 'node:fs';
import { LINK_FAULTS_POLL_MS, NO_LINK_FAULTS, parseLinkFaults } from '../lib/link-faults.ts';
import type { Logger } from '../lib/logger.ts';
import { pluralize } from '../lib/text/counted.ts';
import type { FaultyLinks } from '../raft/transport/faulty-links.ts';

/**
 * Applies the simulated network faults in a local cluster's `network.json`, and reloads the file whenever it changes.
 */
export function watchLinkFaults(file: string, links: FaultyLinks, logger: Logger): void {
  let previousText = '';
  const reload = (): void => {
    const text = readFileOrEmpty(file);
    if (text === previousText) return;
    previousText = text;
    const faults = text === '' ? NO_LINK_FAULTS : parseLinkFaults(text);
    if (faults === undefined) {
      logger.warn(`${file} is damaged, and was ignored`);
      return;
    }
    links.set(faults);
    const { cuts, delayMs } = faults;
    const activeFaults = [
      ...(cuts.length > 0 ? [`${pluralize(cuts.length, 'link is', 'links are')} cut`] : []),
      ...(delayMs > 0 ? [`messages take ${delayMs} ms longer`] : []),
    ];
    logger.info(
      `for a test: ${activeFaults.length === 0 ? 'the network is whole again' : activeFaults.join(', ')}`,
    );
  };
  watchFile(file, { interval: LINK_FAULTS_POLL_MS, persistent: false }, reload);
  reload();
}

function readFileOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
