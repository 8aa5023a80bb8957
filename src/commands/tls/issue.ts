import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { countFlag, directoryFlag } from '../../cli/flags/flags.ts';
import { parseHosts } from '../../cli/flags/parse-values.ts';
import { printWarning } from '../../cli/io/paragraph.ts';
import { readLeafCertificates, renderCertificateTable, resolveCaDirectory } from '../../cli/node/certificates.ts';
import { DEFAULT_VALIDITY_DAYS, describeAuthorityEnd, describeCutLifetimes } from '../../cli/node/lifetime-notes.ts';
import { requireNodeId } from '../../client/addresses.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { DAY_MS } from '../../lib/time.ts';
import { CertificateAuthority } from '../../net/tls/authority.ts';
import {
  type Caller,
  CLIENT_ROLES,
  describeScope,
  findOverlapProblem,
  findPartialPrefix,
  findScopeProblem,
  isSameCaller,
  listScopeWarnings,
} from '../../net/tls/roles.ts';
import type { NodeId } from '../../raft/model/brands.ts';

const VALIDITY_DAYS_MAX = 3_650;

/** Restricted because a client's name is also used as a file name. */
const CLIENT_NAME_PATTERN = /^[A-Za-z0-9][\w.@-]{0,63}$/;

export class TlsIssue extends BaseCommand {
  static override summary = 'Issue a node certificate, or a client certificate or token.';

  static override description =
    prose`Writes one file with the private key, the certificate and the CA certificate. Pass the file with --tls;
client commands also read its path from RAFT_TLS. The log records the client's name with each write.`;

  static override usage = [
    'tls issue NAME --role metrics|read|write|admin [--token]',
    'tls issue NAME --role read|write [--prefix PREFIX]... [--read-prefix PREFIX]... [--token]',
    'tls issue --node ID [--host HOST[,HOST]]',
  ];

  static override examples = [
    '<%= config.bin %> <%= command.id %> --node 1 --host node1.example.com,10.0.0.1',
    '<%= config.bin %> <%= command.id %> ann --role admin',
    '<%= config.bin %> <%= command.id %> prometheus --role metrics --token',
    '<%= config.bin %> <%= command.id %> billing --role write --prefix billing/ --read-prefix shared/',
  ];

  static override args = { name: optionalArgument('Name of a person or program.') };

