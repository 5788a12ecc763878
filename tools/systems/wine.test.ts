/** Runs Windows' Node under Wine. The tests are skipped unless WINDOWS_NODE names its `node.exe`. */
import { suite } from 'uvu';
import { testsOn } from './system-tests.ts';
import { wineSystem } from './systems.ts';

const { WINDOWS_NODE } = process.env;

const wine = suite('Windows under Wine');
const define = WINDOWS_NODE === undefined ? wine.skip : wine;

for (const [name, test] of Object.entries(testsOn(wineSystem(WINDOWS_NODE ?? ''))))
  define(name, test);

wine.run();
