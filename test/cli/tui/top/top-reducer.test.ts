import { describe, expect, it } from 'vitest';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { reduceTop } from '../../../../src/cli/tui/top/top-reducer.ts';
import { createTopState, type TopEvent, type TopState } from '../../../../src/cli/tui/top/top-state.ts';
import { renderTopScreen } from '../../../../src/cli/tui/top/top-view.tsx';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { decodeKeys, keysFrom } from '../keys-from.ts';
import { HEALTHY, JOINT, LEADER_DIED, MAJORITY_LOST } from '../overviews.ts';

/** `raft top` without a terminal: the reducer and the view. */
class Screen {
  state: TopState;
  overview: ClusterOverview;

  constructor(overview: ClusterOverview, { canChangeCluster = true, columns = 80, rows = 24 } = {}) {
    this.overview = overview;
    this.state = createTopState({ columns, rows }, { canChangeCluster: canChangeCluster });
  }

  press(keys: string): void {
    for (const key of keysFrom(keys)) this.tell({ type: 'key', key });
  }

  tell(event: TopEvent): void {
    this.state = reduceTop(this.state, event, this.overview);
  }

  /** Finishes the oldest running action. */
  finish(text: string, isFailure = false): void {
    const [request = { action: 'start', nodeName: 'node3' } as const] = this.state.runningActions;
    this.tell({ type: 'action-finished', atMs: this.overview.atMs + 1, request, result: { text, isFailure } });
  }

  get lines(): readonly string[] {
    return renderRows(renderTopScreen(this.state, this.overview), this.state.size.columns);
  }

  get text(): string {
    return this.lines.join('\n');
  }

  /** The name of the node with the marker. */
  get selected(): string | undefined {
    return /^│ > (\S+)/m.exec(this.text)?.[1];
  }

  get lastLine(): string | undefined {
    return this.lines.at(-1);
  }
}

it.each([40, 80])('shows the sorted column on a screen of %i columns', (columns) => {
  const screen = new Screen(HEALTHY, { columns });
  for (const title of ['delay', 'disk p99', 'rtt', 'loop', 'cpu', 'memory']) {
    screen.press('s');
    expect(screen.lines.find((text) => /node +role/.test(text))).toContain(title);
  }
});

