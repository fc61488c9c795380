import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf, refused } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { decodeText } from '#proto/base/text.ts';
import { entryNames, maybeStat } from '../linux/files/maybe-read.ts';

/* Finds plugins by their files (https://docs.docker.com/engine/extend/plugin_api/#plugin-discovery). */

/** The file by which a plugin announces itself. */
export interface PluginFile {
  readonly path: string;
  /** Changes when the file is replaced, as a plugin does with its socket when it starts. */
  readonly version: string;
}

/** The files of a TLS connection. Without `caFile`, the machine's root certificates verify the plugin. */
export interface PluginTls {
  readonly caFile?: string | undefined;
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly verifies: boolean;
}

export type PluginAddress =
  | { readonly socketPath: string }
  | { readonly host: string; readonly port: number; readonly tls?: PluginTls };

/** In the order of precedence within one folder. */
const EXTENSIONS = ['.sock', '.spec', '.json'];
const FILE_BYTES_MAX = 64 * 1024;
const PLUGINS_MAX = 64;

/** Returns the names of the plugins, of any kind, that have a file in these folders. */
export function pluginNames(folders: readonly string[]): string[] {
  const names = new Set(folders.flatMap(entryNames).map((entry) => entry.replace(/\.(sock|spec|json)$/, '')));
  return [...names]
    .filter((name) => findPluginFile(folders, name) !== undefined)
    .sort()
    .slice(0, PLUGINS_MAX);
}

/** Returns the first file of a plugin: `NAME.sock`, `.spec` or `.json`, in one of the folders or in its subfolder `NAME`. */
export function findPluginFile(folders: readonly string[], name: string): PluginFile | undefined {
  // The name comes from a request and must not lead out of the folders.
  if (name === 'local' || !/^\w[\w.-]*$/.test(name)) return undefined;
  const paths = folders.flatMap((folder) =>
    EXTENSIONS.flatMap((extension) => [folder, join(folder, name)].map((dir) => join(dir, name + extension))),
  );
  for (const path of paths) {
    const stats = maybeStat(path);
    if (stats && (path.endsWith('.sock') ? stats.isSocket() : stats.isFile() && stats.size <= FILE_BYTES_MAX))
      return { path, version: `${path} ${stats.ino} ${stats.mtimeMs}` };
  }
  return undefined;
}

/** Returns the address that a plugin's file gives. Throws FAILED_PRECONDITION if the file is not valid. */
export function addressOf({ path }: PluginFile): PluginAddress {
  if (path.endsWith('.sock')) return { socketPath: path };
  try {
    const text = decodeText(readFileSync(path));
    return path.endsWith('.json') ? parseJsonSpec(text) : parseAddress(text.trim(), undefined);
  } catch (cause) {
    throw refused(`plugin file ${path}: ${messageOf(cause)}`, { cause });
  }
}

function parseJsonSpec(text: string): PluginAddress {
  const spec = maybeParseJson(text);
  const address = textField(spec, 'Addr');
  if (address === undefined) throw new Error('expected a JSON object with the field "Addr"');
  return parseAddress(address, field(spec, 'TLSConfig'));
}

function parseAddress(text: string, tlsConfig: unknown): PluginAddress {
  if (text.startsWith('unix:///')) return { socketPath: text.slice('unix://'.length) };
  const url = /^(tcp|https?):\/\//.test(text) ? URL.parse(text) : null;
  if (!url?.hostname || (url.protocol === 'tcp:' && url.port === ''))
    throw new Error(
      `found the address ${JSON.stringify(text.slice(0, 100))}, expected unix:///PATH, tcp://HOST:PORT or https://HOST:PORT`,
    );
  const tls = tlsOf(tlsConfig);
  const hasCertificates = tls.caFile !== undefined || tls.certFile !== undefined;
  const isTls = url.protocol === 'https:' || (url.protocol === 'tcp:' && hasCertificates);
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(url.port || (isTls ? 443 : 80)), ...(isTls && { tls }) };
}

function tlsOf(config: unknown): PluginTls {
  return {
    caFile: textField(config, 'CAFile'),
    certFile: textField(config, 'CertFile'),
    keyFile: textField(config, 'KeyFile'),
    verifies: field(config, 'InsecureSkipVerify') !== true,
  };
}

/** Returns a field of a JSON object. Ignores the case of its name, as Go does, on which some plugins rely. */
export function field(object: unknown, name: string): unknown {
  if (!isJsonObject(object)) return undefined;
  const key = Object.keys(object).find((other) => other.toLowerCase() === name.toLowerCase());
  return key === undefined ? undefined : object[key];
}

/** Like `field`, but returns undefined unless the value is a text that is not empty. */
export function textField(object: unknown, name: string): string | undefined {
  const value = field(object, name);
  return typeof value === 'string' && value !== '' ? value : undefined;
}
