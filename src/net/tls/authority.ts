import { createPrivateKey, generateKeyPairSync, type KeyObject, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { createWriteError, isNotFoundError } from '../../lib/fs-errors.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { writeFileAtomic } from '../../lib/sys/whole-file.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { DAY_MS } from '../../lib/time.ts';
import type { CertificateContent, Issuer } from './certificate.ts';
import { certificatesIn, hostsOf, isRoot, pemOf, privateKeyIn } from './pem.ts';
import { isProtected } from './pem-mistake.ts';
import { type Caller, callerIn, unitOf } from './roles.ts';
import { signToken } from './token.ts';
import { validityOf } from './validity.ts';

const CERTIFICATE_FILE = 'ca.crt';
const KEY_FILE = 'ca.key';
const ISSUED_FILE = /\.pem$/;

const AUTHORITY_DAYS = 3_650;

/** Every node has these names on its own machine. */
const LOCAL_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1'];

/** The content of a certificate for a node or a client. */
export interface Wanted extends Caller {
  /** More names and addresses of a node, for clients that check them. */
  readonly hosts: readonly string[];
  readonly days: number;
}

/**
 * A certificate authority for one cluster, in a directory. `ca.crt` has its own certificate, and those of earlier
 * authorities that are still trusted; `ca.key` has the same and its private key.
 */
export class Authority {
  readonly #directory: string;
  /** The content of `ca.crt`. The first certificate is that of this authority. */
  readonly #trusted: string;
  readonly #key: KeyObject;

  private constructor(directory: string, trusted: string, key: KeyObject) {
    this.#directory = directory;
    this.#trusted = trusted;
    this.#key = key;
  }

  /** Errors: `cannot-create` if the directory has an authority already. */
  static async create(directory: string): Promise<Authority> {
    await makeDirectories(directory).catch((cause: unknown) => {
      throw createWriteError(directory, cause);
    });
    if (existsSync(join(directory, KEY_FILE)))
      throw new RaftError('cannot-create', `${directory} already has a certificate authority.`, {
        suggestions: ['To replace it: raft tls renew --new-ca'],
      });
    const key = newKey();
    return Authority.#save(directory, await newRoot(key), key);
  }

  static async openOrCreate(directory: string): Promise<Authority> {
    return existsSync(join(directory, KEY_FILE)) ? Authority.open(directory) : Authority.create(directory);
  }

  /** Errors: `no-such-file`, `configuration`. */
  static open(directory: string): Authority {
    try {
      const { file, text } = pemOf(join(directory, KEY_FILE), readFileSync(join(directory, KEY_FILE)));
      const key = privateKeyIn(text);
      if (key === undefined && isProtected(text)) throw protectedKey(file, join(directory, CERTIFICATE_FILE));
      const certificates = certificatesIn(text);
      assert(certificates.some(isRoot), 'It has a certificate');
      return new Authority(directory, certificates.join(''), createPrivateKey(key ?? ''));
    } catch (cause) {
      if (cause instanceof RaftError) throw cause;
      throw new RaftError(
        isNotFoundError(cause) ? 'no-such-file' : 'configuration',
        `${directory} has no ${isNotFoundError(cause) ? '' : 'readable '}certificate authority.`,
        { suggestions: [`raft tls init ${quoteShellArg(directory)}   # creates one`], cause },
      );
    }
  }

  /** Returns a new private key, its certificate and the trusted authorities, in PEM. */
  async issue({ name, role, hosts, days }: Wanted): Promise<string> {
    const key = newKey();
    const usage =
      role === 'peer'
        ? ({ type: 'node', hosts: [...new Set([...LOCAL_HOSTS, ...hosts])] } as const)
        : ({ type: 'client' } as const);
    const certificate = await certificateOf({ name, unit: unitOf(role), key, days, usage }, this.#issuer);
    return `${textOf(key)}${certificate}${this.#trusted}`;
  }

  /** Issues a certificate into a file of the directory, and returns its path. Replaces an older one. */
  async issueFile(fileName: string, wanted: Wanted): Promise<string> {
    return write(join(this.#directory, `${fileName}.pem`), await this.issue(wanted));
  }

  /** The name and role in the certificate of a file; undefined without one. */
  ownerOf(fileName: string): Caller | undefined {
    const path = join(this.#directory, `${fileName}.pem`);
    const [own] = existsSync(path) ? certificatesIn(readFileSync(path, 'utf8')) : [];
    return callerIn({ ...own?.toLegacyObject().subject });
  }

  /** A token for clients without a certificate. */
  token(caller: Caller, days: number): string {
    return signToken(caller, Date.now() + days * DAY_MS, this.#key);
  }

  /** Replaces all certificates in the directory by new ones with the same content. Returns their paths. */
  async renew(): Promise<readonly string[]> {
    const files = readdirSync(this.#directory).filter((name) => ISSUED_FILE.test(name));
    const renewed: string[] = [];
    for (const file of files) {
      const [own] = certificatesIn(readFileSync(join(this.#directory, file), 'utf8'));
      const caller = callerIn({ ...own?.toLegacyObject().subject });
      if (own === undefined || caller === undefined) continue;
      const { startsMs, endsMs } = validityOf(own);
      // One that had to end with its authority may have been shorter than a day.
      const days = Math.max(1, Math.round((endsMs - startsMs) / DAY_MS));
      const wanted = { ...caller, hosts: hostsOf(own), days };
      renewed.push(await this.issueFile(file.slice(0, -'.pem'.length), wanted));
    }
    return renewed;
  }

  /**
   * Replaces this authority by a new one, which trusts both. The old authority signs the certificate of the new one,
   * so clients that trust only the old one accept certificates of the new one.
   */
  async replace(): Promise<Authority> {
    const key = newKey();
    const root = await newRoot(key);
    const [certificate] = certificatesIn(root);
    const name = String(certificate?.toLegacyObject().subject.CN);
    const content = {
      name,
      unit: undefined,
      key,
      days: AUTHORITY_DAYS,
      usage: { type: 'authority' },
    } as const;
    const bridge = await certificateOf(content, this.#issuer);
    return Authority.#save(this.#directory, `${root}${bridge}${this.#trusted}`, key);
  }

  /** Ends the trust in earlier authorities. */
  forgetOthers(): Promise<Authority> {
    return Authority.#save(this.#directory, this.#certificate, this.#key);
  }

  static async #save(directory: string, trusted: string, key: KeyObject): Promise<Authority> {
    // One file has all that belongs together, so that no interruption can separate it.
    await write(join(directory, KEY_FILE), `${textOf(key)}${trusted}`);
    await write(join(directory, CERTIFICATE_FILE), trusted, 0o644);
    return new Authority(directory, trusted, key);
  }

  get #certificate(): string {
    return `${certificatesIn(this.#trusted).find(isRoot)}`;
  }

  get #issuer(): Issuer {
    return { certificate: this.#certificate, key: this.#key };
  }
}

/** The file needs the certificates beside the key, and `openssl` writes only the key. */
function protectedKey(file: string, certificates: string): RaftError {
  const [key, next] = [quoteShellArg(file), quoteShellArg(`${file}.new`)];
  return new RaftError('configuration', `${file} is protected by a passphrase.`, {
    suggestions: [
      `(openssl pkey -in ${key}; cat ${quoteShellArg(certificates)}) > ${next} && mv ${next} ${key}   # removes it`,
    ],
  });
}

function newRoot(key: KeyObject): Promise<string> {
  // Two authorities of the same cluster must have different names.
  const name = `raft CA ${randomBytes(4).toString('hex')}`;
  const content = { name, unit: undefined, key, days: AUTHORITY_DAYS, usage: { type: 'authority' } } as const;
  return certificateOf(content, { certificate: undefined, key });
}

/** Loading the library takes longer than most commands run. */
async function certificateOf(content: CertificateContent, issuer: Issuer): Promise<string> {
  const { createCertificate } = await import('./certificate.ts');
  return createCertificate(content, issuer);
}

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
}

function textOf(key: KeyObject): string {
  return String(key.export({ format: 'pem', type: 'pkcs8' }));
}

/** Replaces a file at once, and returns its path. Errors: `cannot-create`, `disk-full`, `disk-failed`. */
async function write(path: string, text: string, mode = 0o600): Promise<string> {
  await writeFileAtomic(path, [text], { replaces: true, mode }).catch((cause: unknown) => {
    throw createWriteError(path, cause);
  });
  return path;
}
