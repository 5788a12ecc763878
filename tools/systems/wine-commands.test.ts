/** Runs the command line with Windows' Node under Wine. As a separate file, it runs beside wine.test.ts. */
import { wineSuite } from './system-tests.ts';

wineSuite(/store tools|npm start/).run();
