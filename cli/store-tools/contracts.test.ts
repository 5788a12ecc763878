/** The export part of every object's contract: importing a running log's export yields the same object. */
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import { inLongRun, SEED } from '../../shared-memory/testing/amounts.ts';
import { open } from '../../tango-objects/tango.ts';
import { CONTRACTS } from '../../tango-objects/testing/contract/contracts.ts';
import {
  Caller,
  expectSame,
  ModelCaller,
} from '../../tango-objects/testing/contract/object-contract.ts';
import {
  atLocation,
  LOCATIONS,
  LogLocations,
} from '../../tango-objects/testing/contract/places.ts';
import { runStep, stepsOf } from '../../tango-objects/testing/contract/steps.ts';
import { importStore } from './import-store.ts';

const OBJECTS_A_CONTRACT = 2;

const imports = suite('imported contracts');
const places = new LogLocations();

imports.after(() => places.close());

for (const [i, place] of LOCATIONS.entries()) {
  atLocation(place, inLongRun(imports))(
    `imported objects keep matching their models, exported ${place}, SEED=${SEED}`,
    async () => {
      const draw = { seed: LOCATIONS.length * SEED + i, numRuns: OBJECTS_A_CONTRACT };
      const samples = await Promise.all(
        CONTRACTS.map(({ calls }) => fc.sample(stepsOf(calls, 12), draw)),
      );
      const objects = CONTRACTS.flatMap((contract, index) => {
        return samples[index].map((steps, n) => {
          return {
            contract,
            steps,
            name: `${contract.name} ${n}`,
            model: new ModelCaller(contract),
          };
        });
      });
      const directory = places.newDirectory();
      for (const options of [await places.newLog(place), { directory }]) {
        await using tango = await open(options);
        for (const one of objects) {
          const caller = await Caller.open(one.contract, tango, one.name);
          expectSame(caller.observe(), one.model.observe(), one.name);
          for (const step of one.steps) one.model = await runStep(caller, one.model, step);
        }
        if (options.directory === directory) continue;
        await importStore(directory, Readable.from(tango.export(), { objectMode: false }));
      }
    },
  );
}

imports.run();
