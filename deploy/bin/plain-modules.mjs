/**
 * Preloaded into the program and its worker threads. Resolves and loads Shoal's own modules without Node's checks per
 * module, which halves the load time. In a checkout or an npm package, the modules come from the cache of strip-types.mjs:
 * to strip types itself, Node would load a compiler of tens of megabytes into every process. Node loads all other modules.
 */
import { registerHooks, stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { CACHES, cacheName, REPO, readCached, readIfThere } from '../node/module-cache.mjs';

const ROOT = `${pathToFileURL(REPO)}/`;
const PACKAGES = `${ROOT}node_modules/`;
const STRIP = join(import.meta.dirname, 'strip-types.mjs');
let stripped = false;

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (specifier === 'node:http') dropFetchClasses();
    const url = isOurs(context.parentURL) ? ownModule(specifier, context.parentURL) : undefined;
    return url === undefined
      ? nextResolve(specifier, context)
      : { url, format: 'module', shortCircuit: true };
  },
  load(url, context, nextLoad) {
    if (!isOurs(url) || !/\.[jt]s$/.test(url)) return nextLoad(url, context);
    const text = readIfThere(fileURLToPath(url));
    const source = text !== undefined && url.endsWith('.ts') ? withoutTypes(text) : text;
    return source === undefined ? nextLoad(url, context) : { format: 'module', source, shortCircuit: true };
  },
});

/** Importing node:http reads these getters, and they load Node's whole fetch implementation, which Shoal does not use. */
function dropFetchClasses() {
  const http = process.getBuiltinModule('node:http');
  for (const name of ['WebSocket', 'CloseEvent', 'MessageEvent']) delete http[name];
}

function isOurs(url) {
  return url?.startsWith(ROOT) && !url.startsWith(PACKAGES);
}

/** Returns the address of `./module` or `#folder/module`; undefined for packages and modules of Node. */
function ownModule(specifier, parent) {
  // npm links workspaces only in a checkout.
  if (specifier === 'raft-ts') return `${ROOT}manager/raft/src/index.ts`;
  if (!/^(\.\.?|#\w+)\/.*\.[jt]s$/.test(specifier)) return undefined;
  return specifier.startsWith('#') ? ROOT + specifier.slice(1) : new URL(specifier, parent).href;
}

/** Returns the cached module. If no cache is writable, as for a user other than root, strips types here. */
function withoutTypes(text) {
  return plain(cacheName(text)) ?? stripTypeScriptTypes(text);
}

/** Returns a module from the first cache that has it. On the first miss, runs strip-types.mjs to fill the cache. */
function plain(name) {
  const found = lookUp(name);
  if (found !== undefined || stripped) return found;
  stripped = true;
  process
    .getBuiltinModule('node:child_process')
    .spawnSync(process.execPath, [STRIP], { stdio: 'ignore', env: {} });
  return lookUp(name);
}

function lookUp(name) {
  return CACHES.map((folder) => readCached(join(folder, name))).find((source) => source !== undefined);
}
