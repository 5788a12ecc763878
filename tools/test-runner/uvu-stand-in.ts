/**
 * Installs a stand-in for uvu in `dist/node_modules`, which Node searches first. In a test process, the
 * stand-in exports the wrapper from observed-uvu.ts. Elsewhere it exports uvu unchanged.
 *
 * A module hook could do the same, but hooks run in a separate thread, and every module that a test loads
 * would pass through that thread.
 */
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const FILES = {
  'package.json': JSON.stringify({
    type: 'module',
    exports: { '.': './index.js', './assert': './uvu/assert/index.mjs' },
  }),
  'index.js':
    "import * as uvu from './uvu/dist/index.mjs';\n" +
    'export const { exec, suite, test } = globalThis.observeUvu?.(uvu) ?? uvu;\n',
};

/** @param dist The folder of the compiled files. */
export function installStandIn(dist: string): void {
  const packages = join(dist, 'node_modules');
  const target = join(packages, 'uvu');
  if (existsSync(target)) return;
  // Resolve from the parent of `dist`, where only the real uvu is visible.
  const uvu = createRequire(join(dist, '..', 'package.json')).resolve('uvu');
  const draft = join(packages, `uvu-${process.pid}`);
  mkdirSync(draft, { recursive: true });
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(draft, name), text);
  symlinkSync(dirname(dirname(uvu)), join(draft, 'uvu'), 'junction');
  try {
    renameSync(draft, target);
  } catch (error) {
    // Another runner may have installed the stand-in first.
    rmSync(draft, { recursive: true });
    if (!existsSync(target)) throw error;
  }
}
