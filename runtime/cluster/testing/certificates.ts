/** Generates certificates for a test's servers and clients with openssl. */
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const HAS_OPENSSL = spawnSync('openssl', ['version']).status === 0;

export interface Certificate {
  /** The file paths of the certificate and its key. */
  readonly cert: string;
  readonly key: string;
}

/** A certificate authority that writes its files to one folder. */
export class Authority {
  readonly #folder: string;
  readonly #own: Certificate;

  constructor(folder: string, name: string) {
    this.#folder = folder;
    this.#own = this.#make(name, ['-x509', '-days', '2']);
  }

  /** The path of the CA certificate that peers must trust. */
  get ca(): string {
    return this.#own.cert;
  }

  /** Issues a certificate for a loopback server or a client. With `days` set to 0, it is already expired. */
  sign(name: string, days = 2): Certificate {
    const { cert, key } = this.#make(name, []);
    const extensions = join(this.#folder, `${name}.ext`);
    writeFileSync(extensions, 'subjectAltName=IP:127.0.0.1,DNS:localhost\n');
    openssl('x509', '-req', '-in', cert, '-out', cert, '-days', `${days}`, '-extfile', extensions, [
      ...['-CA', this.#own.cert, '-CAkey', this.#own.key, '-CAcreateserial'],
    ]);
    return { cert, key };
  }

  #make(name: string, flags: readonly string[]): Certificate {
    const [cert, key] = ['crt', 'key'].map((end) => join(this.#folder, `${name}.${end}`));
    const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
    openssl('req', '-new', '-subj', `/CN=${name}`, '-keyout', key, '-out', cert, [
      ...curve,
      ...flags,
    ]);
    return { cert, key };
  }
}

function openssl(...flags: (string | readonly string[])[]): void {
  execFileSync('openssl', flags.flat(), { stdio: 'ignore' });
}
