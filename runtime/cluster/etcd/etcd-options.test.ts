import { generateKeyPairSync } from 'node:crypto';
import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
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

options.run();
