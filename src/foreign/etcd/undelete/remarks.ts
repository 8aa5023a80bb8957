export const MORE_SOURCES = `Copy the data of other members now, and add each copy: --member PATH.
Or add a backup from before the deletion: --backup FILE. Look in:
  k3s      /var/lib/rancher/k3s/server/db/snapshots
  RKE2     /var/lib/rancher/rke2/server/db/snapshots
  kubeadm  /etc/kubernetes/tmp/kubeadm-backup-etcd-*/etcd/member/snap/db`;

/** Why a deleted key is not written, or how it differs. `%` stands for the names. The codes appear in JSON. */
export const REMARKS = {
  'unknown-value': 'Lost: %.\nTheir values are unknown.',
  'related-lost': 'Lost outside the selection: %.\nThey were deleted with the selected ones. Their values are unknown.',
  'cluster-wide-lost':
    'Lost, but possibly unrelated: %.\nThese cluster-wide objects were deleted at about the same time. Their values are unknown.',
  damaged:
    'Damaged: %.\nKubernetes cannot decode their stored values. Repair them in the file, or remove them from it.\nIn etcd, such a value makes listing its kind fail.',
  needed: 'Added: %.\nThey were deleted too, and the chosen objects need them.',
  'created-by-controller':
    'Left to controllers: %.\nThey are recreated without rollout history. To write one, pass its name.',
  'owned-by-operator':
    'Left out: %.\nAn operator controlled them, and may not recreate them. If one stays missing, pass its name.',
  finished: 'Left out: %.\nThey had finished. To rerun one, pass its name.',
  'possibly-finished': 'Left out: %.\nThey may have finished during a gap in the history. To rerun one, pass its name.',
  'exists-again': 'Left out: %.\nThey exist again. raft log blame shows their earlier values.',
  'still-exists': 'Left out: %.\nThey are still terminating. To write them for kubectl, pass their names as KIND/NAME.',
  'deleted-earlier':
    'Left out: %.\nThey were deleted before their namespace or CRD. To write them too, add --since TIME, such as 1h.',
  'needs-secrets': 'Left out: %.\nTo write Secrets and decrypted objects, add --secrets.',
  encrypted:
    'Left out: %.\nThey are encrypted. To write them, use --secrets and --encryption-config FILE, the file of the API server.\nWith a KMS, only the ciphertext can be restored, and Kubernetes may delete it again or fail to read it.\nFor that, repeat this command with their --prefix, such as /registry/secrets/, and another --output.',
  'still-encrypted':
    'Still encrypted: %.\nPut them into etcd last. Kubernetes deletes them again if their owner or service account has a new UID.\nIf the API server no longer has the key, listing their kind fails until you remove them with etcdctl del.\nUnless the key is in a KMS, select them by name or --namespace instead, with --encryption-config FILE.',
  undecodable: 'Left out: %.\nraft cannot write them for kubectl. To write them for etcdctl, use --prefix.',
  'binary-key': 'Left out: %.\nTheir keys are not UTF-8. Read them with etcdctl from a restored backup.',
  'storage-deleted':
    'Left out: %.\nTheir reclaim policy was Delete. If a volume still has its storage, pass its name.\nApply it before its claim.',
  'free-page': 'From free pages: %.\nThey have no checksums, so review them first. The listing marks them.',
  'older-version':
    'Older versions: %.\nThey changed again before they were deleted. Another --member or a --backup may have the last version.',
  'unconfirmed-version': 'Unconfirmed: %.\nThey may be damaged or outdated, or may have been deleted earlier.',
  'possibly-outdated':
    'Possibly outdated: %.\nTheir history is incomplete. Review them first, or add a later --backup.',
  'possibly-never-existed':
    'May never have existed: %.\nThe requests that wrote them may have failed. Review them first.',
  'unknown-fields': 'Incomplete: %.\nThey had fields that raft does not know. Comments in the file list them.',
  'owner-removed': 'Without owner references: %.\nDeleting the owner will no longer delete them.',
  'status-removed':
    'Without status: %.\nTheir operator may rerun them, even if they had finished. To prevent that,\nremove them from the file. Its comments have the old status.',
  'managers-lost':
    'Without their field managers: %.\nThe next server-side apply needs --force-conflicts, and does not remove fields.',
  'release-uninstalled':
    'In an uninstalled Helm release: %.\nHelm can upgrade it only after a rollback, which also undoes changes that were made without Helm.',
  'release-reinstalled':
    'Left out: %.\nTheir Helm release was installed again, and these old revisions would break it. To write one anyway, pass its name.',
  'helm-hook':
    'Helm hooks: %.\nHelm may have deleted them on purpose. Unless you need them, remove them from the file.',
  'release-reset':
    'Changed: %.\nHelm had marked these releases for uninstalling. The file undoes that, so that Helm can upgrade them.',
  'duplicate-entries':
    'Repeated list items: %.\nIf kubectl rejects them for "duplicate entries", run kubectl create -f on the same file.',
  'new-address': 'New addresses: %.\nUpdate the DNS records and firewalls that have the old IPs or node ports.',
  'starts-again': 'Not finished: %.\nThese Jobs start over. To prevent that, remove them from the file.',
  'volume-lost':
    'New volumes: %.\nThe old ones are deleted, in use, or not in these files. Check with kubectl get pv.\nIf they are gone, restore the data from a backup of the storage.',
  'volume-at-risk':
    'At risk: %.\nTheir volumes may be erased as soon as the claims are gone. The first commands set them to Retain:\nrun those now, before any pod stops. If a claim is already gone, check that its storage still exists.',
  terminating:
    'Still terminating: %.\nKubernetes cannot cancel that, so the commands wait. The wait hangs while an object has a finalizer,\na volume has a claim, or a pod uses a claim. Once its volume is retained, scale that workload to 0.',
  'volume-in-use':
    'Still bound: %.\nA terminating volume keeps working, and the wait cannot end while its claim exists. Once the volume is retained,\nyou can leave it. Or stop the pods, delete the claim, copy the data again, and undelete the claim.',
  overwrites:
    'Will be overwritten: %.\nThey exist again. Fields that only the new objects have will stay.\nIf kubectl rejects one as immutable, delete it and apply the file again.\nBefore you delete a claim, set its volume to Retain, or its data may be erased.',
  'claim-replaced':
    'Bound to new volumes: %.\nA claim cannot change its volume, so kubectl rejects these until you delete the live claims.\nPause whatever recreates them, and scale their workloads to 0. If an old volume is in the file, apply the file first.\nTo retain both volumes and delete the live claim, run this before you restore:',
  'cluster-wide': 'Left out: %.\nThese cluster-wide objects were deleted at about the same time.',
  related: 'Not selected: %.\nThey were deleted with a namespace, CRD, owner, release, lease or request.',
  'related-skipped':
    'Not selected, and usually skipped: %.\nThey were deleted too, but may be finished, or belong to an operator.',
  'older-left-out': 'Left out: %.\nThey were deleted well before the others, perhaps on purpose.',
  older: 'Possibly unrelated: %.\nThey are in the file, but were deleted well before the others, perhaps on purpose.',
  'deleted-repeatedly':
    'Deleted more than once: %.\nThe file has the later values, which may be empty or regenerated replacements.\n--until or --earlier selects an earlier deletion.',
} as const;

