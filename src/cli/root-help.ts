import { wrapExample } from './help/wrap-example.ts';
import { getSurface, type Output, renderOutput } from './io/output.ts';
import { hanging, paragraph } from './io/paragraph.ts';
import { getProgramName } from './render-suggestions.ts';
import { span } from './tui/screen/line.ts';

const RAFT = getProgramName();

/** The text of `raft --help`, grouped by task. oclif's own lists only topics, in alphabetical order. */
export const ROOT_HELP = `Run Raft clusters. Inspect and rescue those of etcd, Consul, Nomad and Vault.

START HERE (q quits a screen, and Ctrl-C stops the last command)
  ${RAFT} cluster up -n 5 --detach
  ${RAFT} command 'put greeting hello'
  ${RAFT} config set node1 node2 node3
  ${RAFT} top
  ${RAFT} log inspect node1.log
  ${RAFT} node run --id 1 --data-dir solo-data --listen 127.0.0.1:7700

RUN A CLUSTER
  cluster up|down|restart     Start, stop or restart a cluster on this host
  cluster add|remove          Add or remove a node on this host
  cluster start|stop|logs     Start or stop single nodes, or show their output
  node run                    Run one node, as on a production server
  config get|set|add|remove   Show or change the members (more: config --help)
  leader show|transfer        Find the leader, or move leadership
  node may-stop               Check that stopping a node keeps the quorum
  tls init|issue|renew|show   Manage certificates and tokens
  upgrade finish              Enable new features after a rolling upgrade

READ AND WRITE
  command, query              Write or read: the store, or your state machine
  kv get|put|delete|list|txn  Keys (also: watch, usage, import; see kv --help)
  lock NAME -- COMMAND        Run a command while holding a distributed lock

MONITOR (also etcd)
  status                      Check health once: leader, lag and problems
  top                         Watch a live dashboard, or record an incident

INVESTIGATE DATA ON DISK (also etcd, Consul, Nomad and Vault)
  log verify                  Check a data directory or backup file for damage
  log inspect|dump|export     Browse entries, or write JSON, CSV or Parquet
  log blame|bisect            Find who changed a key, or made a condition true
  log state                   Show keys and values as of an index or a time
  log stats|diff              Show what takes up space, or compare members

RESCUE ETCD
  log undelete                Recover deleted keys or Kubernetes objects
  log salvage DIR -o FILE     Build a restorable backup from corrupt etcd data
  status DIR...               Choose the member to recover from if all are down

BACK UP AND REPAIR (clusters that raft runs)
  snapshot save|inspect       Save a one-time backup to a file, or check one
  backup DIR                  Back up continuously (also: list, verify)
  cluster up --restore FILE   Start a local cluster from a snapshot or backup
  snapshot restore FILE       Restore it for other hosts (--peers, --output),
    --prefix P --to DIR|URL   or copy only some keys into a running cluster
  log repair                  Repair the damaged log of a stopped node
  node rejoin                 Rebuild a node that has lost its data
  recover plan|apply          Recover a cluster that has lost its quorum

TEST
  cluster kill|pause|resume   Crash or freeze local nodes (see cluster status)
  cluster partition|heal      Split the local network, or reconnect it
  chaos, simulate             Inject random faults, in real or simulated time
  bench                       Measure throughput and latency

Flags and examples: raft COMMAND --help. The commands above accept --json.
Shell completion: ${RAFT} autocomplete. Version: ${RAFT} --version.`;

const COMMON_COMMAND_LINE =
  /^ {2}(cluster up\||node run|config|kv|command|status {2}|top|log (inspect|undelete)|backup DIR).*/gm;

/** Leaves one line of 24 for the prompt. */
export const SHORT_LINES_MAX = 23;
const DESCRIPTION_COLUMN = 30;

/** The short form fits one screen: a narrow terminal gets fewer commands. */
export function renderRootHelp(isShort: boolean, surface = getSurface(process.stdout)): string {
  const render = (text: string) =>
    renderOutput(
      text.split('\n').map((row) => layOutRow(row, surface.columns)),
      surface,
    );
  if (!isShort) return render(ROOT_HELP);
  for (const common = ['COMMON COMMANDS', ...(ROOT_HELP.match(COMMON_COMMAND_LINE) ?? [])]; ; common.pop()) {
    const list = common.length > 1 ? [common.join('\n')] : [];
    const page = render([...ROOT_HELP.split('\n\n', 2), ...list, `All commands: ${RAFT} --help`].join('\n\n'));
    if (list.length === 0 || page.split('\n').length <= SHORT_LINES_MAX) return page;
  }
}

function layOutRow(row: string, columns: number): Output {
  if (row.startsWith(`  ${RAFT} `)) return `  ${wrapExample(row, columns)}`;
  const [heading = ''] = /^[A-Z]{2}[A-Z ]*\b(?<! )/.exec(row) ?? [];
  if (!row.startsWith(' ')) return paragraph(span(heading, 'bold'), row.slice(heading.length));
  if (columns >= 2 * DESCRIPTION_COLUMN) return hanging(DESCRIPTION_COLUMN, row);
  return [row.slice(0, DESCRIPTION_COLUMN).trimEnd(), paragraph(`      ${row.slice(DESCRIPTION_COLUMN)}`)];
}
