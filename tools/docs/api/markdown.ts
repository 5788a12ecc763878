/** Renders one declaration as Markdown: its signature and its doc comment. */
import {
  type Comment,
  type CommentDisplayPart,
  type DeclarationReflection,
  type ParameterReflection,
  Reflection,
  ReflectionKind,
  type SignatureReflection,
  type SomeType,
  type TypeParameterReflection,
} from '@tangolog/typedoc';
import { commentOf, partsOf } from './read-api.ts';

/** Returns the URL of a declaration's heading, or undefined if the declaration has no heading. */
export type Links = (target: Reflection | string) => string | undefined;

const TAG_LABELS: Readonly<Record<string, string>> = {
  '@returns': 'Returns',
  '@default': 'Default',
  '@defaultValue': 'Default',
  '@throws': 'Throws',
  '@deprecated': 'Deprecated',
  '@see': 'See',
};

/** Returns the paragraphs that describe a declaration: each overload, followed by its comment. */
export function describe(declaration: DeclarationReflection, links: Links): string[] {
  const parts = partsOf(declaration);
  const comments = parts.map((part) => paragraphsOf(part, links));
  return parts.flatMap((part, index) => {
    const code = codeOf(declaration, part);
    const types = [...new Set(code.match(/\b[A-Z]\w+/g))].flatMap((name) => {
      const url = name === declaration.name ? undefined : links(name);
      return url === undefined ? [] : [` · [${name}](${url})`];
    });
    const signature = code === '' ? [] : [`\`${code}\`${types.join('')}`];
    // Consecutive overloads with the same comment show it once.
    const isRepeated = comments[index + 1]?.join() === comments[index].join();
    return [...signature, ...(isRepeated ? [] : comments[index])];
  });
}

/** Returns the parameter names for a heading, such as `(key, options?)`. A property has none. */
export function parameterNames({ signatures = [] }: DeclarationReflection): string {
  if (signatures.length === 0) return '';
  const overloads = signatures.map(({ parameters = [] }) => parameters);
  const longest = overloads.reduce((a, b) => (b.length > a.length ? b : a));
  const names = longest.map((parameter, index) => {
    const mayOmit = overloads.some((all) => all[index] === undefined || isOptional(all[index]));
    return `${nameOf(parameter)}${mayOmit ? '?' : ''}`;
  });
  return `(${names.join(', ')})`;
}

/** Returns a member's name as it is written in code. TypeDoc calls `[Symbol.dispose]` `[dispose]`. */
export function memberName({ name }: Reflection): string {
  return name.replace(/^\[(?=[a-z])/, '[Symbol.');
}

/** Returns the text of each `@example` tag of a comment, including the code fence. */
export function examplesOf(comment: Comment | undefined): string[] {
  const tags = comment?.getTags('@example') ?? [];
  return tags.map(({ content }) => content.map(({ text }) => text).join(''));
}

function codeOf(
  declaration: DeclarationReflection,
  part: DeclarationReflection | SignatureReflection,
): string {
  const { flags, typeParameters } = declaration;
  const name = memberName(declaration);
  if (declaration.kindOf(ReflectionKind.ClassOrInterface)) {
    return typeParameters === undefined ? '' : `${name}${generics(typeParameters)}`;
  }
  if (declaration.kindOf(ReflectionKind.TypeAlias)) {
    return `type ${name}${generics(typeParameters)} = ${typeText(part.type)}`;
  }
  const modifiers = `${flags.isProtected ? 'protected ' : ''}${flags.isAbstract ? 'abstract ' : ''}`;
  const start = `${modifiers}${name}${flags.isOptional ? '?' : ''}`;
  if (!part.isSignature() || part.kindOf(ReflectionKind.GetSignature)) {
    return `${start}: ${typeText(part.type, flags.isOptional)}`;
  }
  const parameters = (part.parameters ?? []).map((parameter) => {
    const mayOmit = isOptional(parameter);
    return `${nameOf(parameter)}${mayOmit ? '?' : ''}: ${typeText(parameter.type, mayOmit)}`;
  });
  if (declaration.kindOf(ReflectionKind.Constructor)) return `${start}(${parameters.join(', ')})`;
  return `${start}${generics(part.typeParameters)}(${parameters.join(', ')}): ${typeText(part.type)}`;
}

function isOptional({ flags, defaultValue }: ParameterReflection): boolean {
  return flags.isOptional || defaultValue !== undefined;
}

function nameOf({ flags, name }: ParameterReflection): string {
  if (name === '__namedParameters') return 'options';
  return `${flags.isRest ? '...' : ''}${name.replace(/^_/, '')}`;
}

function generics(parameters: readonly TypeParameterReflection[] | undefined): string {
  return parameters?.length ? `<${parameters.map(({ name }) => name).join(', ')}>` : '';
}

function typeText(type: SomeType | undefined, omitUndefined = false): string {
  const text = String(type ?? 'unknown')
    .replaceAll('"', "'")
    .replaceAll('<ArrayBufferLike>', '');
  return omitUndefined ? text.replace(/ \| undefined$/, '') : text;
}

function paragraphsOf(part: DeclarationReflection | SignatureReflection, links: Links): string[] {
  const comment = commentOf(part);
  if (comment === undefined) return [];
  const parameters = [
    ...(part.typeParameters ?? []),
    ...((part.isSignature() && part.parameters) || []),
  ];
  const items = [
    ...parameters.flatMap(({ name, comment: own }) =>
      own === undefined ? [] : [`\`${name}\`: ${textOf(own.summary, links)}`],
    ),
    ...comment.blockTags.flatMap(({ tag, content }) =>
      tag in TAG_LABELS ? [`**${TAG_LABELS[tag]}** ${textOf(content, links)}`] : [],
    ),
  ];
  const list = items.map((item) => `- ${item.replaceAll('\n', '\n  ')}`).join('\n');
  const paragraphs = [textOf(comment.summary, links), list, ...examplesOf(comment)];
  return paragraphs.filter((paragraph) => paragraph !== '');
}

/** Turns `{@link}` tags, and paths such as docs/guides/jobs.md, into links. */
function textOf(parts: readonly CommentDisplayPart[], links: Links): string {
  const texts = parts.map((part) => {
    if (part.kind === 'text') {
      return part.text.replace(/\bdocs\/([\w/-]+\.md)(#[\w-]+)?/g, '[$1](../../$1$2)');
    }
    if (part.kind !== 'inline-tag') return part.text;
    const url = part.target instanceof Reflection ? links(part.target) : undefined;
    return url === undefined ? `\`${part.text}\`` : `[\`${part.text}\`](${url})`;
  });
  return texts.join('').trim();
}