  static override flags = {
    role: Flags.option({
      options: CLIENT_ROLES,
      description: 'Access level to grant. metrics reads no data. Cluster changes need admin.',
      exclusive: ['node'],
    })(),
    prefix: Flags.string({
      description: 'Limit the role to keys and locks with this prefix. Repeatable.',
      helpValue: 'PREFIX',
      multiple: true,
      multipleNonGreedy: true,
    }),
    'read-prefix': Flags.string({
      description: 'Like --prefix, but allow only reads. Repeatable.',
      helpValue: 'PREFIX',
      multiple: true,
      multipleNonGreedy: true,
    }),
    'partial-prefix': Flags.boolean({
      description: 'Allow a prefix that ends in a letter or digit: tenant-1 also covers tenant-12/.',
    }),
    node: Flags.custom<NodeId>({
      description: 'ID of a node, instead of a NAME.',
      helpValue: 'ID',
      parse: async (text) => requireNodeId(text),
    })(),
    host: Flags.custom<readonly string[]>({
      description:
        'With --node: host names and addresses, for clients that check them, such as curl. Default: those of the certificate that it replaces.',
      helpValue: 'HOST[,HOST]',
      dependsOn: ['node'],
      parse: async (text) => parseHosts(text),
    })(),
    days: countFlag({
      description: `Validity period in days. Default: ${DEFAULT_VALIDITY_DAYS}.`,
      max: VALIDITY_DAYS_MAX,
    }),
    token: Flags.boolean({ description: 'Print an HTTP bearer token instead of a certificate.', exclusive: ['node'] }),
    ca: directoryFlag({ description: "CA directory. Default: ./tls, or the local cluster's." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(TlsIssue);
    const { node: nodeId, days = DEFAULT_VALIDITY_DAYS, host: hosts } = flags;
    const identity = addScope(resolveIdentity(args.name, nodeId, flags.role), flags.prefix, flags['read-prefix']);
    const directory = resolveCaDirectory(flags.ca);
    for (const warning of listScopeWarnings(identity)) printWarning(warning);
    if (flags.token) {
      if (!flags['partial-prefix']) refusePartialPrefix(identity);
      const signer = CertificateAuthority.openForTokens(directory);
      const token = signer.issueToken(identity, days);
      if (signer.endsMs < Date.now() + days * DAY_MS)
        this.note(describeAuthorityEnd(signer.endsMs, "so the token's client will need a new ca.crt", flags.ca));
      return this.printResult({ ...identity, token }, () => token);
    }
    const authority = CertificateAuthority.open(directory);
    const fileName = nodeId === undefined ? identity.name : `node-${nodeId}`;
    const existing = authority.readIssuedSubject(fileName);
    if (existing !== undefined && !isSameCaller(existing, identity))
      throw new RaftError(
        'cannot-create',
        `${fileName}.pem already holds a different certificate: ${existing.name}, ${existing.role}${existing.scope ? ` for ${describeScope(existing.scope)}` : ''}.`,
        {
          suggestions: [
            existing.scope
              ? 'To keep its scope, repeat its role and prefixes. To change it, delete the file.'
              : 'Choose another name, or delete the file.',
          ],
        },
      );
    // Issuing a certificate again renews it, and grants nothing new.
    if (existing === undefined && !flags['partial-prefix']) refusePartialPrefix(identity);
    const oldHosts = existing?.hosts ?? [];
    const file = await authority.issueFile(fileName, { ...identity, hosts: hosts ?? oldHosts, days });
    const rows = readLeafCertificates([file]);
    const droppedHosts = oldHosts.filter((host) => !rows[0]?.hosts.includes(host));
    if (droppedHosts.length > 0)
      printWarning(
        `The new certificate no longer includes ${droppedHosts.join(', ')}. --host replaces the entire list.`,
      );
    this.printResult(rows[0], () => renderCertificateTable(rows));
    this.note(describeCutLifetimes(authority, [file], flags.ca));
  }
}

function addScope(caller: Caller, prefixes: string[] | undefined, readPrefixes: string[] | undefined): Caller {
  if (prefixes === undefined && readPrefixes === undefined) return caller;
  const scope = { prefixes: [...new Set(prefixes)], readPrefixes: [...new Set(readPrefixes)] };
  const problem = findScopeProblem(caller.role, scope) ?? findOverlapProblem(caller.role, scope);
  if (problem !== undefined) throw createUsageError(problem);
  return { ...caller, scope };
}

function refusePartialPrefix(caller: Caller): void {
  const prefix = findPartialPrefix(caller);
  if (prefix === undefined) return;
  const [given, longer, complete] = ['', '2/', '/'].map((end) => JSON.stringify(prefix + end));
  throw createUsageError(`The prefix ${given} would also cover keys such as ${longer}. Nothing was issued.`, [
    `Write ${complete}, or add --partial-prefix if you mean all of them.`,
  ]);
}

function resolveIdentity(
  name: string | undefined,
  nodeId: NodeId | undefined,
  role: (typeof CLIENT_ROLES)[number] | undefined,
): Caller {
  if ((name === undefined) === (nodeId === undefined)) throw createUsageError('Give a NAME or --node ID.');
  if (nodeId !== undefined) return { name: nodeId, role: 'peer' };
  if (name === undefined || !CLIENT_NAME_PATTERN.test(name) || /^(node-.*|ca)$/.test(name))
    throw createUsageError(
      `"${name}" is not a valid name. Use up to 64 letters, digits, and . _ @ -, but not ca or node-….`,
    );
  if (role === undefined)
    throw createUsageError(`A certificate for ${name} needs a role.`, ['Add --role metrics, read, write or admin']);
  return { name, role };
}
