import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { clientOfLog } from '../../testing/client-of-log.ts';
import { EntryLoader } from '../records/entry-loader.ts';
import { CheckpointRequests } from './checkpoint-requests.ts';

const requests = suite('checkpoint requests');

/** Creates the checkpoint requests of the only thread of a log with `tail` positions. */
function requestsOf(tail: number): [CheckpointRequests, ask: (position: number) => void] {
  const client = clientOfLog(tail);
  const one = new CheckpointRequests(client, new EntryLoader(client), true);
  return [one, (position) => client.memory.views.requestCheckpoint(position)];
}

requests('a request is due only once, even if it cannot be met', () => {
  const [one, ask] = requestsOf(0);
  assert.not(one.isDue);
  ask(100);
  assert.ok(one.isDue);
  assert.is(one.take(), 100);
  assert.not(one.isDue);
  ask(200);
  assert.ok(one.isDue);
  one.onCheckpoint(200);
  assert.not(one.isDue, 'another thread was faster');
});

requests('the only thread of a log does not wait', () => {
  const [one] = requestsOf(1_000_000);
  assert.ok(one.wait(0).next().done);
});

requests.run();
