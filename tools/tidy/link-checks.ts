/** Checks the links in the documentation. */
import { posix } from 'node:path';
import { type Finding, lineAt, type SourceTree } from './source-tree.ts';

const LINK = /\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]+))?\)/g;
const HEADING = /^#+ (.+)$/gm;

/** Checks that every relative link to a Markdown page names an existing page and heading. */
export function* checkLinks(tree: SourceTree): Iterable<Finding> {
  for (const [path, text] of tree) {
    if (!path.endsWith('.md')) continue;
    for (const match of text.matchAll(LINK)) {
      const [link, to, heading] = match;
      const target = to === '' ? path : posix.join(posix.dirname(path), to);
      if (!target.endsWith('.md')) continue;
      const page = tree.get(target);
      if (page !== undefined && (heading === undefined || anchorsOf(page).has(heading))) continue;
      const what = `a broken link: ${link.slice(1)}`;
      yield {
        path,
        line: lineAt(text, match.index),
        what,
        instead: 'use an existing page and heading',
      };
    }
  }
}

/** Returns the anchors of a page's headings, as GitHub generates them. */
function anchorsOf(page: string): Set<string> {
  const headings = Array.from(page.matchAll(HEADING), ([, heading]) => heading);
  return new Set(
    headings.map((heading) => {
      const text = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
      return text.replace(/[^\p{L}\p{N}_ -]/gu, '').replaceAll(' ', '-');
    }),
  );
}
