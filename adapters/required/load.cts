/**
 * Loads an adapter by the path of its ES module. In a test runner's sandbox, whose require() may not support
 * ES modules, it loads the CommonJS copy that tools/build/join.ts writes.
 */
const isSandbox = require('node:vm').runInThisContext('Object') !== Object;

module.exports = (path: string): unknown => require(isSandbox ? path.replace(/js$/, 'cjs') : path);
