import { createTlsFlag, serverFlags } from '../flags/flags.ts';

/** Only the flag selects a running cluster. `RAFT_SERVER` does not, because scripts that set it expect local logs. */
export const logServerFlags = {
  server: {
    ...serverFlags.server,
    description: 'Fetch from a running cluster at these addresses. $RAFT_SERVER is not a default here.',
  },
  tls: { ...createTlsFlag('TLS client certificate for --server. Default: $RAFT_TLS.'), dependsOn: ['server'] },
};
