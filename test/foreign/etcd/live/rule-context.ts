import { getInstallationAdvice } from '../../../../src/foreign/etcd/live/installation-advice.ts';

export const CONTEXT = { etcdctl: () => 'etcdctl', advice: getInstallationAdvice(), peerCertificates: new Map() };
