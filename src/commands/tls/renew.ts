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
import { describeCutLifetimes, describeUnknownLifetime } from '../../cli/node/lifetime-notes.ts';
import { CertificateAuthority, type CertificateRequest } from '../../net/tls/authority.ts';
import { describeAuthorityDeadline } from '../../net/tls/validity.ts';

export class TlsRenew extends BaseCommand {
  static override summary = 'Renew all certificates in a certificate authority (CA) directory.';

  static override description =
    prose`Gives each certificate in the directory a new key and expiry date. Copy the new files over the old ones on
each host. To replace the CA too, follow the steps in docs/guides/tls.md: distribute the files from --new-ca
before you use --forget-old-ca.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --new-ca',
    '<%= config.bin %> <%= command.id %> --forget-old-ca',
  ];

  static override args = {
    directory: optionalArgument(`CA directory. Default: ./${DEFAULT_TLS_DIR}, or the local cluster's.`, parseDirectory),
  };

  static override flags = {
    'new-ca': Flags.boolean({
      description: 'Also replace the CA. The old one remains trusted.',
      exclusive: ['forget-old-ca'],
    }),
    'forget-old-ca': Flags.boolean({ description: 'Stop trusting earlier CAs.' }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(TlsRenew);
    const directory = resolveCaDirectory(args.directory);
    const previous = CertificateAuthority.open(directory);
    let authority = previous;
    if (flags['new-ca']) authority = await previous.rotate();
    else if (flags['forget-old-ca']) authority = await previous.dropOldAuthorities();
    const unknown: CertificateRequest[] = [];
    const files = await authority.renew((request) => unknown.push(request));
    const rows = readLeafCertificates(files);
    this.printResult({ certificates: rows }, () =>
      rows.length === 0 ? 'There are no certificates to renew.' : renderCertificateTable(rows),
    );
    if (flags['new-ca']) this.noteText(describeAuthorityDeadline(previous.firstTrustEndsMs, Date.now()));
    this.note(describeCutLifetimes(authority, files, args.directory));
    // Under the same CA, a new certificate would be cut as well.
    if (flags['new-ca']) this.note(unknown.map((request) => describeUnknownLifetime(request, args.directory)));
  }
}
