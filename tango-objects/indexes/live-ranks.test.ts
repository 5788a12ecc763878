import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LiveRanks } from './live-ranks.ts';

const test = suite('live ranks');

test('a snapshot converts between ranks and positions, also beyond the end', () => {
  for (const size of [0, 1, 16, 255, 256, 257, 4095, 4096, 5000]) {
    for (const step of [1, 2, 7, 300, 9999]) {
      const isMasked = (rank: number): boolean => rank < size && (rank + 1) % step !== 0;
      const ranks = new LiveRanks(size);
      for (let rank = 0; rank < size; rank++) ranks.setMasked(rank, true);
      for (let rank = 0; rank < size; rank++) if (!isMasked(rank)) ranks.setMasked(rank, false);
      const snapshot = ranks.snapshot();
      for (let rank = 0; rank < size; rank++) ranks.setMasked(rank, !isMasked(rank));
      for (let rank = 0, position = 0; rank < size + 300; rank++) {
        assert.is(snapshot.countBefore(rank), position);
        if (!isMasked(rank)) assert.is(snapshot.rankOf(position++), rank);
      }
    }
  }
});

test.run();
