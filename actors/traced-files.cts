/**
 * Names everything that tangolog loads by a computed name (start-thread.ts), so that file tracers such as
 * `@vercel/nft` copy it into a standalone server. This file never runs. It is CommonJS because the packages
 * are loaded with require(), which may select other files of a package than `import` does.
 */
require.resolve('../runtime/log-worker.js');
require.resolve('../tango-objects/pool/pool-worker.js');
require.resolve('../actors/cwd-fallback.cjs');

require.resolve('comlink/dist/umd/comlink.js');
require.resolve('comlink/dist/umd/node-adapter.js');
require.resolve('croner');
require.resolve('koffi');
require.resolve('node:domain');
require.resolve('piscina');

// Name the addon of every platform, because a server may be built on one platform and run on another.
// The package does not export these files. `@vercel/nft` finds them nevertheless, and Turbopack follows the
// pattern in addonOf().
require.resolve('fs-native-extensions/prebuilds/android-arm/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/android-arm64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/android-ia32/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/android-x64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/darwin-arm64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/darwin-x64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/linux-arm64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/linux-x64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/win32-arm64/fs-native-extensions.node');
require.resolve('fs-native-extensions/prebuilds/win32-x64/fs-native-extensions.node');

const { dirname, join } = require('node:path');
const locks = dirname(require.resolve('fs-native-extensions/package'));
exports.addonOf = (platform: string): unknown =>
  require(join(locks, `prebuilds/${platform}/fs-native-extensions.node`));
