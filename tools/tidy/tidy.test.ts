/**
 * STYLE.md as a test: reads the source tree once and lists every offence as
 * `file:line: what, use instead`. The checks, with tests of their own, are in tools/tidy/.
 */
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  checkCircles,
  checkDeadFiles,
  checkImportDirection,
  checkIndex,
  checkRooms,
  checkTestingApart,
  checkTestPackages,
} from './import-checks.ts';
import { checkLinks } from './link-checks.ts';
import { type Finding, findRoot, formatFinding, readSourceTree } from './source-tree.ts';
import {
  checkAmbientEffects,
  checkAtomics,
  checkCitedRules,
  checkMarks,
  checkReadmes,
  checkRealTime,
  checkSizes,
  checkThreadEntries,
  checkWords,
} from './text-checks.ts';

/** The files that bind clock, timers, random and storage to the real ones; each needs a reason. */
const MAY_USE_AMBIENT_EFFECTS: ReadonlySet<string> = new Set([
  // The host gives its actors the clock and the timers.
  'actors/actor-host.ts',
  // Starting and stopping threads is a handshake with a deadline.
  'actors/actor-system.ts',
  // Lets the answer to stop() leave before the port is closed; tells how busy the loop was.
  'actors/actor-thread.ts',
  // Threads that attach in a crowd try again a moment later.
  'actors/registrar.ts',
  // Sockets may be files, which a process that ended abruptly has left.
  'actors/local-socket.ts',
  'actors/start-thread.ts',
  // A monitor that is not there yet is connected to a moment later.
  'actors/watch.ts',
  // A budget for the whole run of many seeds; no seed sees it.
  'actors/testing/simulation/simulate-seeds.ts',
  // Copies the compiled sources, for tests.
  'runtime/testing/simulation/mutant-copy.ts',
  // Notices threads whose event loop stands.
  'runtime/objects/playback/follower.ts',
  'runtime/objects/sessions/sessions.ts',
  // Polls the tail while a program reads the memory figures.
  'runtime/stats/state-sizes.ts',
  // A live iteration looks at the tail again after a while.
  'runtime/log/abort.ts',
  // Looks now and then whether a program has anything else to do.
  'runtime/log/endless-waits.ts',
  // Lock a directory, and look who has it.
  'runtime/journal/directory-holder.ts',
  'runtime/journal/directory-lock.ts',
  'runtime/journal/folder-lock.ts',
  'runtime/journal/system-lock.ts',
  // Puts the real clock, random and storage into the runtime.
  'runtime/open.ts',
  'runtime/log/closing.ts',
  'runtime/testing/in-thread-log.ts',
  // Keeps a journal in files.
  'runtime/journal/disk-folder.ts',
  'runtime/journal/disk-store.ts',
  'runtime/journal/store-directory.ts',
  'tango-objects/testing/support/opened-logs.ts',
  'tango-objects/testing/disk/refused-opens.ts',
  'tango-objects/testing/contract/places.ts',
  // Waits for replies until a deadline.
  'runtime/log/mailbox-link.ts',
  // A dead thread's actors have a moment to move.
  'runtime/recovery/supervision.ts',
  // Waits for the members of an etcd cluster until a deadline, and reads certificates.
  'runtime/cluster/etcd/etcd-client.ts',
  'runtime/cluster/etcd/etcd-options.ts',
  'runtime/cluster/etcd/grpc-connection.ts',
  'actors/conditions.ts',
  // Gives the event loop turns while it checks an open log.
  'runtime/testing/simulation/log-scan.ts',
  // Give tests a cluster.
  'runtime/cluster/testing/certificates.ts',
  'runtime/cluster/testing/cluster-contract.ts',
  'runtime/cluster/testing/etcd-cluster.ts',
  'runtime/cluster/testing/memory-cluster.ts',
  // Times tasks.
  'tango-objects/pool/tango-pool.ts',
  // Jobs are due by the clock of the thread that adds or takes them.
  'runtime/objects/changes/timekeeper.ts',
  'tango-objects/jobs/job-shutdown.ts',
  'tango-objects/jobs/job-workers.ts',
  'tango-objects/jobs/tango-jobs.ts',
  // Poll the log, retry its errors, and limit how long a slot stays empty.
  'tango-objects/jobs/job-retries.ts',
  'tango-objects/jobs/running-jobs.ts',
  'tango-objects/jobs/thread-slots.ts',
  // Nodes have the time of who creates and sets them.
  'tango-objects/namespace/node-changes.ts',
  // Keeps them real in tests that replace them.
  'shared-memory/real-time.ts',
  // A thread rests here and nowhere else.
  'shared-memory/idle.ts',
  // Give tests their deadlines.
  'shared-memory/testing/patience.ts',
  'shared-memory/testing/within.ts',
]);

/** Texts and results with names that are released. */
const MAY_BE_VAGUE =
  /^tools\/released\/|^bench\/experiments\/(?:faults\/waits|objects\/dashboard|smoke)\.|\/figures\.md$/;

const root = findRoot(dirname(fileURLToPath(import.meta.url)));
const tree = readSourceTree(root);

function none(findings: Iterable<Finding>): void {
  const lines = Array.from(findings, formatFinding);
  if (lines.length === 0) return;
  console.log(`\n${lines.join('\n')}`);
  throw new Error(lines.length === 1 ? lines[0] : `${lines.length} findings; first ${lines[0]}`);
}

const tidy = suite('tidy');

tidy('found the source tree', () => {
  assert.ok(tree.has('tools/tidy/tidy.test.ts'), root);
});

tidy('each folder imports only from those to its left', () => none(checkImportDirection(tree)));

tidy('the product takes nothing from testing/', () => none(checkTestingApart(tree)));

tidy('the rooms of the runtime import in one direction', () => none(checkRooms(tree)));

tidy('no files import each other in a circle', () => none(checkCircles(tree)));

tidy('index.ts re-exports and nothing else', () => none(checkIndex(tree)));

tidy('packages for tests stay in tests and bench/', () => none(checkTestPackages(tree)));

tidy('every source file is reached from an entry', () => none(checkDeadFiles(tree)));

tidy('Atomics appears only in shared-memory/', () => none(checkAtomics(tree)));

tidy('clock, timers, random and files enter by constructor', () => {
  none(checkAmbientEffects(tree, MAY_USE_AMBIENT_EFFECTS));
});

tidy('what waits goes on under fake timers', () => none(checkRealTime(tree)));

tidy('threads begin with no top-level await', () => none(checkThreadEntries(tree)));

tidy('files, lines and functions keep to their sizes', () => none(checkSizes(tree)));

tidy('no mark of unfinished work, no test that hides others', () => none(checkMarks(tree)));

tidy('comments cite rules that exist', () => none(checkCitedRules(tree)));

tidy('texts name the thread or caller that they mean', () => {
  none(checkWords(tree, MAY_BE_VAGUE));
});

tidy('links lead somewhere', () => none(checkLinks(tree)));

tidy('each folder has a README', () => none(checkReadmes(tree)));

tidy.run();
