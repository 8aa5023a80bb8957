import { getInstallationAdvice } from '../../../src/operate/etcd/installation-advice.ts';

export const CONTEXT = { etcdctl: () => 'etcdctl', advice: getInstallationAdvice(), peerCertificates: new Map() };
