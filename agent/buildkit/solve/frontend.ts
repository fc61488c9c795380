import { ShoalError } from '#proto/base/errors.ts';
import { checkSubrequest } from './questions.ts';
import { type SourceFile, sourceError } from './source-errors.ts';

/** The options that a client passes to the Dockerfile frontend, by name. */
export type FrontendOptions = Readonly<Record<string, string>>;

/** Matches the frontend images that the built-in frontend stands in for, with any tag and digest, and behind any mirror. */
const OWN_SYNTAX = /^(\S+\/)?docker\/dockerfile(-upstream)?(:[\w.-]+)?(@sha256:[0-9a-f]+)?$/;
const OWN_FRONTEND = 'dockerfile.v0';
/** Replaces the line `# syntax=` of a Dockerfile. It names an image, or OWN_FRONTEND. */
const SYNTAX_ARG = 'build-arg:BUILDKIT_SYNTAX';

/** Refuses unsupported subrequests (`docker build --call`), and frontends that a client names by an option. */
export function checkFrontend(frontend: string, options: FrontendOptions): void {
  if (options['requestid']) checkSubrequest(options['requestid']);
  const named = frontend === 'gateway.v0' ? (options['source'] ?? '') : (options[SYNTAX_ARG] ?? '');
  if (frontend !== OWN_FRONTEND && frontend !== 'gateway.v0') throw unsupported(frontend);
  if (named !== '' && named !== OWN_FRONTEND && !OWN_SYNTAX.test(syntaxName(named))) throw unsupported(named);
}

/** Refuses a Dockerfile whose line `# syntax=IMAGE` names a frontend other than Docker's own. */
export function checkSyntaxLine(file: SourceFile, options: FrontendOptions): void {
  if (options[SYNTAX_ARG]) return;
  const found = syntaxLine(file.text);
  if (found && !OWN_SYNTAX.test(syntaxName(found.image)))
    throw sourceError(unsupported(found.image), file, { line: found.line });
}

/** Finds the directive `# syntax=` in the comments at the start of a Dockerfile. */
function syntaxLine(text: string): { image: string; line: number } | undefined {
  const lines = text.replace(/^\ufeff/, '').split('\n');
  for (const [index, content] of lines.entries()) {
    const [, name = '', value = ''] = /^\s*(?:#|\/\/)\s*([a-z]+)\s*=\s*(.+?)\s*$/i.exec(content) ?? [];
    if (name.toLowerCase() === 'syntax') return { image: value, line: index + 1 };
    const isShebang = index === 0 && content.startsWith('#!');
    if (!/^(escape|check)$/i.test(name) && !isShebang) return undefined;
  }
  return undefined;
}

/** Returns the image name of a `# syntax=` value, which may be followed by arguments. */
function syntaxName(value: string): string {
  return value.split(/\s/, 1)[0] ?? '';
}

function unsupported(image: string): ShoalError {
  return new ShoalError(
    'NOT_IMPLEMENTED',
    `frontend ${image} is not supported by this daemon: use a builder of its own (docker buildx create --use)`,
  );
}