it('shows how to clear a filter beside other notices, and only where Esc does so', () => {
  const screen = new Screen(HEALTHY, { columns: 40 });
  screen.press(`p/${'long'.repeat(10)}<enter>`);
  expect(screen.lastLine).toMatch(/^Filter "long.*: Esc clears it/);
  screen.press('p!');
  expect(screen.lastLine).toBe('Esc goes back');
});

it('shows how full the store is, and the election timeout and last snapshot of a node', () => {
  const nodes = HEALTHY.nodes.map((node, i) => (i < 2 ? { ...node, electionTimeoutMs: 250, snapshotIndex: i } : node));
  const screen = new Screen({ ...HEALTHY, nodes, store: { machine: 'kv', bytes: 1_023, bytesMax: 1_024 } });
  expect(screen.text).toMatch(/Store: 1023 B of 1\.0 KiB, 99% full/);
  screen.tell({ type: 'key', key: { type: 'enter' } });
  expect(screen.text).toMatch(/last snapshot +none yet.*election timeout +250 ms/s);
  screen.press('j');
  expect(screen.text).toMatch(/last snapshot +at index 1 /);
  screen.press('j');
  expect(screen.text).toMatch(/last snapshot +- .*election timeout +- /s);
});

describe('a paste', () => {
  it('goes into the filter, and is ignored elsewhere', () => {
    const screen = new Screen(HEALTHY);
    screen.press('<paste>Syq<paste-end>S<paste>y<paste-end>n/<paste>node3\n<paste-end>');
    expect(screen.state).toMatchObject({
      runningActions: [],
      exitReason: undefined,
      filter: 'node3',
      isTypingFilter: true,
    });
  });

  it('confirms nothing if the terminal does not mark it', () => {
    const screen = new Screen(HEALTHY);
    for (const key of decodeKeys('SyntaxError', 'S', 'yntax', 'KY')) screen.tell({ type: 'key', key });
    expect(screen.state.runningActions).toEqual([]);
    screen.press('y');
    expect(screen.state.runningActions).toEqual([{ action: 'kill', nodeName: 'node1' }]);
  });
});

describe('the selection', () => {
  it.each(['l', '<enter>l', '<esc>'])('stays on the node that a filter found after %s', (keys) => {
    const screen = new Screen(HEALTHY);
    screen.press(`j/node3<enter>${keys}S`);
    expect(screen.state.pendingAction).toEqual({ action: 'stop', nodeName: 'node3' });
  });

  it('moves with j, k and the arrows, and stays within the table', () => {
    const screen = new Screen(HEALTHY);
    expect(screen.selected).toBe('node1');
    screen.press('j<down>');
    expect(screen.selected).toBe('node3');
    screen.press('jjk');
    expect(screen.selected).toBe('node2');
    screen.press('<up>kkk');
    expect(screen.selected).toBe('node1');
    screen.press('G');
    expect(screen.selected).toBe('node3');
  });

  it('stays on its node when the table is sorted or the cluster grows', () => {
    const screen = new Screen(HEALTHY);
    screen.press('j');
    screen.overview = JOINT;
    screen.press('s');
    expect(screen.selected).toBe('node2');
    expect(screen.lastLine).toBe('Sorted by delay.');
    expect(screen.text).toMatch(/node4 .*\n.*node2 /);
  });

  it('goes to the first node if its own is gone', () => {
    const screen = new Screen(JOINT);
    screen.press('G');
    expect(screen.selected).toBe('node4');
    screen.overview = HEALTHY;
    expect(screen.selected).toBe('node1');
  });

  it('is on the screen even if the table is longer', () => {
    const screen = new Screen(JOINT, { columns: 40, rows: 10 });
    screen.press('G');
    expect(screen.selected).toBe('node4');
  });
});

describe('an action', () => {
  it('runs only after y, and shows its result until the next key', () => {
    const screen = new Screen(HEALTHY);
    screen.press('jK');
    expect(screen.text).toMatch(/╭ Kill node2\? [\s\S]*│ y kill {2}n cancel /);
    screen.press('y');
    expect(screen.state.runningActions).toEqual([{ action: 'kill', nodeName: 'node2' }]);
    expect(screen.lastLine).toBe('Killing node2...');
    screen.finish('node2 was killed.');
    expect(screen.lastLine).toBe('node2 was killed.');
    screen.press('k');
    expect(screen.lastLine).toContain('? help');
  });

  it.each(['n', '<enter>', '<esc>', 'q'])('is given up by %s', (key) => {
    const screen = new Screen(HEALTHY);
    screen.press(`jT${key}`);
    expect(screen.state).toMatchObject({ pendingAction: undefined, runningActions: [], exitReason: undefined });
  });

  it('is about the node that was selected when it was asked for', () => {
    const screen = new Screen(HEALTHY);
    screen.press('S');
    screen.overview = { ...HEALTHY, nodes: HEALTHY.nodes.slice(1) };
    screen.press('y');
    expect(screen.state.runningActions).toEqual([{ action: 'stop', nodeName: 'node1' }]);
  });

  it('runs beside others, whose results do not hide its failure', () => {
    const screen = new Screen({ ...HEALTHY, nodes: HEALTHY.nodes.map((node) => ({ ...node, state: 'stopped' })) });
    screen.press('RyjRy');
    expect(screen.lastLine).toBe('Starting node1...   Starting node2...');
    screen.finish('node1 exited.', true);
    expect(screen.state.runningActions).toEqual([{ action: 'start', nodeName: 'node2' }]);
    screen.finish('node2 is running.');
    expect(screen.lastLine).toBe('node1 exited. node2 is running.');
  });

  it.each([
    ['K', 'node1 is down. Press R to start it.', LEADER_DIED],
    ['S', 'node1 is down. Press R to start it.', LEADER_DIED],
    ['T', 'node1 is down. Press R to start it.', LEADER_DIED],
    ['RyR', 'Wait for the start of node1 to finish.', LEADER_DIED],
    ['R', 'node1 is already running.', HEALTHY],
    ['T', 'node1 is already the leader.', HEALTHY],
    ['pK', 'The screen is frozen and may be out of date. Press p first.', HEALTHY],
    ['GR', 'node3 is paused: raft cluster resume node3', MAJORITY_LOST],
  ])('is refused after %s: %s', (keys, reason, overview) => {
    const screen = new Screen(overview);
    screen.press(keys);
    expect(screen.state.pendingAction).toBeUndefined();
    expect(screen.lastLine).toBe(reason);
  });

  it.each([
    ['jK', true, LEADER_DIED],
    ['jS', true, LEADER_DIED],
    ['SyjK', true, HEALTHY],
    ['SyK', false, HEALTHY],
    ['K', false, HEALTHY],
    ['K', false, MAJORITY_LOST],
  ])('warns after %s that it costs the quorum: %s', (keys, isWarned, overview) => {
    const screen = new Screen(overview);
    screen.press(keys);
    expect(screen.state.pendingAction).toBeDefined();
    expect(/Writes \w+ stop:[^│]*\./.exec(screen.text)?.[0]).toBe(
      isWarned ? 'Writes will stop: this leaves 1 of 3 voters.' : undefined,
    );
  });

  it('counts a node as down that was just killed, before the next poll shows it', () => {
    const screen = new Screen(HEALTHY);
    screen.press('Ky');
    screen.finish('Killed node1.');
    screen.press('jK');
    expect(screen.text).toContain('Writes will stop: this leaves 1 of 3 voters.');
  });

  it('is limited to a transfer in a remote cluster', () => {
    const screen = new Screen(HEALTHY);
    screen.state = { ...screen.state, isLocal: false };
    screen.state = { ...screen.state, size: { columns: 100, rows: 24 } };
    expect(screen.lastLine).toMatch(/all logs +T transfer/);
    for (const key of 'SRK') {
      screen.press(key);
      expect(screen.lastLine).toContain(`${key} works only on a local cluster`);
    }
    screen.press('?');
    expect(screen.text.match(/^│ [SRKT] /gm)).toEqual(['│ T ']);
  });

  it('does not exist where the cluster can only be looked at', () => {
    const screen = new Screen(HEALTHY, { canChangeCluster: false });
    for (const key of 'SRKT') {
      screen.press(key);
      expect(screen.state.pendingAction).toBeUndefined();
      expect(screen.lastLine).toContain(`${key} does not work with --read-only`);
    }
    screen.press('?');
    expect(screen.text).toContain('select a node');
    expect(screen.text).not.toMatch(/^│ [SRKT] /m);
  });
});

describe('a page', () => {
  it('of a node has its fields, problems and events; j shows the next one, Esc goes back', () => {
    const screen = new Screen(JOINT);
    screen.press('G<enter>');
    expect(screen.text).toMatch(/^╭ node4 {2}joining [\s\S]*The disk of node4 is slow/m);
    expect(screen.text).toMatch(/disk write, p99 +340 ms/);
    screen.press('k');
    expect(screen.text).toMatch(/^╭ node3 {2}follower /m);
    expect(screen.text).toContain('started with 48,002 entries');
    screen.press('<esc>');
    expect(screen.selected).toBe('node3');
  });

  it('of a node scrolls to its end on a small screen, and takes actions', () => {
    const screen = new Screen(HEALTHY, { columns: 40, rows: 10 });
    screen.press('<enter><end>');
    expect(screen.text).toContain('became leader');
    screen.press('S');
    expect(screen.text).toContain('╭ Stop node1? ');
  });

  it('of all problems has every command', () => {
    const problems = [...JOINT.problems, ...MAJORITY_LOST.problems];
    const screen = new Screen({ ...MAJORITY_LOST, problems });
    expect(screen.text).toContain('press ! for 1 more problem');
    expect(screen.text).not.toContain('resume');
    screen.press('!');
    expect(screen.text).toMatch(/^│ +raft cluster resume node3 /m);
    screen.press('x');
    expect(screen.state.page).toBeUndefined();
  });

  it('keeps its end at the end of the screen when that changes', () => {
    const screen = new Screen(HEALTHY, { columns: 40, rows: 10 });
    screen.press('?G');
    screen.tell({ type: 'resized', size: { columns: 80, rows: 60 } });
    expect(screen.lines[1]).toContain('select a node');
  });
});

describe('from a row to its cause', () => {
  const lines = ['2026-05-12T14:03:00.000Z info stopping: SIGTERM', '2026-05-12T14:03:00.100Z info node1 has stopped'];

  it('Enter on a node that is down says since when and why', () => {
    const screen = new Screen(LEADER_DIED);
    screen.press('<enter>');
    expect(screen.text).toContain('Last seen at 14:03:00, 12 s ago.');
    expect(screen.text).not.toMatch(/ - /);
    screen.tell({ type: 'output', output: { nodeName: 'node1', lines } });
    expect(screen.text).toContain('It was stopped: SIGTERM.');
    screen.tell({ type: 'output', output: { nodeName: 'node1', lines: lines.slice(0, 1) } });
    expect(screen.text).toContain('It exited without logging a reason');
  });

  it('l shows the end of the output, / filters it, and Esc goes back', () => {
    const screen = new Screen(HEALTHY);
    screen.press('jl');
    expect(screen.text).toContain('Loading...');
    const long = Array.from({ length: 50 }, (_, i) => `line ${i}`);
    screen.tell({ type: 'output', output: { nodeName: 'node2', lines: long } });
    expect(screen.text).toContain('line 49');
    screen.press('/line 4');
    expect(screen.lines.slice(1, 12).map((row) => row.slice(1, -1).trim())).toEqual(['line 4', ...long.slice(40)]);
    screen.press('<enter><esc>');
    expect(screen.selected).toBe('node2');
  });

  it('l opens at the end of output that the details have loaded', () => {
    const screen = new Screen(HEALTHY);
    screen.press('<enter>');
    const long = Array.from({ length: 50 }, (_, i) => `line ${i}`);
    screen.tell({ type: 'output', output: { nodeName: 'node1', lines: long } });
    screen.press('l');
    expect(screen.text).toContain('line 49');
  });

  it('/ lists no node if none matches', () => {
    const screen = new Screen(HEALTHY);
    screen.press('/zzz');
    expect(screen.text).toContain('0 of 3 nodes');
    expect(screen.selected).toBeUndefined();
    screen.press('<enter>K');
    expect(screen.lastLine).toBe('No node is selected. Press Esc to clear the filter.');
    screen.press('j<enter><esc><esc>');
    expect(screen.selected).toBe('node1');
  });

  it('i leaves for the inspector, and / shows only what fits', () => {
    const screen = new Screen(HEALTHY);
    screen.press('/node3');
    expect(screen.selected).toBe('node3');
    expect(screen.text.split('╭ Events')[1]).not.toContain('became leader');
    screen.press('<enter>');
    expect(screen.lastLine).toBe('Filter "node3": Esc clears it');
    screen.press('i');
    expect(screen.state.exitReason).toBe('inspect');
  });

  it('is on the machine of the node if the cluster is not local', () => {
    const screen = new Screen(HEALTHY, { canChangeCluster: false });
    screen.press('l');
    expect(screen.lastLine).toBe("Read the output of node1 in its service's or container's log.");
    screen.press('i');
    expect(screen.lastLine).toBe('Run on the host of node1: raft log inspect /var/lib/raft');
    screen.press('a');
    expect(screen.lastLine).toBe('Copy the data directories to one host, and run: raft log inspect DIR DIR');
  });

  it('is read with kubectl if the node is a pod', () => {
    const nodes = HEALTHY.nodes.map((node, i) => ({ ...node, url: `https://raft-${i}.raft:7600` }));
    const screen = new Screen({ ...HEALTHY, nodes }, { canChangeCluster: false });
    screen.state = { ...screen.state, isInPod: true };
    screen.press('l');
    expect(screen.lastLine).toBe('Run: kubectl logs raft-0 --tail 100');
  });

  it('has other names for a member of etcd', () => {
    const system = { title: 'etcd 3.5.30', answers: [] };
    const screen = new Screen({ ...HEALTHY, system }, { canChangeCluster: false });
    screen.press('l');
    expect(screen.lastLine).toBe('Run on the host of node1: journalctl -u etcd -n 100');
    screen.press('i');
    expect(screen.lastLine).toBe('Run on the host of node1: raft log inspect /var/lib/etcd');
  });
});

it('counts the problems that a low screen hides', () => {
  expect(new Screen(MAJORITY_LOST, { columns: 40, rows: 12 }).lastLine).toContain('press ! for 1 more problem');
  expect(new Screen(HEALTHY, { columns: 40, rows: 12 }).lastLine).not.toContain('!');
});

it('names the system that runs there, and says how many nodes a low screen has', () => {
  const system = { title: 'etcd 3.5.21', answers: [] };
  expect(new Screen({ ...HEALTHY, system }).lines[0]).toMatch(/^╭ etcd 3\.5\.21 .* 14:03:12 ╮$/);
  expect(new Screen(JOINT, { columns: 60, rows: 10 }).text).toContain('3 of 4 nodes');
});

it('zooms the lanes with + and -', () => {
  const screen = new Screen(HEALTHY);
  const listTicks = () => /^╰.*? now ╯/m.exec(screen.text)?.[0].match(/-\d+\w/g);
  expect(listTicks()).toEqual(['-1m', '-30s']);
  screen.press('--');
  expect(listTicks()).toEqual(['-3m', '-2m', '-1m']);
  screen.press('+');
  expect(screen.state.zoom).toBe(1);
  screen.press('+++++-');
  expect(screen.state.zoom).toBe(1);
});

it('shows a result until the next key, or until it was there for some seconds', () => {
  const screen = new Screen(HEALTHY);
  screen.finish('node3 is running.');
  const { message } = screen.state;
  expect(screen.lastLine).toBe('node3 is running.');
  screen.press('s');
  screen.tell({ type: 'message-expired', message });
  expect(screen.lastLine).toBe('Sorted by delay.');
  screen.tell({ type: 'message-expired', message: screen.state.message });
  expect(screen.lastLine).toContain('? help');
});

it('freezes and goes on with p or Space', () => {
  const screen = new Screen(HEALTHY);
  screen.press('p');
  expect(screen.lastLine).toBe('Frozen at 14:03:12: p resumes');
  screen.press(' ');
  expect(screen.state.isPaused).toBe(false);
});

it.each(['<enter>', 'e', 'e/x<enter>', 'l', 'l/x<enter>', 'c', '!', '?'])('returns with q from the page %s', (keys) => {
  const screen = new Screen(HEALTHY);
  screen.press(keys);
  expect(screen.state.page).toBeDefined();
  screen.press('q');
  expect([screen.state.page, screen.state.exitReason, screen.state.filter]).toEqual([undefined, undefined, '']);
});

it('ends with q if the screen is too small to show the open page', () => {
  const screen = new Screen(HEALTHY);
  screen.press('e');
  screen.tell({ type: 'resized', size: { columns: 20, rows: 5 } });
  screen.press('c');
  expect(screen.state.page?.type).toBe('events');
  screen.press('q');
  expect(screen.state.exitReason).toBe('quit');
});

it('ends with q, and with Ctrl-C wherever one is', () => {
  const quit = new Screen(HEALTHY);
  quit.press('q');
  expect(quit.state.exitReason).toBe('quit');
  for (const keys of ['', '?', 'K', '<enter>']) {
    const screen = new Screen(HEALTHY);
    screen.press(`${keys}<ctrl-c>`);
    expect(screen.state.exitReason).toBe('interrupted');
  }
});

it('shows the lag of a node that is down only if it has missed entries', () => {
  const getText = (lag: number) => {
    const down = { state: 'stopped', lagMs: lag, lagEntries: lag } as const;
    return new Screen({ ...HEALTHY, nodes: HEALTHY.nodes.map((node) => ({ ...node, ...down })) }).text;
  };

  expect(getText(0)).toMatch(/node3 +down +3 +48211 +48210 +- /);
  expect(getText(20)).toMatch(/node3 +down +3 +48211 +48210 +20 ms /);
});
