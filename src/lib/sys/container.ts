import { findPodName, POD_GUIDES } from '../text/pods.ts';

/** Whether this process runs in Kubernetes. The nodes that it works on may still run elsewhere. */
export function isInPod(): boolean {
  return Boolean(process.env.KUBERNETES_SERVICE_HOST);
}

/** Returns the pod at `url`. Outside Kubernetes, the form of an address is too little evidence. */
export function detectPod(url: string | null | undefined): string | undefined {
  return isInPod() ? findPodName(url) : undefined;
}

/** Returns the advice that replaces `kill` if a node is a container's main process, which would only be restarted. */
export function suggestContainerStop({
  pid,
  url,
}: {
  readonly pid: number;
  readonly url?: string | undefined;
}): readonly string[] | undefined {
  if (pid !== 1 && detectPod(url) === undefined) return undefined;
  if (!isInPod()) return ['Stop its container first, and run this command in a new one with the same volume.'];
  return [
    'Kubernetes restarts a node that exits, so run this command in a Job while the pod is scaled away.',
    `After a lost majority, follow ${POD_GUIDES.recover}`,
    `To replace the data of one pod while the others have a quorum, follow ${POD_GUIDES.replace}`,
  ];
}
