import { describe, expect, it } from 'vitest';
import { toPlainText } from '../../../../src/cli/tui/screen/line.ts';
import { measureText } from '../../../../src/cli/tui/screen/text-width.ts';
import { createTopState } from '../../../../src/cli/tui/top/top-state.ts';
import { formatTopText, renderTopScreen } from '../../../../src/cli/tui/top/top-view.ts';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { expectFrame } from '../expect-frame.ts';
import { HALF_UPGRADED, HEALTHY, JOINT, LEADER_DIED, MAJORITY_LOST } from '../overviews.ts';

const SIZES = { '80x24': [80, 24], '200x60': [200, 60], '40x10': [40, 10] } as const;
const CLUSTERS = {
  healthy: HEALTHY,
  'leader-died': LEADER_DIED,
  'majority-lost': MAJORITY_LOST,
  joint: JOINT,
  'half-upgraded': HALF_UPGRADED,
};

function frameOf(overview: ClusterOverview, columns: number, rows: number): readonly string[] {
  return renderTopScreen(createTopState({ columns, rows }, { canChangeCluster: true }), overview).map(toPlainText);
}

describe('the frames of raft top', () => {
  for (const [size, [columns, rows]] of Object.entries(SIZES)) {
    it.each(Object.entries(CLUSTERS))(`on ${size} show a cluster that is %s`, (name, overview) => {
      const lines = frameOf(overview, columns, rows);
      expect(lines).toHaveLength(rows - 1);
      for (const line of lines) expect(measureText(line)).toBeLessThanOrEqual(columns);
      expectFrame(`top-${size}-${name}`, lines.join('\n'));
    });
  }
});

it.each(Object.entries(SIZES))('the pages on %s are as they were', (size, [columns, rows]) => {
  for (const type of ['node', 'problems', 'help'] as const) {
    const state = {
      ...createTopState({ columns, rows }, { canChangeCluster: true }),
      page: { type, top: 0 },
    };
    expectFrame(`top-${size}-${type}`, renderTopScreen(state, MAJORITY_LOST).map(toPlainText).join('\n'));
  }
});

it('is plain text where nothing can be drawn', () => {
  expectFrame('top-text', formatTopText(LEADER_DIED, { columns: 80 }));
});
