import { prepared } from '#proto/api/client.ts';
import { type Change, shoalCommand } from './changes.ts';

/** The command reads the value from a file, so that no shell's history gets it. */
export function rotationChange(name: string, value: string): Change<'POST /secrets/{id}/rotate'> {
  const bytes = Array.from(new TextEncoder().encode(value), (byte) => String.fromCharCode(byte));
  return {
    command: shoalCommand(['secret', 'rotate', name, 'FILE']),
    ...prepared('POST /secrets/{id}/rotate', { id: name, body: { Data: btoa(bytes.join('')) } }),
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
