import { prepared } from '#proto/api/client.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { bytesText, counted } from '../format.ts';
import { type Change, shoalCommand } from './changes.ts';

export type SecretValue = { readonly text: string } | { readonly file: string; readonly bytes: Uint8Array };

export const NO_VALUE: SecretValue = { text: '' };

export interface SecretForm {
  readonly name: string;
  readonly project: string;
  readonly value: SecretValue;
}

function bytesOf(value: SecretValue): Uint8Array {
  return 'file' in value ? value.bytes : new TextEncoder().encode(value.text);
}

export function valueLack(value: SecretValue): string | undefined {
  const { length } = bytesOf(value);
  if (length >= LIMITS.secretBytesEnd)
    return `A secret must be smaller than ${bytesText(LIMITS.secretBytesEnd)}.`;
  return length === 0 ? 'Enter the value, or choose a file that is not empty.' : undefined;
}

/** Describes a value without showing it. A line break at its end is part of it, and easy to miss. */
export function valueText(value: SecretValue): string {
  const bytes = bytesOf(value);
  if (bytes.length === 0 && 'text' in value) return 'Type or paste it. Line breaks are kept.';
  const size = bytes.length < LIMITS.secretBytesEnd ? counted(bytes.length, 'byte') : 'too large';
  const end = bytes.at(-1) === 0x0a ? ', with a line break at the end' : '';
  return `${'file' in value ? `${value.file}: ` : ''}${size}${end}`;
}

/** Commands read the value from a file, so that no shell's history gets it. */
function fileOf(value: SecretValue): string {
  return 'file' in value ? value.file : 'FILE';
}

export function secretCreation({ name, project, value }: SecretForm): Change<'POST /shoal/secrets'> {
  return {
    command: shoalCommand(['secret', 'create', name, fileOf(value)], { project }),
    ...prepared('POST /shoal/secrets', {
      query: { project },
      body: { Name: name, Data: bytesOf(value).toBase64() },
    }),
  };
}

export function rotationChange(name: string, value: SecretValue): Change<'POST /secrets/{id}/rotate'> {
  return {
    command: shoalCommand(['secret', 'rotate', name, fileOf(value)]),
    ...prepared('POST /secrets/{id}/rotate', { id: name, body: { Data: bytesOf(value).toBase64() } }),
  };
}

/** Returns the data of a config, which the API gives in base64; undefined if it is not a text in UTF-8. */
export function configText(base64: string): string | undefined {
  const bytes = Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
  try {
    return bytes.includes(0) ? undefined : new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
