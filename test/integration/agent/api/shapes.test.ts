import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { Route } from '#proto/http/router.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { engineRoutes } from '#test/support/engine/engine-server.ts';
import { callRoutes } from '#test/support/routes.ts';
import { timeLimit } from '#test/support/wait-for.ts';

/*
 * Compares Shoal's responses with recorded ones of Docker Engine 27.5.1 (test/data/moby/machine-shapes.json: for
 * each operation the number of recorded responses, and how often each path had which type). Each path of Shoal's
 * response must be known with that type, and paths that Docker always sends must exist.
 */

const RECORDED_API = 'v1.47';

interface Recorded {
  readonly answers: number;
  readonly shape: Readonly<Record<string, Readonly<Record<string, number>>>>;
}

const recorded = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../../data/moby/machine-shapes.json'), 'utf8'),
) as Record<string, Recorded>;

/** Fields newer than 27.5.1 (API 1.48 to 1.51), and fields with additional values in Shoal. */
const NEWER =
  /GwPriority|EnableIPv4|FirewallBackend|CDISpecDirs|DriverStatus|GraphDriver\.Data\.ID|\.GraphDriver\.Data$|Labels|\.Options\.com\.|ExposedPorts|RegistryConfig|Runtimes|\.Mounts\[\]/;
/** Fields that Shoal does not have: containerd, Docker's own runtimes and log drivers. */
const WITHOUT =
  /^\.Experimental|Containerd|\.ExpectedX|Commit\.Expected|RegistryConfig|Runtimes|LowerDir-init|BuildCache|Images|GraphDriver/;

let lab: EngineLab;
let routes: Route[];

test.before(async () => {
  lab = await EngineLab.open('shapes');
  routes = engineRoutes(lab.engine);
  await lab.run(
    { Cmd: ['sleep', '1000'], Labels: { a: 'b' }, Volumes: { '/v': {} } },
    { NetworkMode: 'bridge' },
    'one',
  );
});

test.after.always(async (t) => {
  await lab[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

async function answer(method: string, target: string, body?: unknown): Promise<unknown> {
  const text = body === undefined ? '' : JSON.stringify(body);
  const headers = { 'content-type': 'application/json', 'content-length': String(text.length) };
  const call = { method, target, headers, body: Buffer.from(text) };
  const result = await callRoutes(routes, call, timeLimit());
  if (result.status >= 400)
    throw new Error(`${method} ${target}: ${result.status} ${result.body.toString()}`);
  return JSON.parse(result.body.toString());
}

/** Returns the type of each path, such as `.State.Pid` number, `.Args[]` string. */
function flatten(value: unknown, path = '', into: Map<string, string> = new Map()): Map<string, string> {
  const type = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
  into.set(path, type);
  if (Array.isArray(value)) for (const item of value) flatten(item, `${path}[]`, into);
  else if (type === 'object')
    for (const [key, item] of Object.entries(value as object)) flatten(item, `${path}.${key}`, into);
  return into;
}

/** Finds the recorded types of a path; `*` in the record stands for names that users choose. */
function found(shape: Recorded['shape'], path: string): Recorded['shape'][string] | undefined {
  if (shape[path]) return shape[path];
  const patterns = Object.keys(shape).filter((key) => key.includes('*'));
  const pattern = patterns.find((key) =>
    new RegExp(`^${key.replace(/[.[\]]/g, '\\$&').replaceAll('*', '[^.]+')}$`).test(path),
  );
  return pattern === undefined ? undefined : shape[pattern];
}

const operations: readonly (readonly [operation: string, method: string, target: string, body?: unknown])[] =
  [
    ['GET /version', 'GET', '/version'],
    ['GET /info', 'GET', '/info'],
    ['GET /containers/json', 'GET', '/containers/json?all=1'],
    ['GET /containers/{id}/json', 'GET', '/containers/one/json'],
    ['GET /containers/{id}/top', 'GET', '/containers/one/top'],
    ['GET /networks', 'GET', '/networks'],
    ['GET /networks/{id}', 'GET', '/networks/bridge'],
    ['GET /volumes', 'GET', '/volumes'],
    ['POST /volumes/create', 'POST', '/volumes/create', { Name: 'made' }],
    ['POST /networks/create', 'POST', '/networks/create', { Name: 'made' }],
    [
      'POST /containers/create',
      'POST',
      '/containers/create',
      { Image: 'busybox', HostConfig: { NetworkMode: 'none' } },
    ],
    ['GET /system/df', 'GET', '/system/df'],
    ['POST /containers/prune', 'POST', '/containers/prune'],
  ];

for (const [operation, method, target, body] of operations)
  test.serial(`${operation}: has the fields and types of Docker's response`, async (t) => {
    const { answers, shape } = recorded[operation] as Recorded;
    const ours = flatten(await answer(method, `/${RECORDED_API}${target}`, body));
    for (const [path, type] of ours) {
      const types = found(shape, path);
      if (types === undefined) t.regex(path, NEWER, `${path} is unknown to Docker`);
      else
        t.true(
          type in types || NEWER.test(path),
          `${path} is ${type}, with Docker ${Object.keys(types).join(' or ')}`,
        );
    }
    for (const [path, types] of Object.entries(shape)) {
      const always = Object.values(types).reduce((sum, count) => sum + count, 0) >= answers;
      if (always && !/[[*]/.test(path) && !WITHOUT.test(path)) t.true(ours.has(path), `${path} is missing`);
    }
  });
