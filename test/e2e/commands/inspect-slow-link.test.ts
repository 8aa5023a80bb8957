import { expect, it } from 'vitest';
import { openMemberLogs } from '../../../src/cli/log/member-logs.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { openSlowLink } from '../../support/slow-link.ts';
import { inspect } from './inspect-terminal.ts';

it.each([
  ['all logs', 'silent', ['--all'], /no conflict [─╮]/],
  ['one log', 'reset', [], /no damage [─╮]/],
] as const)('follows %s from the newest entries, through a %s link', async (_, fault, args, verdict) => {
  const cluster = await RealCluster.start(3);
  for (let i = 0; i < 40; i++) await cluster.client.put(`key${i}`, 'x'.repeat(100_000));
  const urls = cluster.nodes.map(({ url }) => url);
  using link = await openSlowLink(urls[0] ?? '', urls, { bytesPerMs: 500 + 1_000 * args.length });
  const terminal = inspect(link.flag, [...args, '--follow'], { columns: 80, rows: 24, env: link.env });
  await terminal.shows(/so far, in \d+ to \d+ .*key39.*earlier entries/s);
  terminal.type('g');
  await terminal.shows(/going to the start/);

  link.setState(fault);
  await terminal.shows(/put "key.*Lost contact.*as of \d/s);
  link.setState('up');

  await terminal.shows(verdict);
  await terminal.shows(/> +1 .*key0/s);
  expect(terminal.raw).not.toMatch(/not in node|damaged (in|range)|compacted in/);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0 });
});

it.each(['connecting', 'fetching'])('can be cancelled while it is %s', async (phase) => {
  const cluster = await RealCluster.start(1);
  using link = await openSlowLink(cluster.nodes[0]?.url ?? '', []);
  const [controller, reason] = [new AbortController(), new Error('cancelled')];
  const cancel = () => new Promise<void>(() => setImmediate(() => controller.abort(reason)));
  if (phase === 'connecting') {
    link.setState('silent');
    void cancel();
  }
  const flags = { server: [link.flag.replace('--server=', '')] };
  await expect(openMemberLogs(flags, [], cancel, controller.signal)).rejects.toBe(reason);
});
