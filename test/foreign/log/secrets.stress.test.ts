import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readClipboardText } from '../../../src/cli/tui/inspector/clipboard-text.ts';
import { renderDetailPane } from '../../../src/cli/tui/inspector/detail-view.ts';
import { EntryEffectLoader } from '../../../src/cli/tui/inspector/history-loader.ts';
import { createInspectorState, type InspectorState } from '../../../src/cli/tui/inspector/inspector-state.ts';
import { readScreenContent } from '../../../src/cli/tui/inspector/screen-content.ts';
import { toPlainText } from '../../../src/cli/tui/screen/line.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { Selection } from '../../../src/inspect/log/entry/selection.ts';
import { ForeignIndexer } from '../../../src/inspect/log/foreign/indexer.ts';
import type { LogLocation } from '../../../src/inspect/log/locate.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { diffLogs } from '../../../src/inspect/tools/report/diff.ts';
import { type ExportCounters, exportAsText } from '../../../src/inspect/tools/report/export.ts';
import { computeLogStats } from '../../../src/inspect/tools/report/stats.ts';
import { collect } from '../../inspect/temp-dir.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');

/** What is secret in these logs, as it is in their bytes. */
const SECRETS = {
  'etcd/kubernetes': ['throwaway', 'GuTNjwMsDBvmtmAN', 'JDJhJDEwJDJQRHN0OGR6', 'JDJhJDEwJHdYQ3l1V3RB'],
  'raft-boltdb/consul-acl.db': [
    '2abffdf5-9faf-d581-775b-f592b900c5af',
    'fdfc73ef-3c53-5fdc-9b2d-effaba1d1eb9',
    '4a597a8e-2505-1831-231a-ab274da13607',
    'PRIVATE KEY',
  ],
  'raft-boltdb/consul-kv.db': [
    '11111111-aaaa-bbbb-cccc-000000000001',
    ...['kvpass', 'jsonpass', 'urlpass', 'txn', 'checkurl', 'hdr3', 'hdr4', 'proxy'].map((end) => `SECRET${end}`),
    'PRIVATE KEY',
  ],
  'raft-boltdb/nomad-jobs.db': [
    '1d57a337-b2a9-2fa9-6121-4535481a3206',
    '57957cab-74fc-7986-1629-ee4fa4255294',
    '6b897c5a-1283-9121-0501-aec75f5b60e7',
    ...['meta', 'hdr', 'env', 'plainenv', 'template', 'arg', 'docker', 'src', 'arthdr', 'ssh'].map(
      (end) => `SECRET${end}`,
    ),
    ...['dispmeta', 'payload', 'oidc'].map((end) => `SECRET${end}`),
  ],
};

/** All that `raft log dump` prints, with the commands as text. */
async function dumped(location: LogLocation, areMasked: boolean): Promise<string> {
  const rows = await collect(dumpLog(location, { secrets: new SecretMasker(areMasked) }));
  return rows
    .map((row) => ('text' in row ? `${row.text}\n${Buffer.from(row.command ?? '', 'base64').toString()}` : ''))
    .join('\n');
}

/** All that the inspector shows: the list, and the detail of each row. */
async function onScreen(location: LogLocation, form: InspectorState['chosenFormat'], areSecretsMasked: boolean) {
  const indexer = new ForeignIndexer(location);
  await indexer.update();
  const log = indexer.rows;
  const state = { ...createInspectorState({ rows: 30, columns: 140 }), chosenFormat: form, areSecretsMasked };
  const shown: string[] = [];
  let hasNews = () => {};
  const keyView = await location.segments[0].format?.openKeyView?.();
  const stories = new EntryEffectLoader({ location }, log, {
    areSecretsMasked,
    keyView,
    logArguments: [],
    onUpdate: () => hasNews(),
  });
  for (let cursor = 0; cursor < log.rowCount; cursor++) {
    const { rowContents, bytes } = await readScreenContent({ ...state, cursor }, log);
    const storyNow = () => stories.load({ ...state, cursor }, bytes, rowContents).entryEffect;
    while (storyNow()?.history.type === 'reading') {
      await new Promise<void>((resolve) => {
        hasNews = resolve;
      });
    }
    const size = { rows: 500, columns: 140 };
    const { lines } = renderDetailPane({ ...state, cursor }, log, { bytes, entryEffect: storyNow(), keyView }, size);
    const text = lines.map(toPlainText);
    // In a hex dump, the text is in the last 32 columns, cut into pieces.
    const dump = text.filter((line) => /^[0-9a-f]{8} /.test(line));
    const textAt = Math.max(...dump.map(({ length }) => length)) - 32;
    const hex = dump.map((line) => line.slice(textAt));
    shown.push(JSON.stringify(rowContents, ['preview']), text.join('\n'), hex.join(''));
  }
  return shown.join('\n');
}

