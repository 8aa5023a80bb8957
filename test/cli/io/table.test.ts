import { expect, it } from 'vitest';
import { renderTable } from '../../support/piped.ts';

it('a table has aligned columns and no trailing spaces', () => {
  const columns = [{ title: 'node' }, { title: 'term', align: 'right' }, { title: 'address' }] as const;
  const rows = [
    ['node1', '7', 'http://127.0.0.1:7600'],
    ['reader', '12', '-'],
  ];

  expect(renderTable(columns, rows)).toBe(
    `
node    term  address
node1      7  http://127.0.0.1:7600
reader    12  -`.trim(),
  );
});
