import { invalid } from '#proto/base/errors.ts';
import { type LintResult, lint } from '#proto/dockerfile/lint/lint.ts';
import { RULES, ruleUrl } from '#proto/dockerfile/lint/rules.ts';
import { DockerfileError } from '#proto/dockerfile/parser.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import { findName } from '../../core/image/lookup.ts';
import type { RunConfig } from '../../core/image/run-config.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { FrontendOptions } from './frontend.ts';
import type { SourceFile } from './source-errors.ts';

/** The build argument that replaces the line `# check=…` of a Dockerfile. */
const CHECK_ARG = 'build-arg:BUILDKIT_DOCKERFILE_CHECK';

/**
 * Applies the build checks. They know the ENV variables and triggers of a base image only if `store` has the image.
 * `needed` are the stages of the build; undefined to check all.
 */
export function checkDockerfile(
  { text }: SourceFile,
  options: FrontendOptions,
  needed: readonly number[] | undefined,
  store: Pick<ImageStore, 'table'> | undefined,
): LintResult {
  const configOf = (name: string): RunConfig | undefined => {
    const found = store && findName(store.table, name);
    const image = found && store.table.get(found.image);
    return image && (image.config.config ?? {});
  };
  const envOf = (name: string): string[] | undefined => {
    const config = configOf(name);
    return config && (config.Env ?? []).map((item) => item.replace(/=.*$/s, ''));
  };
  const triggersOf = (name: string): readonly string[] => configOf(name)?.OnBuild ?? [];
  return lint(text, { envOf, triggersOf, needed, check: options[CHECK_ARG] });
}

/** Shows the warnings to the client of a build. INVALID_ARGUMENT if the Dockerfile has `# check=error=true`. */
export function showWarnings(
  build: BuildRecord,
  { name, text }: SourceFile,
  vertex: string,
  { warnings, isStrict }: LintResult,
): void {
  const info = { filename: name, data: Buffer.from(text), language: 'Dockerfile' };
  build.log.add({
    warnings: warnings.map(({ rule, message, start, end }) => ({
      ...{ vertex, level: 1, info, url: ruleUrl(rule) },
      short: Buffer.from(`${rule}: ${message} (line ${start})`),
      detail: [Buffer.from(RULES[rule])],
      ranges: [{ start: { line: start }, end: { line: end } }],
    })),
  });
  const [first] = warnings;
  if (!isStrict || !first) return;
  const rules = [...new Set(warnings.map(({ rule }) => rule))].join(', ');
  throw invalid(`lint violation found for rules: ${rules}`, {
    cause: new DockerfileError(first.message, first.start),
  });
}
