/** How much a checkpoint will take, as a thread estimates it between two of them. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { clientOfLog } from '../../testing/client-of-log.ts';
import { EntryLoader } from '../records/entry-loader.ts';
import { CheckpointRequests } from './checkpoint-requests.ts';
import type { Checkpointer } from './checkpointer.ts';
import { Compaction } from './compaction.ts';

const compactions = suite('compaction');

const BYTES = 1000;

/** A log of BYTES of which `used` is in use. */
class Scene {
  used = 0;
  checkpoints = 0;
  readonly compaction: Compaction;

  constructor() {
    const room = {
      bytes: BYTES,
      headroom: 0,
      reserve: 0,
      free: () => BYTES - this.used,
      partOfSlots: () => 0,
      ofCheckpoint: (states: readonly number[]) => states.reduce((sum, one) => sum + one, 0),
    };
    const compact = (): never => {
      this.checkpoints++;
      throw new Error('it does not fit before the next checkpoint');
    };
    const checkpointer = {
      room,
      offers: {},
      turns: { isElsewhere: false },
      compact,
      takeNeeded: () => undefined,
    };
    const client = clientOfLog(0);
    const requests = new CheckpointRequests(client, new EntryLoader(client), false);
    this.compaction = new Compaction(
      client,
      checkpointer as unknown as Checkpointer,
      requests,
      0.5,
    );
  }

  /** Whether a change of so many bytes is let in without another checkpoint. */
  fits(bytes: number): boolean {
    const admission = this.compaction.admit({ bytes, isLarge: false, growth: () => bytes });
    try {
      return admission.next().value === 'urgent';
    } catch {
      assert.is(this.checkpoints, 1);
      return false;
    }
  }
}

compactions('changes that were made while a checkpoint was written are not in it', () => {
  const scene = new Scene();
  scene.used = 200;
  scene.compaction.marked();
  // Others write as much again, and the checkpoint takes 200.
  scene.used = 600;
  const section = { object: 1, bytes: 200, digest: '', parts: [] };
  const { compaction } = scene;
  compaction.checkpointed({ covered: 9, sections: [section] } as never);
  scene.used = 400;
  assert.ok(scene.fits(50), 'the next one takes 400');
  assert.not(scene.fits(100));
});

compactions.run();
