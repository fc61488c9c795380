import { type Draft, ifBuildkit, type Stage } from './draft.ts';

/** Few names, so that declarations and uses meet. No Dockerfile declares `NONE`. */
export const VARIABLES = 'A B C';
const USED_VARIABLES = 'A A B B C C NONE PATH';

/** Returns a word with quotes, escapes and variables. */
export function word(draft: Draft): string {
  return draft.choose.several(1, 2, () => piece(draft)).join('');
}

function piece(draft: Draft): string {
  const { choose, escape: mark } = draft;
  return choose.weighted(
    [6, () => choose.word('one x.y.z a/b/c 1.2-rc ü a=b a#b * % a,b')],
    [7, () => expansion(draft)],
    [
      2,
      () => `"${choose.oneOf(['two  words', '', `${expansion(draft)} it's`, `${mark}"${mark}$A${mark}n`])}"`,
    ],
    [1, () => `'${choose.oneOf(['$A b', '"', '', `a${mark}b`])}'`],
    [1, () => mark + choose.oneOf(['$A', ' x', '"', "'", 'n', `${mark}x`, `\${A}`])],
    [0.3, () => choose.word('$. $1 $$ $@ $-x a$/')],
  );
}

/** Returns a use of a variable, with or without a modifier. */
export function expansion(draft: Draft): string {
  const { choose } = draft;
  const name = choose.word(USED_VARIABLES);
  const other = (): string => choose.oneOf(['else', '', '$B', `\${C:-deep}`, '"q r"', 'a:b']);
  const pattern = (): string => choose.word('*. .* */ /* o ? * o* *e');
  return choose.weighted(
    [4, () => `$${name}`],
    [3, () => `\${${name}}`],
    [3, () => `\${${name}${choose.word(':- :+')}${other()}}`],
    [ifBuildkit(draft, 1.5), () => `\${${name}${choose.word('- +')}${other()}}`],
    [0.3, () => `\${${choose.word('PATH PATH A')}${choose.word(':? ?')}is needed}`],
    [ifBuildkit(draft, 2), () => `\${${name}${choose.word('# ## % %%')}${pattern()}}`],
    [ifBuildkit(draft, 1), () => `\${${name}${choose.word('/ //')}${choose.word('o . ? b* n')}/${other()}}`],
  );
}

/** Returns the value, or at times a variable with this value, which it declares in the stage. */
export function maybeVariable(draft: Draft, stage: Stage, value: string, probability = 0.12): string {
  const { choose } = draft;
  if (!/^[\w./:*+=-]+$/.test(value) || !choose.chance(probability)) return value;
  const name = `V${draft.nextNumber()}`;
  const source = choose.word('ARG ARG ENV global client default');
  if (source === 'default') return `\${NONE:-${value}}`;
  if (source === 'global') draft.globalArgs.push(`ARG ${name}=${value}`);
  if (source === 'client') draft.buildArgs[name] = value;
  stage.instructions.push(
    source === 'ARG' || source === 'ENV' ? `${source} ${name}=${value}` : `ARG ${name}`,
  );
  return choose.oneOf([`$${name}`, `\${${name}}`]);
}

/** Returns the opening word of a heredoc, and its lines with the closing one. */
export function heredoc(
  draft: Draft,
  name: string,
  lines: readonly string[],
): { word: string; body: string } {
  const { choose } = draft;
  const quote = choose.oneOf(['', '', '', '"', "'"]);
  const stripsTabs = choose.chance(0.25);
  const indent = stripsTabs ? '\t' : '';
  return {
    word: `<<${stripsTabs ? '-' : ''}${quote}${name}${quote}`,
    body: [...lines, name].map((line) => `\n${indent}${line}`).join(''),
  };
}

/** Returns lines for a file that is written in the Dockerfile. */
export function textLines(draft: Draft): string[] {
  const { choose } = draft;
  const fixed = ['', '# text', '\ttab', `"$A" '$B'`, '\\$A \\\\ \\n', 'ends \\\nhere', 'FROM x', ' EOF'];
  return choose.several(0, 3, () => (choose.chance(0.5) ? choose.oneOf(fixed) : `is ${expansion(draft)}`));
}
