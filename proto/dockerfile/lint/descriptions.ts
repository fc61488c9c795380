import type { DockerfileNode } from '../parser.ts';
import { definedNames } from './instructions.ts';
import { type LintFile, warn } from './lint-file.ts';
import type { LintWarning } from './rules.ts';

/** Returns the comments directly above an instruction. */
function commentsAbove({ lines }: Pick<LintFile, 'lines'>, { startLine }: DockerfileNode): string[] {
  const above = lines.slice(0, startLine - 1);
  const first = above.findLastIndex((line) => !line.trimStart().startsWith('#')) + 1;
  return above.slice(first).map((line) => line.trimStart().slice(1).trim());
}

/** Returns the description of a stage or an argument: the comment `# NAME DESCRIPTION` above its instruction. */
export function descriptionOf(file: Pick<LintFile, 'lines'>, node: DockerfileNode, name: string): string {
  const found = commentsAbove(file, node).find((comment) => comment.startsWith(`${name} `));
  return name === '' ? '' : (found?.slice(name.length + 1).trim() ?? '');
}

/** Warns if the comment above a named stage or an ARG does not have the form `# NAME DESCRIPTION`. */
export function* checkDescriptions(file: LintFile): Iterable<LintWarning> {
  const args = [...file.globals, ...file.stages.flatMap(({ nodes }) => nodes)].filter(
    ({ name }) => name.toLowerCase() === 'arg',
  );
  const definitions = [
    ...file.stages.map(({ from, name }) => ({ node: from, names: [name], kind: 'FROM' })),
    ...args.map((node) => ({ node, names: definedNames(node), kind: 'ARG' })),
  ];
  for (const { node, names, kind } of definitions) {
    const comments = commentsAbove(file, node).filter(
      (comment) => !/^(syntax|escape|check)\s*=/i.test(comment),
    );
    const [name = ''] = names;
    if (comments.length === 0 || comments.at(-1) === '' || name === '') continue;
    if (names.some((one) => descriptionOf(file, node, one) !== '')) continue;
    const message = `Comment for ${kind} should follow the format: \`# ${name} <description>\``;
    yield warn('InvalidDefinitionDescription', message, node);
  }
}
