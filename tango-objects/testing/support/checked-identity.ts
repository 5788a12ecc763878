/** Checks the payloads of stress tests. */
import { type Identity, identityOf, Payloads } from '../../../runtime/simulation/payloads.ts';

/** Like `identityOf`, but throws unless every byte of the payload matches its identity. */
export function checkedIdentityOf(payload: Uint8Array): Identity {
  const { thread, sequence } = identityOf(payload);
  const expected = new Payloads(payload.length).make(thread, sequence);
  const at = expected.findIndex((byte, i) => byte !== payload[i]);
  if (at < 0) return { thread, sequence };
  const values = `thread=${thread}, sequence=${sequence}, byte=${at} of ${payload.length}`;
  throw new Error(`a payload is corrupt: ${values}`);
}
