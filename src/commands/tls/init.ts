import { BaseCommand, prose } from '../../cli/base-command.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { parseDestinationDirectory } from '../../cli/flags/parse-values.ts';
import { DEFAULT_TLS_DIR } from '../../cli/node/certificates.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { CertificateAuthority } from '../../net/tls/authority.ts';

export class TlsInit extends BaseCommand {
  static override summary = 'Create a certificate authority (CA) for a cluster.';

  static override description =
    prose`Writes ca.crt, which is public, and ca.key, which must stay secret: it gives full control of the cluster. Do
not copy the directory to the nodes.`;

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> ~/raft-tls'];

  static override args = {
    directory: optionalArgument(`Where to create the CA. Default: ./${DEFAULT_TLS_DIR}.`, parseDestinationDirectory),
  };

  async run(): Promise<void> {
    const { directory = DEFAULT_TLS_DIR } = (await this.parse(TlsInit)).args;
    await CertificateAuthority.create(directory, this.noteText);
    const ca = directory === DEFAULT_TLS_DIR ? undefined : directory;
    this.printResult({ directory }, () =>
      [
        `The certificate authority is in ${directory}. Keep ca.key secret. Next:`,
        `  ${suggest('tls issue', [{ node: 1, ca }], 'for each node')}`,
        `  ${suggest('tls issue', ['NAME', { role: 'admin', ca }], 'for each person or program')}`,
      ].map(this.advise),
    );
  }
}
