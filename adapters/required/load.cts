/** Node's own require, also within Jest: an adapter has to see the classes that index.cts has loaded. */
const NodeModule = Object.getPrototypeOf(process.getBuiltinModule('node:module'));

module.exports = 'createRequire' in NodeModule ? NodeModule.createRequire(__filename) : require;
