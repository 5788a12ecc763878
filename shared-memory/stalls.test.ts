import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { actorStallDetector, type StallDetector, sessionStallDetector } from './stalls.ts';
import { allocateThreadTable, ThreadTable } from './thread-table.ts';
import { allocateViewTable, ViewTable } from './view-table.ts';

const THREAD = 2;
const ANNE = 7;
const BERTA = 8;
/** The number of polls in a session timeout, at 10 ms each. */
const POLLS = 20;

const stalls = suite('stalls');

function watched(): {
  views: ViewTable;
  looker: StallDetector;
  look(times: number, who?: number): boolean;
} {
  const views = new ViewTable(allocateViewTable(4));
  const looker = sessionStallDetector(views, 200);
  const look = (times: number, who = ANNE): boolean => {
    for (let i = 0; i < times; i++) looker.poll(THREAD, who);
    return looker.stalledAt(THREAD, who) !== undefined;
  };
  return { views, looker, look };
}

stalls('a thread without a heartbeat for a whole session timeout is stalled', () => {
  const { views, looker, look } = watched();
  const session = views.beginSession(THREAD);
  views.beat(THREAD, session);
  assert.is(look(POLLS), false, 'the first poll has nothing to compare with');
  assert.is(look(1), true);
  views.beat(THREAD, session);
  assert.is(
    views.endSession(THREAD, looker.stalledAt(THREAD, ANNE)!),
    false,
    'the thread has resumed',
  );
  assert.is(look(1), false);
  assert.is(look(POLLS), true);
  assert.is(views.endSession(THREAD, looker.stalledAt(THREAD, ANNE)!), true);
  assert.is(views.isLive(THREAD, session), false);
  assert.is(look(2 * POLLS), false, 'no thread has used the next one');
});

stalls('an unused session never stalls, and each new thread starts afresh', () => {
  const { views, looker, look } = watched();
  const session = views.beginSession(THREAD);
  assert.is(look(3 * POLLS), false);
  views.beat(THREAD, session);
  assert.is(look(POLLS), false);
  assert.is(look(1), true);
  assert.is(looker.stalledAt(THREAD, BERTA), undefined);
  assert.is(look(POLLS, BERTA), false);
});

stalls(
  'an actor thread gets longer for its first heartbeat, and its stall is reported once',
  () => {
    const threads = new ThreadTable(allocateThreadTable(4));
    const looker = actorStallDetector(threads);
    const reportedAt = (who: number): number[] =>
      [...new Array(100).keys()].filter(() => looker.poll(THREAD, who) === 'stalled');
    assert.equal(reportedAt(ANNE), [60]);
    threads.beat(THREAD);
    assert.equal(reportedAt(ANNE), [6]);
    assert.equal(reportedAt(BERTA), [60]);
  },
);

stalls.run();
