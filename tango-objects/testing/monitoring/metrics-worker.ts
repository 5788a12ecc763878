/** Makes some changes and causes one conflict, then blocks forever without yielding to its event loop. */
import { parentPort, workerData } from 'node:worker_threads';
import { attach } from '../../tango.ts';

async function run(): Promise<void> {
  const [tango, rival] = [await attach(workerData), await attach(workerData)];
  const [map, same] = [await tango.map('map'), await rival.map('map')];
  parentPort!.once('message', (changes: number) => {
    for (let i = 0; i < changes; i++) map.setSync(i, i);
    let attempts = 0;
    tango.transactSync(() => {
      map.setSync('copy', map.get(0));
      if (++attempts === 1) same.setSync(0, -1);
    });
    parentPort!.postMessage('done');
    for (;;);
  });
  parentPort!.postMessage('ready');
}

void run();
