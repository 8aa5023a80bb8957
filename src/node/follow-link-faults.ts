import { readFileSync, watchFile } from 'node:fs';
import { LINK_FAULTS_POLL_MS, NO_LINK_FAULTS, parseLinkFaults } from '../lib/link-faults.ts';
import type { Logger } from '../lib/logger.ts';
import { pluralize } from '../lib/text/counted.ts';
import type { FaultyLinks } from '../raft/transport/faulty-links.ts';

/** Applies the `network.json` of a local cluster, and each change of it, as long as this process runs. */
export function followLinkFaults(file: string, links: FaultyLinks, logger: Logger): void {
  let before = '';
  const read = (): void => {
    const text = textOf(file);
    if (text === before) return;
    before = text;
    const faults = text === '' ? NO_LINK_FAULTS : parseLinkFaults(text);
    if (faults === undefined) {
      logger.warn(`${file} is damaged, and was ignored`);
      return;
    }
    links.set(faults);
    const { cuts, delayMs } = faults;
    const news = [
      ...(cuts.length > 0 ? [`${pluralize(cuts.length, 'link is', 'links are')} cut`] : []),
      ...(delayMs > 0 ? [`messages take ${delayMs} ms longer`] : []),
    ];
    logger.info(`for a test: ${news.length === 0 ? 'the network is whole again' : news.join(', ')}`);
  };
  watchFile(file, { interval: LINK_FAULTS_POLL_MS, persistent: false }, read);
  read();
}

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
