import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { checkEtcdOptions } from './etcd-options.ts';

const options = suite('etcd options');

options('an error does not reveal a private key that is not in PEM format', () => {
  const { privateKey } = generateKeyPairSync('ed25519');
  const pem = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const der = privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64');
  // The last two values cause other system errors: they are too long for a path, or contain a null byte.
  for (const value of [der, btoa(pem), der.repeat(100), `${der}\0`]) {
    for (const tls of [{ ca: value }, { cert: pem, key: value }]) {
      assert.throws(
        () => checkEtcdOptions({ endpoints: ['127.0.0.1:2379'], prefix: 'p', ...tls }),
        (error: TangoError) => {
          assert.match(error.message, /^etcd\.(ca|key) must be PEM text .* code=E/);
          assert.not.ok(inspect(error, { depth: null }).includes(value.slice(0, 40)));
          return error.code === 'ERR_INVALID_ARGUMENT';
        },
      );
    }
  }
});

options('a PEM file may be named by a file: URL', () => {
  const path = join(temporaryDirectory(), 'the ca.pem');
  const check = (ca: URL | string) =>
    checkEtcdOptions({ endpoints: ['127.0.0.1:2379'], prefix: 'p', ca });
  writeFileSync(path, rootCertificates[0]);
  for (const ca of [pathToFileURL(path), pathToFileURL(path).href])
    assert.equal(check(ca).endpoints[0].tls, { ca: rootCertificates[0] });
  assert.throws(() => check(new URL('https://127.0.0.1/ca.pem')), /etcd\.ca must be PEM text/);
});

options.run();
