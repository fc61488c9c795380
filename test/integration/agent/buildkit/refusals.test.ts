import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import type { BuildInput } from '#proto/rpc/h2/buildkit-codec.ts';
import { CallbackClient } from '#proto/rpc/h2/client.ts';
import { buildByApi } from '#test/support/builds/api-client/api-client.ts';
import { upgradedSocket } from '#test/support/builds/api-client/session-peer.ts';
import { type BuildServer, folderWith, openBuildServer } from './build-server.ts';

/* Requests of BuildKit's API that this daemon cannot honour. */

const SOLVE = {
  path: '/moby.buildkit.v1.Control/Solve',
  request: 'SolveRequest',
  response: 'SolveResponse',
} as const;

async function connect(t: ExecutionContext, { socket }: BuildServer): Promise<CallbackClient> {
  const client = new CallbackClient({ socket: await upgradedSocket(socket, '/grpc') });
  t.teardown(() => client[Symbol.dispose]());
  return client;
}

test('solve with LLB, a policy or an unknown mode: refused before anything is built', async (t) => {
  const client = await connect(t, await openBuildServer(t));
  const frontend = 'dockerfile.v0';
  const cases: readonly [BuildInput<'SolveRequest'>, RegExp][] = [
    [{ definition: {} }, /^build definitions other than Dockerfiles are not supported/],
    [{ frontend, sourcePolicy: { rules: [{}] } }, /^source policies are not supported/],
    [{ sourcePolicySession: 'session-1' }, /^build policies are not supported/],
    [{ frontend, enableSessionExporter: true }, /^outputs that the client chooses after the build/],
    [{ frontend, compatibilityVersion: 10 }, /^compatibility version 10 is not supported/],
    [{ frontend, frontendAttrs: { 'cache-imports': '[{"Type":"s3"}]' } }, /type=s3 is not supported/],
    [{ frontend, cache: { exportRef: 'a', exportAttrs: { mode: 'all' } } }, /mode=all is not supported/],
  ];
  for (const [number, [fields, message]] of cases.entries())
    await t.throwsAsync(client.call(SOLVE, { ref: `build-${number}`, ...fields }), { message });
});

test('solve without a frontend: fails if the client never calls the gateway', async (t) => {
  const clock: Clock = { ...systemClock, timer: (_ms, fire) => systemClock.timer(0, fire) };
  const client = await connect(t, await openBuildServer(t, undefined, { clock }));
  await t.throwsAsync(client.call(SOLVE, { ref: 'build-1' }), { message: /names no frontend/ });
});

test('source policy of the real client: the build is refused', async (t) => {
  const server = await openBuildServer(t);
  const rules = [{ action: 'DENY', selector: { identifier: 'docker-image://*' } }];
  const folder = folderWith(t, { Dockerfile: 'FROM busybox\n', policy: JSON.stringify({ rules }) });
  const env = { EXPERIMENTAL_BUILDKIT_SOURCE_POLICY: join(folder, 'policy') };
  const { code, err } = await server.docker(['buildx', 'build', folder], { env });
  t.is(code, 1);
  t.regex(err, /source policies are not supported by this daemon/);
});

test('internal build: runs no instruction, because it gets no audit record', async (t) => {
  const server = await openBuildServer(t);
  const names = { tag: 'web', contextName: 'web', cacheNamespace: 'web' };
  const opts = { ...names, useCache: false, timeOf: undefined, timeoutMs: 60_000, isInternal: true };
  const { err } = await buildByApi(server.socket, { dockerfile: 'FROM busybox\nRUN true' }, opts);
  t.regex(err, /an internal build cannot run the steps/);
  t.deepEqual(server.runner.requests, []);
});
