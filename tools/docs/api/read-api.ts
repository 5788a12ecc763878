/** Reads the public API and its doc comments from the sources, with TypeDoc. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  Application,
  type Comment,
  Converter,
  type DeclarationReflection,
  ReflectionKind,
  type SignatureReflection,
  TSConfigReader,
  TypeScript,
  UnknownType,
} from '@tangolog/typedoc';

/** One entry point of the package, such as `tangolog` or `tangolog/keyv`. */
export interface ApiModule {
  readonly name: string;
  readonly exports: readonly DeclarationReflection[];
}

/** A declaration that has a doc comment of its own: an export, a member or an overload. */
export interface Documentable {
  /** The qualified name, such as `TangoMap.get`. */
  readonly name: string;
  /** The declaration's `file:line`, relative to the root of the repository. */
  readonly place: string;
  readonly comment: Comment | undefined;
}

/** Static members through which an object type registers with the runtime. Users do not call them. */
const TYPE_HOOKS: ReadonlySet<string> = new Set(['typeName', 'describe', 'keeper', 'parts']);
/** Matches a member whose key is a symbol that the package does not export, such as `[SOME_HOOK]`. */
const PRIVATE_SYMBOL = /^\[[A-Z_]+\]$/;

/** Returns a module for each entry point in package.json's `exports`, without `@internal` members. */
export async function readApi(root: string): Promise<ApiModule[]> {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  // `tangolog/bench` is not an adapter. docs/reference/command-line.md describes it.
  const paths = Object.keys(manifest.exports).filter((path) => path !== './bench');
  const adapters = paths.flatMap((path) => /^\.\/([\w-]+)$/.exec(path)?.[1] ?? []);
  const files = ['index', ...adapters.map((name) => `adapters/${name}`)];
  const typedoc = await Application.bootstrap(
    {
      entryPoints: files.map((file) => join(root, `${file}.ts`).replaceAll('\\', '/')),
      tsconfig: join(root, 'tools/docs/typedoc/tsconfig.json'),
      basePath: root,
      disableGit: true,
      sourceLinkTemplate: '{path}',
      excludeExternals: true,
      excludeInternal: true,
      // Leaves the text of @default and @example as it is written.
      jsDocCompatibility: { defaultTag: false, exampleTag: false },
      readme: 'none',
      skipErrorChecking: true,
      sort: ['source-order'],
      logLevel: 'Warn',
    },
    [new TSConfigReader()],
  );
  expandComputedAliases(typedoc);
  const project = await typedoc.convert();
  return files.map((file) => {
    const exports = project?.children?.find(({ name }) => name === file)?.children;
    if (exports === undefined) throw new Error(`TypeDoc found no exports: file=${file}.ts`);
    return { name: file.replace(/^index|^adapters/, 'tangolog'), exports };
  });
}

/**
 * TypeDoc prints an alias such as `(typeof CODES)[number]` literally where it is declared, and as a long
 * union where it is used. This reverses both: the declaration shows the union, and uses show the name.
 */
function expandComputedAliases(typedoc: Application): void {
  const { InTypeAlias, NoTruncation } = TypeScript.TypeFormatFlags;
  const normalized = (union: unknown): string => String(union).split(' | ').sort().join();
  const unions = new Map<DeclarationReflection, string>();
  typedoc.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, alias) => {
    if (!alias.kindOf(ReflectionKind.TypeAlias)) return;
    const type = context.checker.getDeclaredTypeOfSymbol(context.getSymbolFromReflection(alias)!);
    if (!type.isUnion()) return;
    unions.set(alias, context.checker.typeToString(type, undefined, InTypeAlias | NoTruncation));
  });
  typedoc.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    const all = Object.values(project.reflections);
    const typed = all.filter((item) => item.isDeclaration() || item.isParameter());
    for (const [alias, union] of unions) {
      if (!/\btypeof /.test(String(alias.type))) continue;
      for (const item of typed) {
        if (normalized(item.type) === normalized(union)) item.type = new UnknownType(alias.name);
      }
      alias.type = new UnknownType(union);
    }
  });
}

/**
 * Returns the members that the reference shows, including inherited members. Protected members count
 * only in an abstract class, because users extend no other class.
 */
export function membersOf(exported: DeclarationReflection): DeclarationReflection[] {
  const isShown = ({ flags, name }: DeclarationReflection): boolean => {
    if (PRIVATE_SYMBOL.test(name) || (flags.isStatic && TYPE_HOOKS.has(name))) return false;
    return !flags.isProtected || exported.flags.isAbstract;
  };
  return (exported.children ?? []).filter(isShown);
}

/** Returns the parts of a declaration that carry doc comments: its overloads, its getter, or itself. */
export function partsOf(
  declaration: DeclarationReflection,
): (DeclarationReflection | SignatureReflection)[] {
  return declaration.signatures ?? [declaration.getSignature ?? declaration];
}

export function commentOf(part: DeclarationReflection | SignatureReflection): Comment | undefined {
  return part.comment ?? (part.isSignature() ? part.parent.comment : undefined);
}

/** Returns the declaration's `file:line`, or '' if it has no source. */
export function placeOf({ sources }: DeclarationReflection | SignatureReflection): string {
  return sources === undefined ? '' : `${sources[0].fileName}:${sources[0].line}`;
}

/** Lists everything that the reference shows. A member that several classes inherit is listed once. */
export function documentables(modules: readonly ApiModule[]): Documentable[] {
  const found = new Map<string, Documentable>();
  const add = (name: string, declaration: DeclarationReflection): void => {
    for (const part of partsOf(declaration)) {
      const place = placeOf(part) || placeOf(declaration);
      const key = `${place} ${declaration.name}`;
      if (!found.has(key)) found.set(key, { name, place, comment: commentOf(part) });
    }
  };
  for (const exported of modules.flatMap(({ exports }) => exports)) {
    if (exported.isReference()) continue;
    add(exported.name, exported);
    for (const member of membersOf(exported)) add(`${exported.name}.${member.name}`, member);
  }
  return [...found.values()];
}
