import test from 'ava';
import { missingFeatureRoutes } from '#agent/api/missing-features.ts';
import { callRoutes } from '#test/support/routes.ts';

const cases: readonly (readonly [method: string, target: string, status: number, message: string])[] = [
  ['GET', '/containers/c/checkpoints', 501, 'checkpoints of containers are not implemented'],
  ['DELETE', '/containers/c/checkpoints/one', 501, 'checkpoints of containers are not implemented'],
  ['POST', '/plugins/pull?remote=sshfs', 501, 'plugins are not implemented'],
  ['PUT', '/volumes/v', 501, 'cluster volumes are not implemented'],
  [
    'GET',
    '/images/search?term=x',
    501,
    'searching registries is not supported: search on the registry’s own page',
  ],
  ['GET', '/plugins/vieux/sshfs:latest/json', 404, 'plugin "vieux/sshfs:latest" not found'],
  ['DELETE', '/plugins/sshfs', 404, 'plugin "sshfs" not found'],
];

for (const [method, target, status, message] of cases)
  test(`missing feature: ${method} ${target} is refused with the reason`, async (t) => {
    const request = { method, target, headers: {}, body: Buffer.alloc(0) };
    const answer = await callRoutes(missingFeatureRoutes(), request, new AbortController().signal);
    t.is(answer.status, status);
    t.is(JSON.parse(answer.body.toString()).message, message);
  });
