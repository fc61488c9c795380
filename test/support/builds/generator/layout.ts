import type { Choices } from './choices.ts';
import { type Draft, ifBuildkit, ifNewer } from './draft.ts';

const FRONTENDS =
  'docker/dockerfile:1 docker.io/docker/dockerfile:1-labs mirror.example.org/docker/dockerfile:1.7';

/** Joins instructions to a Dockerfile, with directives, comments, continued lines and other spellings. */
export function dockerfileOf(draft: Draft, instructions: readonly string[]): string {
  const { choose, escape: mark } = draft;
  const directives = [
    ...choose.maybe(ifNewer(draft, 0.15), () => `# syntax=${choose.word(FRONTENDS)}`),
    ...(mark === '\\' ? [] : [choose.oneOf([`# escape=${mark}`, `#ESCAPE = ${mark}`])]),
    ...choose.maybe(
      ifBuildkit(draft, 0.02),
      () => `# check=${choose.word('skip=all skip=JSONArgsRecommended')}`,
    ),
    ...choose.maybe(ifNewer(draft, 0.03), () => '# check=error=true'),
  ];
  const isPlain = choose.chance(0.7);
  const lines = isPlain ? instructions : instructions.map((text) => respelled(choose, text, mark));
  const text = [...directives, ...lines].join('\n') + (choose.chance(0.95) ? '\n' : '');
  if (isPlain) return text;
  // A carriage return in a heredoc would reach the shell.
  const hasCrlf = !text.includes('<<') && choose.chance(0.15);
  return (choose.chance(0.05) ? '\ufeff' : '') + (hasCrlf ? text.replaceAll('\n', '\r\n') : text);
}

function respelled(choose: Choices, instruction: string, mark: string): string {
  const [first = '', ...heredocLines] = instruction.split('\n');
  const breaks = [
    ` ${mark}\n  `,
    ` ${mark}  \n`,
    `${mark}\n `,
    ` ${mark}\n  # comment\n `,
    ` ${mark}\n\n `,
    '  ',
    '\t',
  ];
  const line = first
    .replace(/^\w+/, (keyword) => (choose.chance(0.15) ? keyword.toLowerCase() : keyword))
    .replaceAll(' ', (blank) => (choose.chance(0.12) ? choose.oneOf(breaks) : blank));
  const before = choose.chance(0.2)
    ? choose.oneOf(['\n', '# comment\n', `  # comment ${mark}\n`, '  ', '\t'])
    : '';
  return [before + line, ...heredocLines].join('\n');
}
