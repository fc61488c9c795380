import type { LintResult } from '#proto/dockerfile/lint/lint.ts';
import { RULES, ruleUrl } from '#proto/dockerfile/lint/rules.ts';
import { type OutlineMount, outlineOf, targetsOf } from '#proto/dockerfile/outline.ts';
import type { BuildOptions } from '../../core/build/build.ts';
import { type SourceFile, subrequestError } from './source-errors.ts';

/** The result of `docker build --check` or `--call`, under BuildKit's keys. */
export type Answer = Readonly<Record<string, Buffer>>;

/** Version of the answers' format. */
const VERSION = '1.0.0';

const QUESTIONS: Readonly<Record<string, string>> = {
  'frontend.lint': 'Lint a Dockerfile',
  'frontend.outline': 'List all parameters current build takes',
  'frontend.targets': 'List all targets current build supports',
  'frontend.subrequests.describe': 'List available subrequest types',
};

/** Throws if this daemon does not implement the subrequest `name`. Clients show the error as "not supported". */
export function checkSubrequest(name: string): void {
  if (!(name in QUESTIONS)) throw subrequestError(name);
}

/** Answers `docker build --check` and `--call`. */
export function answerSubrequest(
  question: string,
  file: SourceFile,
  options: Pick<BuildOptions, 'buildArgs'>,
  { stages, lint }: { readonly stages: () => readonly number[]; readonly lint: () => LintResult },
): Answer {
  switch (question) {
    case 'frontend.lint':
      return lintAnswer(file, lint());
    case 'frontend.targets':
      return targetsAnswer(file);
    case 'frontend.outline':
      return outlineAnswer(file, stages(), options.buildArgs);
    default:
      return describeAnswer();
  }
}

/** Encodes `value` as JSON, and `text` (rows of columns) as plain text for clients that do not know the JSON format. */
function answer(value: unknown, text: readonly (readonly string[])[]): Answer {
  const lines = text.map((columns) => `${columns.join('\t')}\n`).join('');
  return {
    'result.json': Buffer.from(JSON.stringify(value, undefined, 2)),
    'result.txt': Buffer.from(lines),
    version: Buffer.from(VERSION),
  };
}

function locationOf(start: number, end = start): object {
  return { sourceIndex: 0, ranges: [{ start: { line: start }, end: { line: end } }] };
}

function lintAnswer({ name, text }: SourceFile, { warnings }: LintResult): Answer {
  const value = {
    warnings: warnings.map(({ rule, message, start, end }) => ({
      ruleName: rule,
      description: RULES[rule],
      url: ruleUrl(rule),
      detail: message,
      location: locationOf(start, end),
    })),
    sources: [{ filename: name, language: 'Dockerfile', data: Buffer.from(text).toString('base64') }],
  };
  const lines = warnings.map(({ rule, message, start }) => [`${name}:${start}`, rule, message]);
  return {
    ...answer(value, lines),
    'result.statuscode': Buffer.from(warnings.length > 0 ? '1' : '0'),
  };
}

function targetsAnswer({ text }: SourceFile): Answer {
  const targets = targetsOf(text);
  const value = {
    targets: targets.map(({ name, isDefault, description, base, platform, line }) => ({
      ...given({ name, description, base, platform }),
      ...(isDefault && { default: true }),
      location: locationOf(line),
    })),
    sources: [Buffer.from(text).toString('base64')],
  };
  const lines = targets.map(({ name, isDefault, description }) => [
    `${name || '(unnamed)'}${isDefault ? ' (default)' : ''}`,
    description,
  ]);
  return answer(value, [['TARGET', 'DESCRIPTION'], ...lines]);
}

function outlineAnswer(
  { text }: SourceFile,
  stages: readonly number[],
  buildArgs: BuildOptions['buildArgs'],
): Answer {
  const outline = outlineOf(text, stages, buildArgs);
  const mounts = (list: readonly OutlineMount[]): object[] =>
    list.map(({ id, required, line }) => ({
      name: id,
      ...(required && { required }),
      location: locationOf(line),
    }));
  const value = {
    ...given({ name: outline.name, description: outline.description }),
    args: outline.args.map(({ line, ...arg }) => ({ ...given(arg), location: locationOf(line) })),
    secrets: mounts(outline.secrets),
    ssh: mounts(outline.ssh),
    cache: outline.caches.map(({ id, line }) => ({ ID: id, location: locationOf(line) })),
    sources: [Buffer.from(text).toString('base64')],
  };
  const lines = outline.args.map((arg) => [arg.name, arg.value, arg.description]);
  return answer(value, [['BUILD ARG', 'VALUE', 'DESCRIPTION'], ...lines]);
}

function describeAnswer(): Answer {
  const requests = Object.entries(QUESTIONS).map(([name, description]) => ({ name, description }));
  const value = requests.map((request) => ({
    ...request,
    version: VERSION,
    type: 'rpc',
    opts: request.name === 'frontend.outline' ? [{ name: 'target', description: 'Target build stage' }] : [],
    metadata: [{ name: 'result.json' }, { name: 'result.txt' }],
  }));
  const lines = requests.map(({ name, description }) => [
    name.replace(/^frontend\./, ''),
    VERSION,
    description,
  ]);
  return answer(value, [['NAME', 'VERSION', 'DESCRIPTION'], ...lines]);
}

/** Returns the fields that are not empty. */
function given(fields: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== ''));
}
