/** Runs the library with Windows' Node under Wine. */
import { wineSuite } from './system-tests.ts';

wineSuite(/preloader|README|shared store|killed|pool|threads/).run();