describe.each(Object.entries(SECRETS))('the secrets in %s', (path, secrets) => {
  const found = (text: string) => secrets.filter((secret) => text.includes(secret));

  it('are masked in the bytes and in the words of entries', async () => {
    const location = await locateAnyLog(join(FIXTURES, path));
    expect(found(await dumped(location, false))).toEqual(secrets);
    const masked = await dumped(location, true);
    expect(found(masked)).toEqual([]);
    expect(masked).toContain('"(masked)"');
  });

  it('are masked on the full screen, also in its hex and text views', async () => {
    const location = await locateAnyLog(join(FIXTURES, path));
    expect(found(await onScreen(location, 'hex', false))).toEqual(secrets);
    expect(found(await onScreen(location, 'hex', true))).toEqual([]);
    expect(found(await onScreen(location, 'text', true))).toEqual([]);
  });

  it('are masked in what is copied from the full screen', async () => {
    const location = await locateAnyLog(join(FIXTURES, path));
    const indexer = createLogSource(location).createIndexer();
    await indexer.update();
    const rows = Array.from({ length: indexer.rows.rowCount }, (_, row) => indexer.rows.getRow(row));
    const keyView = await location.segments[0].format?.openKeyView?.();
    const copied = await Promise.all(
      rows.map((row) =>
        readClipboardText(row, { areSecretsMasked: true, storeKeyPosition: 0, copyRequest: undefined }, {}, keyView),
      ),
    );
    expect(copied.some((each) => each !== undefined && each.text !== '')).toBe(true);
    expect(found(copied.map((each) => each?.text).join('\n'))).toEqual([]);
  });

  it('are masked in exports, statistics and comparisons', async () => {
    const location = await locateAnyLog(join(FIXTURES, path));
    const count: ExportCounters = { entries: 0, problems: 0, nonCommands: 0 };
    const masked = new SecretMasker(true);
    const table = (await collect(exportAsText(location, 'csv', count, { secrets: masked }))).join('');
    expect(found(table)).toEqual([]);
    const stats = await computeLogStats(location, { secrets: masked });
    expect(found(JSON.stringify(stats))).toEqual([]);
    const exact = await computeLogStats(location);
    expect({ ...stats, largest: [] }).toEqual({ ...exact, largest: [] });
    const other = await locateAnyLog(join(FIXTURES, 'raft-boltdb/consul.db'));
    const logs = [location, other].map((each) => ({
      name: each.path,
      location: each,
      writerStatus: 'none' as const,
    }));
    expect(found(JSON.stringify(await collect(diffLogs(logs, { secrets: masked }))))).toEqual([]);
  });

  it('do not change which entries are selected, and their sizes', async () => {
    const location = await locateAnyLog(join(FIXTURES, path));
    const selection = await Selection.create({ where: 'size > 100' });
    const sizes = async (areMasked: boolean) =>
      (await collect(dumpLog(location, { selection, secrets: new SecretMasker(areMasked) }))).map((row) =>
        'size' in row ? row.size : 0,
      );
    expect(await sizes(true)).toEqual(await sizes(false));
  });
});

it('an entry without secrets stays as it is, also its empty tokens', async () => {
  const location = await locateAnyLog(join(FIXTURES, 'raft-boltdb/consul.db'));
  const secrets = new SecretMasker(true);
  const text = (await collect(dumpLog(location, { secrets }))).map((row) => 'text' in row && row.text);
  expect(text.join('\n')).toContain('"Token":""');
  expect(secrets.maskedCount).toBe(0);
});
