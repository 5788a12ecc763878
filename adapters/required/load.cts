/** Exports Node's own require, even under Jest, so that adapters see the classes that index.cts loaded. */
const NodeModule = Object.getPrototypeOf(process.getBuiltinModule('node:module'));

module.exports = 'createRequire' in NodeModule ? NodeModule.createRequire(__filename) : require;
