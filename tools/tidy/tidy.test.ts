/**
 * Enforces STYLE.md. It reads the source tree once, and lists every violation as `file:line: what, use
 * instead`. checks.test.ts tests the checks themselves.
 */
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  checkCycles,
  checkDeadFiles,
  checkImportDirection,
  checkIndex,
  checkLayers,
  checkNoTestImports,
  checkTestPackages,
} from './import-checks.ts';
import { checkLinks } from './link-checks.ts';
import { type Finding, findRoot, formatFinding, readSourceTree } from './source-tree.ts';
import {
  checkAmbientEffects,
  checkAtomics,
  checkCitedRules,
  checkMarkers,
  checkReadmes,
  checkRealTime,
  checkSizes,
  checkWords,
  checkWorkerEntries,
} from './text-checks.ts';

/** The files that may use the real clock, timers, randomness and file system. Each needs a reason. */
const MAY_USE_AMBIENT_EFFECTS: ReadonlySet<string> = new Set([
  // The host provides the clock and the timers to its actors.
  'actors/actor-host.ts',
  // Starting and stopping threads is a handshake with a deadline.
  'actors/actor-system.ts',
  // Sends the reply to stop() before closing the port, and reports event-loop utilization.
  'actors/actor-thread.ts',
  // Threads that attach at the same time retry after a delay.
  'actors/registrar.ts',
  // Checks whether a socket is closed. The other file removes stale socket files and restores deleted ones.
  'actors/local-socket.ts',
  'actors/socket-file.ts',
  'actors/start-thread.ts',
  // Releases obsolete tables on a timer. It does not run in the simulator.
  'actors/table-registry.ts',
  // Retries the connection to a monitor that has not started yet.
  'actors/watch.ts',
  // Enforces a time budget for a run of many seeds. The seeds never see this clock.
  'actors/simulation/simulate-seeds.ts',
  // Copies the compiled sources, for tests.
  'runtime/testing/simulation/mutant-copy.ts',
  // Detects threads whose event loop is blocked.
  'runtime/objects/playback/idle-playback.ts',
  'runtime/objects/sessions/sessions.ts',
  // Polls the tail while a program reads the memory statistics.
  'runtime/stats/state-sizes.ts',
  // A live iteration polls the tail.
  'runtime/log/abort.ts',
  // Periodically checks whether the program has other work.
  'runtime/log/endless-waits.ts',
  // Lock a directory, and identify its holder.
  'runtime/store/directory-holder.ts',
  'runtime/store/directory-lock.ts',
  'runtime/store/migration-lock.ts',
  'runtime/store/side-files.ts',
  'runtime/store/store-lock.ts',
  'runtime/store/system-lock.ts',
  // Injects the real clock, randomness and storage into the runtime.
  'runtime/open.ts',
  'runtime/backends/closing.ts',
  'runtime/testing/in-thread-log.ts',
  // Stores a journal in files.
  'runtime/store/disk-folder.ts',
  'runtime/store/disk-store.ts',
  'runtime/store/file-ownership.ts',
  'runtime/store/read-only-store.ts',
  'runtime/store/store-directory.ts',
  // Open, watch and list the files of a shared store. The protocol reaches them through StoreAccess.
  'runtime/store/process-files.ts',
  'runtime/processes/process-watch.ts',
  'runtime/processes/shared-store.ts',
  'runtime/processes/store-access.ts',
  'runtime/processes/shared-file-client.ts',
  // Create, copy and damage real stores, for tests.
  'tango-objects/testing/processes/interrupt-write.ts',
  'tango-objects/testing/processes/shared-directory.ts',
  'tango-objects/testing/support/opened-logs.ts',
  'tango-objects/testing/disk/refused-opens.ts',
  'tango-objects/testing/contract/places.ts',
  'tango-objects/testing/processes/shared-directory.ts',
  // Interrupts a real write to a store.
  'tango-objects/testing/processes/interrupt-write.ts',
  // Divides the ticks of the real event loop.
  'runtime/log/tick-slices.ts',
  // Waits for replies until a deadline.
  'runtime/log/mailbox-link.ts',
  // Waits briefly for a dead thread's actors to move.
  'runtime/recovery/supervision.ts',
  // Waits for the members of an etcd cluster until a deadline, and reads certificates.
  'runtime/cluster/etcd/etcd-client.ts',
  'runtime/cluster/etcd/etcd-options.ts',
  'runtime/cluster/etcd/grpc-connection.ts',
  'actors/conditions.ts',
  // Yields to the event loop while it checks an open log.
  'runtime/simulation/log-scan.ts',
  // Provide clusters for tests.
  'runtime/cluster/testing/certificates.ts',
  'runtime/cluster/testing/cluster-contract.ts',
  'runtime/cluster/local-etcd.ts',
  'runtime/cluster/testing/memory-cluster.ts',
  // Times tasks.
  'tango-objects/pool/tango-pool.ts',
  // Jobs become due by the clock of the thread that adds or takes them.
  'runtime/objects/changes/timekeeper.ts',
  'tango-objects/jobs/job-shutdown.ts',
  'tango-objects/jobs/job-workers.ts',
  'tango-objects/jobs/tango-jobs.ts',
  // Poll the log, retry its errors, and limit how long a slot stays empty.
  'tango-objects/jobs/job-retries.ts',
  'tango-objects/jobs/running-jobs.ts',
  'tango-objects/jobs/thread-slots.ts',
  // Nodes record the time of the thread that creates or sets them.
  'tango-objects/namespace/node-changes.ts',
  // Captures the real timers before a test framework can replace them.
  'shared-memory/real-time.ts',
  // The only place where a thread sleeps.
  'shared-memory/idle.ts',
  // Provide deadlines for tests.
  'shared-memory/testing/load-aware-deadline.ts',
  'shared-memory/testing/within.ts',
]);

/** Files with released texts or result names, which cannot be reworded. */
const MAY_BE_VAGUE =
  /^tools\/released\/|^bench\/experiments\/(?:faults\/waits|objects\/dashboard|smoke)\./;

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

tidy('each folder imports only from lower layers', () => none(checkImportDirection(tree)));

tidy('production code imports nothing from testing/', () => none(checkNoTestImports(tree)));

tidy('the layers of the runtime import in one direction', () => none(checkLayers(tree)));

tidy('there are no import cycles', () => none(checkCycles(tree)));

tidy('index.ts contains only re-exports', () => none(checkIndex(tree)));

tidy('test-only packages are used only by tests and tools', () => none(checkTestPackages(tree)));

tidy('every source file is reachable from an entry point', () => none(checkDeadFiles(tree)));

tidy('Atomics appears only in shared-memory/', () => none(checkAtomics(tree)));

tidy('clock, timers, randomness and files are injected', () => {
  none(checkAmbientEffects(tree, MAY_USE_AMBIENT_EFFECTS));
});

tidy('library timers keep working under fake timers', () => none(checkRealTime(tree)));

tidy('worker entry points have no top-level await', () => none(checkWorkerEntries(tree)));

tidy('files, lines and functions are within their size limits', () => none(checkSizes(tree)));

tidy('there are no markers of unfinished work, and no skipped or exclusive tests', () =>
  none(checkMarkers(tree)),
);

tidy('comments cite rules that exist', () => none(checkCitedRules(tree)));

tidy('texts name the thread or caller that they mean', () => {
  none(checkWords(tree, MAY_BE_VAGUE));
});

tidy('links point to existing pages and headings', () => none(checkLinks(tree)));

tidy('each folder has a README', () => none(checkReadmes(tree)));

tidy.run();
