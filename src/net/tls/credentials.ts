import { createPrivateKey, type X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
import { Agent, type AgentOptions } from 'node:https';
import {
  checkServerIdentity,
  createSecureContext,
  DEFAULT_CIPHERS,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
} from 'node:tls';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { DAY_MS } from '../../lib/time.ts';
import { certificatesIn, isRoot, privateKeyIn, readPem } from './pem.ts';
import { mistakeIn } from './pem-mistake.ts';
import { type Caller, callerIn } from './roles.ts';
import { expiresSoon, type Validity, validityOf } from './validity.ts';

/** How often the files are checked for changes, in milliseconds. */
const CHECK_INTERVAL_MS = 1_000;

/**
 * With the other curves of the default, a handshake takes three times as long, and many clients at once would delay
 * heartbeats. The cipher is faster than the first one of the default, and no less safe.
 */
const FAST = {
  ecdhCurve: 'X25519:P-256',
  ciphers: ['TLS_AES_128_GCM_SHA256', ...DEFAULT_CIPHERS.split(':')].join(':'),
};

export interface CredentialsOptions {
  /** Throws if the content cannot be used. It is called again for new files. */
  check?(identity: Identity): void;
  /** Is told about new files that are invalid, and about a certificate that expires soon. */
  warn?(message: string): void;
}

/** What the files of a certificate contain. */
export interface Identity {
  /** The name and role in the certificate; undefined without a certificate. */
  readonly caller: Caller | undefined;
  /** The certificate and its issuers, but not the roots. */
  readonly chain: readonly X509Certificate[];
  /** The certificate authorities to trust. */
  readonly roots: readonly X509Certificate[];
  /** The same in PEM, to create a context. */
  readonly pem: Pick<SecureContextOptions, 'ca' | 'cert' | 'key' | 'ecdhCurve' | 'ciphers'>;
  readonly context: SecureContext;
}

/** What a TLS connection to a node needs. */
export interface ClientTlsOptions {
  readonly secureContext: SecureContext;
  readonly checkServerIdentity: typeof checkServerIdentity;
}

/**
 * A private key, its certificate and the certificate authorities to trust, from PEM files in any order. New files are
 * taken up with the next connection. If they are invalid, the old content stays in use.
 */
export class Credentials {
  readonly files: readonly string[];
  readonly #options: CredentialsOptions;
  #identity: Identity;
  #stamp: string;
  #checkedMs = performance.now();
  #warnedMs = 0;

  /** Errors: `no-such-file`, `not-permitted`, `configuration`, and those of `check`. */
  constructor(files: readonly string[], options: CredentialsOptions = {}) {
    this.files = files;
    this.#options = options;
    this.#stamp = stampOf(files);
    this.#identity = this.#read();
  }

  /** The current content of the files. The same object as long as they do not change. */
  get identity(): Identity {
    const nowMs = performance.now();
    if (nowMs - this.#checkedMs < CHECK_INTERVAL_MS) return this.#identity;
    this.#checkedMs = nowMs;
    this.#warnBeforeEnd();
    const stamp = stampOf(this.files);
    if (stamp === this.#stamp) return this.#identity;
    this.#stamp = stamp;
    try {
      this.#identity = this.#read();
    } catch (error) {
      this.#options.warn?.(`${toRaftError(error).message} The last valid certificate stays in use.`);
    }
    return this.#identity;
  }

  /** How long the certificate is valid; undefined without one. */
  get validity(): Validity | undefined {
    const [own] = this.identity.chain;
    return own && validityOf(own);
  }

  /** When the certificate expires, in milliseconds since 1970; undefined without one. For programs that use the library. */
  get endsMs(): number | undefined {
    return this.validity?.endsMs;
  }

  /** Options for a new connection to a node. */
  get client(): ClientTlsOptions {
    return { secureContext: this.identity.context, checkServerIdentity: checkNode };
  }

  #read(): Identity {
    const identity = identityIn(this.files);
    this.#options.check?.(identity);
    return identity;
  }

  /** Once a day, when the certificate expires soon. */
  #warnBeforeEnd(): void {
    const [own] = this.#identity.chain;
    const nowMs = Date.now();
    if (own === undefined || nowMs - this.#warnedMs < DAY_MS || !expiresSoon(validityOf(own), nowMs)) return;
    this.#warnedMs = nowMs;
    const expires = validityOf(own).endsMs < nowMs ? 'expired' : 'expires';
    this.#options.warn?.(`The certificate in ${this.files.join(', ')} ${expires} on ${own.validTo}.`);
  }

  agent(options: AgentOptions): Agent {
    return new FreshAgent(options, this);
  }
}

/** Uses the current certificate for each new connection. */
class FreshAgent extends Agent {
  readonly #credentials: Credentials;

  constructor(options: AgentOptions, credentials: Credentials) {
    super(options);
    this.#credentials = credentials;
  }

  override createConnection(...[options, callback]: Parameters<Agent['createConnection']>) {
    return super.createConnection({ ...options, ...this.#credentials.client }, callback);
  }
}

/** A node may have any address. Its certificate says that it is one. A proxy needs a certificate for its host name. */
function checkNode(host: string, certificate: PeerCertificate): Error | undefined {
  return callerIn({ ...certificate.subject })?.role === 'peer'
    ? undefined
    : checkServerIdentity(host, certificate);
}

/** Changes with the content of the files. */
function stampOf(files: readonly string[]): string {
  return files
    .map((file) => {
      try {
        const { ino, size, mtimeMs } = statSync(file);
        return `${ino} ${size} ${mtimeMs}`;
      } catch (error) {
        // Reading the file will report it.
        return String(error);
      }
    })
    .join();
}

/** Reads PEM files. Errors: `no-such-file`, `not-permitted`, `configuration`. */
function identityIn(files: readonly string[]): Identity {
  const names = files.join(', ');
  const pems = files.map(readPem);
  const text = pems.map((pem) => pem.text).join('\n');
  const shown = pems.find((pem) => pem.text.includes('BEGIN CERTIFICATE')) ?? pems[0];
  const invalid = (what: string): RaftError =>
    new RaftError('configuration', `${names} ${what}.`, {
      suggestions: [`raft tls show ${quoteShellArg(shown?.file ?? '')}`],
    });
  try {
    const certificates = certificatesIn(text);
    const roots = certificates.filter(isRoot);
    const own = certificates.find((each) => !each.ca);
    // The authorities may include one that is signed by an earlier authority, even without a client certificate.
    const issuers = certificates.filter((each) => each !== own && !isRoot(each));
    const chain = own === undefined ? [] : [own, ...issuers];
    const key = privateKeyIn(text);
    // Useless files are ignored if the others are complete.
    const isComplete = roots.length > 0 && own !== undefined && key !== undefined;
    const mistake = isComplete ? undefined : pems.map(mistakeIn).find((each) => each !== undefined);
    if (mistake !== undefined) throw mistake;
    if (roots.length === 0) throw invalid('has no CA certificate');
    if (own !== undefined && key === undefined) throw invalid('has a certificate, but not its private key');
    if (own !== undefined && !own.checkPrivateKey(createPrivateKey(key ?? '')))
      throw invalid('has a private key that does not match its certificate');
    const pem = {
      ...FAST,
      ca: roots.map(String),
      ...(own === undefined ? {} : { cert: chain.map(String).join(''), key }),
    };
    const caller = callerIn({ ...own?.toLegacyObject().subject });
    return { caller, chain, roots, pem, context: createSecureContext(pem) };
  } catch (error) {
    throw error instanceof RaftError ? error : invalid('has a damaged certificate or key');
  }
}
