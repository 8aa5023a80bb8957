// Stands in for the kubelet. Each pod of the StatefulSet is a real node on a loopback port, and `kubectl exec` runs
// the program of the pod's image on this host.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { reservePorts } from '../support/reserve-ports.ts';
import { type Job, runScript, type Shell, startJob } from './etcd-shell.ts';

const PODS = ['raft-0', 'raft-1', 'raft-2'];
const POLL_MS = 500;

const quote = (text: string) => `'${text.replaceAll("'", `'\\''`)}'`;

/** `programs` has the script of each image tag. A pod with any other tag never starts. */
export async function createLocalPods(shell: Shell, programs: Readonly<Record<string, string>>) {
  const urls = (await reservePorts(PODS.length)).map((port) => `http://127.0.0.1:${port}`);
  const bin = join(shell.cwd, 'pod-bin');
  const writeScript = (name: string, text: string) =>
    writeFileSync(join(bin, name), `#!/bin/bash\n${text}\n`, { mode: 0o755 });
  const containers = new Map<string, { uid: string; job: Job | undefined }>();
  mkdirSync(bin);
  writeScript(
    'kubectl',
    `set -eo pipefail
    PATH=\${PATH#*:}
    if [ "$2" = delete ]; then eval "$BEFORE_DELETE"; fi
    if [ "$2" != exec ]; then exec kubectl "$@"; fi
    ${PODS.map((pod, i) => `set -- "\${@/'https://${pod}.raft:7600'/${urls[i]}}"`).join('\n')}
    ${quote(bin)}/"$3" "\${@:8}" | sed '${PODS.map((pod, i) => `s,${urls[i]},https://${pod}.raft:7600,`).join(';')}'`,
  );

  function startContainer(pod: string, image: string): Job | undefined {
    const program = programs[image.split(':')[1] ?? 'latest'];
    rmSync(join(bin, pod), { force: true });
    if (program === undefined) return undefined;
    writeScript(pod, `RAFT_SERVER=${urls} exec ${quote(process.execPath)} ${quote(program)} "$@"`);
    const peers = urls.map((url, i) => `${i + 1}=${url}`);
    const flags = `--id ${PODS.indexOf(pod) + 1} --peers ${peers} --data-dir ${pod} --election-timeout-ms 1500`;
    return startJob(`pod-bin/${pod} node run ${flags}`, shell);
  }

  /** Starts the nodes of new pods, and marks those as ready that pass the probe. Returns whether all were ready. */
  async function sync(): Promise<boolean> {
    const { items } = JSON.parse(await runScript('kubectl -n raft get pods -o json', shell));
    let readyCount = 0;
    for (const { metadata, spec, status } of items) {
      const { name, uid } = metadata;
      if (containers.get(name)?.uid !== uid) {
        await containers.get(name)?.job?.stop();
        containers.set(name, { uid, job: startContainer(name, spec.containers[0].image) });
      }
      if (status.phase === 'Running') readyCount++;
      else if ((await fetch(`${urls[PODS.indexOf(name)]}/readyz`).catch(() => undefined))?.ok) await markReady(name);
    }
    return readyCount === PODS.length;
  }

  const markReady = (pod: string) =>
    runScript(
      `kubectl -n raft patch pod/${pod} --subresource status \\
        --patch '{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}'`,
      shell,
    );

  /** Runs a script while it keeps the nodes in step with the pods. The shell code `BEFORE_DELETE` injects faults. */
  async function run(script: string, env: Shell['env'] = {}): Promise<string> {
    const output = runScript(script, { ...shell, env: { ...shell.env, ...env, PATH: `${bin}:${process.env.PATH}` } });
    const settled = Promise.allSettled([output]);
    while ((await Promise.race([settled, delay(POLL_MS)])) === undefined) await sync();
    return await output;
  }

  return { urls, markReady, run, sync };
}
