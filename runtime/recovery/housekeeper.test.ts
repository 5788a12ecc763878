/** Tests the timers of the housekeeper's periodic tasks. */
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ActorContext } from '../../actors/actor.ts';
import type { Completion } from '../log/deferred.ts';
import type { LogClient } from '../log/log-client.ts';
import { Housekeeper } from './housekeeper.ts';
import type { Monitor } from './monitor.ts';

test('a change of membership runs the monitor without adding a timer', () => {
  const timers: number[] = [];
  let rounds = 0;
  const context = { after: (_ms: number, timer: number) => timers.push(timer) };
  const client = {
    context,
    times: { holeFillMs: 100 },
    memory: { sizes: { isShared: true } },
    start: () => {},
    onMembership: () => {},
    run: (_round: unknown, completion: Completion<void>) => completion.done(),
  };
  const monitor = { round: () => rounds++ };
  const housekeeper = new Housekeeper(
    client as unknown as LogClient,
    monitor as unknown as Monitor,
  );
  housekeeper.start(context as unknown as ActorContext);
  const atStart = [...timers];
  for (let i = 0; i < 5; i++) housekeeper.onMembership();
  assert.equal([rounds, timers], [5, atStart]);
  for (const timer of timers.splice(0)) housekeeper.onTimer(timer);
  assert.equal([rounds, timers], [6, atStart]);
});

test.run();
