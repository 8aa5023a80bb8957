// Names for advice about nodes that run in Kubernetes.

/** The procedures that take several steps. */
export const POD_GUIDES = {
  replace: 'docs/guides/containers.md#replace-a-host-or-a-volume',
  recover: 'docs/guides/containers.md#recover-from-a-lost-majority',
  restore: 'docs/guides/containers.md#restore',
  snapshot: 'docs/guides/containers.md#restore-a-snapshot-file',
  secret: 'docs/guides/containers.md#update-the-secret',
} as const;

/** Without `.svc`, the Service must be named after the StatefulSet, because `db-1.internal` is an ordinary host. */
const POD_URL = /^https?:\/\/(([a-z\d][a-z\d-]*)-\d+)\.(\2(-[a-z\d-]+)?|([a-z\d-]+\.){2}svc(\.[a-z\d.-]*)?)(:\d+)?$/;

/** Returns `raft-1` for `https://raft-1.raft:7600`. Undefined unless the address is that of a StatefulSet's pod. */
export function findPodName(url: string | null | undefined): string | undefined {
  return POD_URL.exec(url ?? '')?.[1];
}

/** Returns the address of the StatefulSet's next pod after the last of `urls`. Undefined if they are not pods. */
export function findNextPodUrl(urls: readonly string[]): string | undefined {
  const ordinals = urls.map((url) => Number(findPodName(url)?.split('-').at(-1)));
  const last = Math.max(...ordinals);
  return urls[ordinals.indexOf(last)]?.replace(/-\d+\./, `-${last + 1}.`);
}

/** kubectl can wait forever for a deletion, if a new object takes the name at once. */
export function formatClaimDeletion(pods: readonly string[]): string {
  return `kubectl delete ${pods.map((pod) => `pvc/data-${pod} pod/${pod}`).join(' ')} --wait=false`;
}
