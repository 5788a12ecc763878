import { suite } from 'uvu';
import type { ActorContext } from '../../../actors/actor.ts';
import { allocateLog, LogMemory } from '../../../actors/log-memory.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { Arrivals } from '../../log/arrivals.ts';
import type { Completion } from '../../log/deferred.ts';
import type { LogClient } from '../../log/log-client.ts';
import { checkOpenOptions } from '../../options/open-options.ts';
import { FileMaintainer } from './file-maintainer.ts';
import type { SharedFileClient } from './shared-file-client.ts';
import type { StoreAccess } from './store-access.ts';

const maintainer = suite('file maintainer');

maintainer('every own append ends dormancy, even if the file system reports no write', async () => {
  const memory = new LogMemory(allocateLog({ ...checkOpenOptions({}), isShared: true }));
  let [nowMs, last] = [0, { ms: 0, timer: 0 }];
  const context = {
    now: () => nowMs,
    after: (ms: number, timer: number) => {
      last = { ms, timer };
    },
  };
  const client = {
    memory,
    context,
    flight: { thread: 0 },
    arrivals: new Arrivals(memory.views),
    start: () => {},
    run: (_round: unknown, completion: Completion<string>) => completion.done('unchanged'),
  };
  const access = { store: { shape: {} }, watch: () => () => {} };
  const actor = new FileMaintainer(
    client as unknown as LogClient,
    {} as SharedFileClient,
    access as unknown as StoreAccess,
  );
  actor.start(context as unknown as ActorContext);
  for (let append = 0; append < 3; append++) {
    for (let round = 0; round < 10; round++) {
      nowMs += last.ms;
      actor.onTimer(last.timer);
    }
    memory.views.wakeWaiters();
    await until('a round is due at once', () => last.ms === 0);
  }
  actor.release();
});

maintainer.run();
