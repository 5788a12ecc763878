import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type RequestHandler, RequestTable } from './request-table.ts';

const requests = suite('request table');

const handler = (): RequestHandler => ({ onReply: () => {} });

requests('returns the handler of each request exactly once', () => {
  const table = new RequestTable();
  const handlers = [handler(), handler(), handler()];
  const numbers = handlers.map((one) => table.issue(one, 7));
  assert.is(new Set(numbers).size, 3);
  assert.is(table.open, 3);
  for (const i of [1, 0, 2]) {
    assert.is(table.take(numbers[i]), handlers[i]);
    assert.is(table.take(numbers[i]), undefined, 'a reply that comes twice finds no request');
  }
  assert.is(table.open, 0);
});

requests('does not match a late reply to the next request in the same slot', () => {
  const table = new RequestTable();
  const late = table.issue(handler(), 7);
  table.take(late);
  const second = handler();
  const next = table.issue(second, 7);
  assert.is.not(next, late);
  assert.is(table.take(late), undefined);
  assert.is(table.open, 1);
  assert.is(table.take(next), second);
});

requests('reuses a request number only after 65,536 others, and every number fits 32 bits', () => {
  const table = new RequestTable();
  const seen = new Set<number>();
  for (let i = 0; i < 65_536; i++) {
    const number = table.issue(handler(), 7);
    seen.add(number);
    if ((number | 0) !== number) assert.unreachable(`number ${number} crosses a mailbox`);
    assert.is(table.take(number)?.onReply.name, 'onReply');
  }
  assert.is(seen.size, 65_536);
  assert.ok(seen.has(table.issue(handler(), 7)), 'then the numbers repeat');
});

requests('finds no request for a number that was never issued', () => {
  const table = new RequestTable();
  const number = table.issue(handler(), 7);
  for (const strange of [number + 1, number + 65_536, -1, -2147483648, 2147483647]) {
    assert.is(table.take(strange), undefined, `${strange}`);
  }
  assert.is(table.open, 1);
});

requests('lists the open requests to a thread that has died', () => {
  const table = new RequestTable();
  const [DEAD, ALIVE] = [3, 4];
  const numbers = [DEAD, ALIVE, DEAD, ALIVE].map((receiver) => table.issue(handler(), receiver));
  table.take(numbers[0]);
  assert.equal(
    table.sentTo((receiver) => receiver === DEAD),
    [numbers[2]],
  );
  // The freed slot is reused for another request.
  const reused = table.issue(handler(), ALIVE);
  assert.equal(
    table.sentTo((receiver) => receiver === ALIVE).toSorted(),
    [numbers[1], numbers[3], reused].toSorted(),
  );
  assert.is(table.sentTo(() => true).length, table.open);
});

requests('reports a request as overdue after one full period, until it is answered', () => {
  const table = new RequestTable();
  const early = table.issue(handler(), 7);
  assert.equal(table.overdue(), [], 'the partial period in which it was issued does not count');
  const late = table.issue(handler(), 7);
  assert.equal(table.overdue(), [early]);
  assert.equal(table.overdue().toSorted(), [early, late].toSorted());
  table.take(early);
  assert.equal(table.overdue(), [late]);
  table.take(late);
  assert.equal(table.overdue(), []);
  const again = table.issue(handler(), 7);
  assert.equal(table.overdue(), [], 'a reused slot starts a new period');
  assert.equal(table.overdue(), [again]);
});

requests.run();
