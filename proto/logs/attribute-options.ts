import { invalid, messageOf } from '../base/errors.ts';
import { type LinearPattern, parseLinearPattern } from '../base/user-pattern.ts';
import { parseTemplate } from '../go-template/parse.ts';

export const ATTRIBUTE_OPTIONS = ['tag', 'labels', 'labels-regex', 'env', 'env-regex'];

export type Options = Readonly<Record<string, string>>;

/** Throws INVALID_ARGUMENT for a tag that is no template, or a pattern that is too large or no regular expression of Go. */
export function checkAttributeOptions(options: Options): void {
  withTag(options.tag ?? '', parseTemplate);
  for (const option of ['labels-regex', 'env-regex']) patternOf(options, option);
}

/** Names the option in the errors of its template. */
export function withTag<T>(tag: string, use: (tag: string) => T): T {
  try {
    return use(tag);
  } catch (error) {
    throw invalid(`invalid log option tag "${tag}": ${messageOf(error)}`);
  }
}

export function patternOf(options: Options, option: string): LinearPattern | undefined {
  const text = options[option];
  if (!text) return undefined;
  try {
    return parseLinearPattern(text);
  } catch (error) {
    throw invalid(`invalid value for ${option}: ${messageOf(error)}`);
  }
}
