/** @jest-environment jsdom */
const { TextDecoder, TextEncoder } = require('node:util');

require('tangolog');
// Unlike tangolog, the packages that the adapters serve need globals that jsdom removes.
Object.assign(globalThis, { TextDecoder, TextEncoder });
require('./require.spec.cjs');