export type Remark = keyof typeof REMARKS;

/** How the command for a remark is introduced, and the label in the name of its output file. */
export const ALTERNATIVES: Partial<Record<Remark, { readonly intro: string; readonly label?: string }>> = {
  'exists-again': {
    intro: 'To overwrite objects, name each one. This names only the readable Secrets and claims, or else one example:',
    label: 'old',
  },
  overwrites: { intro: 'The file has the versions that were deleted. To look for later ones, run this for each key:' },
  'cluster-wide': { intro: 'To write them too:', label: 'cluster' },
  related: { intro: 'To select them:', label: 'related' },
  'related-skipped': { intro: 'To select them anyway:', label: 'skipped' },
  'older-left-out': { intro: 'To write them too:', label: 'older' },
  older: { intro: 'To leave them out, use this instead:', label: 'recent' },
  'deleted-repeatedly': {
    intro: 'For the earlier values, remove these from the file, and write them to a second one:',
    label: 'earlier',
  },
};

/** What holds for a file for etcdctl, or for one for kubectl with objects of these resources. */
export const GENERAL_REMARKS = {
  kubectl: {
    'namespaces serviceaccounts': 'Service accounts get new UIDs, so old tokens stay invalid. Issue new ones.',
    persistentvolumes: 'If the claim of a volume is in another file, apply the volume first.',
    persistentvolumeclaims: 'The contents of volumes need a backup of their own, unless they were retained.',
  },
  webhooks: 'If a webhook is down, repeat the apply and the commands after it later.',
  etcdctl: [
    'All keys get new revisions, and no leases.',
    'If a key already exists, its transaction prints FAILURE and writes nothing.',
    'In that case, rerun undelete on a new copy of the data directory.',
  ],
};
