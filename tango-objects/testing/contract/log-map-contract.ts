/** A map that stores its values in the log has the same contract as an ordinary map. */
import { TangoLogMap } from '../../map/tango-log-map.ts';
import { mapContract } from './map-contract.ts';
import type { ObjectContract } from './object-contract.ts';

export const logMapContract: ObjectContract = {
  ...(mapContract as unknown as ObjectContract),
  name: 'log map',
  type: TangoLogMap,
  options: { values: 'log' },
};
