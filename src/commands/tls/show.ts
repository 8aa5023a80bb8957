import { BaseCommand, prose } from '../../cli/base-command.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { STDIO_PATH } from '../../cli/flags/parse-values.ts';
import { readStandardInput } from '../../cli/io/standard-input.ts';
import { listCertificateRows, renderCertificateTable } from '../../cli/node/certificates.ts';
import { readPem, toPemFile } from '../../net/tls/pem.ts';

export class TlsShow extends BaseCommand {
  static override summary = 'Show the name, role, prefixes and expiry date of certificates.';

  static override description = prose`Reads any PEM file, including files created by other tools.`;

  static override examples = ['<%= config.bin %> <%= command.id %> tls/ann.pem'];

  static override args = { file: requiredArgument('A PEM file, or - for standard input.') };

  async run(): Promise<void> {
    const { args } = await this.parse(TlsShow);
    const { file } = args;
    const pem = file === STDIO_PATH ? toPemFile(file, await readStandardInput()) : readPem(file);
    const rows = listCertificateRows(pem);
    this.printResult({ certificates: rows }, () => renderCertificateTable(rows));
  }
}
