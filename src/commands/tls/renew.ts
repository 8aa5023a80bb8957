import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { parseDirectory } from '../../cli/flags/parse-values.ts';
import {
  DEFAULT_TLS_DIR,
  readLeafCertificates,
  renderCertificateTable,
  resolveCaDirectory,
} from '../../cli/node/certificates.ts';
import { CertificateAuthority } from '../../net/tls/authority.ts';

export class TlsRenew extends BaseCommand {
  static override summary = 'Renew all certificates of an authority.';

  static override description =
    prose`Replaces the files that raft tls issue has written, with new keys and the same content. Copy them over the
old ones, in any order: nodes and clients load them without a restart. To replace the authority too, renew with
--new-ca and copy all files, then renew with --forget-old-ca and copy them again. Until then, old and new certificates
work together. Tokens of the old authority then stop working.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --new-ca',
    '<%= config.bin %> <%= command.id %> --forget-old-ca',
  ];

  static override args = {
    directory: optionalArgument(
      `Directory of the certificate authority. Default: ./${DEFAULT_TLS_DIR}, or that of the local cluster.`,
      parseDirectory,
    ),
  };

  static override flags = {
    'new-ca': Flags.boolean({
      description: 'Also replace the authority. The old one is still trusted.',
      exclusive: ['forget-old-ca'],
    }),
    'forget-old-ca': Flags.boolean({ description: 'No longer trust earlier authorities.' }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(TlsRenew);
    let authority = CertificateAuthority.open(resolveCaDirectory(args.directory));
    if (flags['new-ca']) authority = await authority.rotate();
    else if (flags['forget-old-ca']) authority = await authority.dropOldAuthorities();
    const rows = readLeafCertificates(await authority.renew());
    this.printResult({ certificates: rows }, () =>
      rows.length === 0 ? 'There are no certificates to renew.' : renderCertificateTable(rows),
    );
  }
}
