/**
 * Everything that a store or a cluster may contain, grouped by the format that introduced it.
 * formats-codes.test.ts compares these lists with the code. Formats 1 to 4 are released, so their lists
 * never change: see docs/reference/format.md.
 *
 * An operation's row reads `TYPE operation CODE: LENGTH`, where the length counts the code and all fields.
 * `any` in place of a code or a length means that the type accepts any value there. A later row replaces an
 * earlier row with the same text before the colon.
 */

const FORMAT_1 = `
type counter
type ledgers
type list
type locks
type log-map
type map
type namespace
type queue
type register
type set
type sorted-map
map operation 0: 3
map operation 1: 3
map operation 2: 4
map operation 3: 2
map operation 4: 1
map operation 5: 6
ledgers operation 0: 2
ledgers operation 1: 4
ledgers operation 2: 2
ledgers operation 3: 2
ledgers operation 4: 4
list operation 0: any
list operation 1: 3
list operation 2: 3
list operation 3: 2
list operation 4: 1
locks operation 0: 4
locks operation 1: 4
locks operation 2: 4
locks operation 3: 4
namespace operation 0: 6
namespace operation 1: 5
namespace operation 2: 3
namespace operation 3: 3
namespace operation 4: 2
namespace operation 5: 3
queue operation 0: any
queue operation 1: 1
queue operation 2: 1
register operation any: 2
set operation 0: 2
set operation 1: 2
set operation 2: 1
store record kinds: 1 2 3 4
entry kinds: 0 1 2
record version: 1
record kinds: 1 2 3 4 5 6
marks without a checkpoint: 1
checkpoint index fields: covered limit limitBefore aborted sections
checkpoint section fields: object bytes digest lowest parts
state tags: 0 1 2 3
value tags: 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24
classes of bytes: 15
map state length: 3
log-map state length: 6
ledgers state length: 5
locks state length: 4
locks state fields: floor idle
namespace state fields: path data owner czxid mzxid pzxid ctime mtime version creates
etcd begin fields: revision position batches
etcd live fields: upTo living
directory create fields: name type refers
directory drop fields: drop trimmed
directory entry fields: id type since refers
directory state fields: entries dropped forgotten drops streams free
`;

const FORMAT_2 = `
type jobs
map operation 6: 4
map operation 7: 4
map operation 8: 5
map operation 9: 3
map operation 10: 4
map operation 11: 3
jobs operation 0: 8
jobs operation 1: 3
jobs operation 2: 5
jobs operation 3: 6
jobs operation 4: 4
jobs operation 5: 2
jobs operation 6: 4
jobs operation 7: 3
jobs operation 8: 16
jobs operation 9: 4
jobs operation 10: 9
jobs operation 11: 9
jobs operation 12: 6
jobs operation 13: 6
jobs operation 14: 3
jobs operation 15: 3
jobs operation 16: 3
jobs operation 17: 5
jobs operation 18: 3
jobs operation 19: 8
jobs operation 20: 7
jobs operation 21: 6
jobs operation 22: 3
jobs operation 23: 4
jobs operation 24: 2
jobs operation 25: 2
jobs operation 26: 6
jobs state lengths: 12 6 7 6
jobs thread flags: 1 2 4 8 16
locks operation 0: 5
locks operation 1: 5
locks operation 2: 5
namespace operation 6: 3
range fields: gte gt lte lt prefix reverse offset limit
map state length: 4
log-map state length: 7
locks state length: 6
checkpoint index fields: covered limit limitBefore aborted relocated sections
directory rename fields: rename to trimmed
directory former name fields: id name at index
directory state fields: entries dropped forgotten drops streams free formerNames
upgrades state fields: begun completed
state tags: 0 1 2 3 4 8 10
version update tag and length: 0 5
`;

const FORMAT_3 = `
jobs operation 28: 16
jobs operation 29: 9
jobs operation 30: 9
jobs operation 31: 5
jobs operation 32: 8
jobs operation 33: 7
jobs operation 34: 3
jobs operation 35: 5
jobs operation 36: 2
jobs state lengths: 12 6 10 6
jobs timing length: 6
marks without a checkpoint: 1 9007199254740991
etcd begin fields: revision position batches format
jobs operation 27: 5
`;

const FORMAT_4 = `
record kinds: 1 2 3 4 5 6 7
`;

const FORMAT_5 = `
jobs operation 37: 9
jobs operation 38: 5
jobs operation 39: 8
jobs operation 40: 6
jobs operation 41: 2
jobs operation 42: 2
jobs operation 8: 17
jobs operation 28: 17
value tags: 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30
locks operation 0: 6
locks operation 1: 6
locks operation 4: 1
locks state fields: floor idle raisedAt
store record kinds: 1 2 3 5 4
upgrades state fields: begun completed names
directory create fields: name type refers streams
directory options fields: options
directory codec fields: codec
directory forget fields: forget
directory stored options fields: historyBytes compaction
directory entry fields: id type since refers codec
directory state fields: entries dropped forgotten drops streams free formerNames options
`;

/** The rows of each format, starting with format 1. */
export const FORMAT_CODES: readonly (readonly string[])[] = [
  FORMAT_1,
  FORMAT_2,
  FORMAT_3,
  FORMAT_4,
  FORMAT_5,
].map((rows) => rows.trim().split('\n'));
