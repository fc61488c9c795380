import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Ajv } from 'ajv';
import { invalid, messageOf, type ShoalError } from '#proto/base/errors.ts';
import { decodeText } from '#proto/base/text.ts';
import { IGNORED_SETTINGS } from './ignored-settings.ts';
import { SETTINGS, type SettingType } from './settings.ts';

const SHOWN_CHARS_MAX = 100;
const KINDS: ReadonlyMap<string, SettingType> = new Map(
  [...SETTINGS, ...IGNORED_SETTINGS].map(({ key, kind }) => [key, kind]),
);

/**
 * Returns the settings of a daemon.json by their keys. A missing file counts as empty, unless `isExplicit` is set. Throws
 * INVALID_ARGUMENT for content that dockerd refuses, too; the message names file, key, value and expected type.
 */
export function readConfigFile(path: string, isExplicit: boolean): Record<string, unknown> {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' && !isExplicit) return {};
    throw refusal(path, messageOf(error));
  }
  const settings = parse(bytes, path);
  const wrong = problemsOf(settings);
  if (wrong.length > 0) throw refusal(path, wrong.join('; '));
  // The members of `proxies` are separate settings on the command line.
  const { proxies, ...others } = withoutEmpty(settings);
  return { ...others, ...withoutEmpty((proxies ?? {}) as Record<string, unknown>) };
}

function parse(bytes: Buffer, path: string): Record<string, unknown> {
  let value: unknown;
  try {
    const text = decodeText(bytes).trim();
    value = text === '' ? {} : JSON.parse(text);
  } catch (error) {
    const isJson = error instanceof SyntaxError;
    throw refusal(
      path,
      isJson ? `it is not valid JSON: ${messageOf(error)}` : 'its text is neither UTF-8 nor UTF-16',
    );
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Record<string, unknown>;
  throw refusal(path, `it holds ${shown(value)}: expected an object, such as {"debug": true}`);
}

function problemsOf(settings: Readonly<Record<string, unknown>>): string[] {
  const unknown = Object.keys(settings).filter((key) => !KINDS.has(key));
  if (unknown.length > 0)
    return [`the following directives don't match any configuration option: ${unknown.join(', ')}`];
  const given = withoutEmpty(settings);
  if (Object.keys(given).length === 0) return [];
  const ajv = newAjv();
  return Object.entries(given).flatMap(([key, value]) => {
    const { schema, expected } = KINDS.get(key) as SettingType;
    return ajv.validate(schema, value) ? [] : [`${key} is ${shown(value)}: expected ${expected}`];
  });
}

/** Drops settings that are '' or null. They count as unset, because Docker's example file has '' for most settings. */
function withoutEmpty(settings: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== '' && value !== null));
}

/** Loaded on demand: a daemon without a configuration file saves the memory of this library. */
function newAjv(): Ajv {
  const { Ajv: Made } = createRequire(import.meta.url)('ajv') as typeof import('ajv');
  return new Made({ allowUnionTypes: true });
}

function shown(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text;
}

function refusal(path: string, reason: string): ShoalError {
  return invalid(`unable to configure the daemon with file ${path}: ${reason}`);
}
