/** The size from which the state of a map, sorted map or set is stored as a table. */

const TABLE_BYTES_MIN = 4 * 2 ** 20;

/**
 * Returns the threshold for a log that is being opened. It reaches the other threads in LogSizes.
 *
 * FOR TESTS ONLY: TANGOLOG_TEST_TABLE_BYTES replaces it, so that small objects use tables too. Child
 * processes inherit the variable. It is not part of the public interface.
 */
export function tableBytesMin(): number {
  const forTests = Number(process.env.TANGOLOG_TEST_TABLE_BYTES);
  return forTests > 0 ? forTests : TABLE_BYTES_MIN;
}
