import { expect, it, onTestFinished } from 'vitest';
import { EntryEffectLoader } from '../../../../src/cli/tui/inspector/history-loader.ts';
import { reduceInspector } from '../../../../src/cli/tui/inspector/inspector-reducer.ts';
import { createInspectorState } from '../../../../src/cli/tui/inspector/inspector-state.ts';
import { readScreenContent } from '../../../../src/cli/tui/inspector/screen-content.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { encodeCalls } from '../incident-log.ts';

it('the rows of a remote log are not marked until its snapshot has arrived', async () => {
  await using dir = await TempDir.make();
  const path = await dir.write('a.log', encodeCalls([['ann', { op: 'delete', key: 'in-the-snapshot' }]]));
  const indexer = createLogSource(await locateLog(path)).createIndexer();
  await indexer.update();
  let obstacle: string | undefined = 'The snapshot is on its way.';
  const live = { requestSnapshot: () => obstacle };
  const options = { areSecretsMasked: true, logArguments: [path], live, onUpdate: () => {} };
  const loader = new EntryEffectLoader(indexer, indexer.rows, options);
  onTestFinished(() => loader.close());
  const opened = createInspectorState({ columns: 80, rows: 24 });
  const state = reduceInspector(opened, { type: 'indexed', progress: undefined }, indexer.rows);
  const { bytes, rowContents } = await readScreenContent(state, indexer.rows);

  loader.load(state, bytes, rowContents);
  expect(loader.isReadingOutcomes).toBe(false);
  obstacle = undefined;
  loader.load(state, bytes, rowContents);
  expect(loader.isReadingOutcomes).toBe(true);
});
