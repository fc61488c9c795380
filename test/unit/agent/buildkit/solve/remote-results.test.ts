import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { Builds } from '#agent/buildkit/builds/builds.ts';
import { Sessions } from '#agent/buildkit/session/sessions.ts';
import { RemoteResults } from '#agent/buildkit/solve/remote-results.ts';
import type { HttpRequest, HttpResponse } from '#agent/core/registry/http.ts';
import { buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const REF = 'build';
const FORGOTTEN_AFTER_MS = 10_000;

test('build forgotten while its source is fetched: the files are deleted', async (t) => {
  const path = mkdtempSync(join(tmpdir(), 'shoal-test-'));
  t.teardown(() => rmSync(path, { recursive: true, force: true }));
  const tree = {
    path,
    isDeleted: false,
    [Symbol.dispose]: () => void Object.assign(tree, { isDeleted: true }),
  };
  const response = Promise.withResolvers<HttpResponse>();
  const requested = Promise.withResolvers<HttpRequest>();
  const send = (request: HttpRequest): Promise<HttpResponse> => {
    requested.resolve(request);
    return response.promise;
  };
  const clock = new VirtualClock();
  const sessions = new Sessions({ clock });
  const modules = { clock, sessions, trees: { take: () => tree }, images: { web: { send } } };
  const builds = new Builds({ clock });
  const remotes = new RemoteResults();
  const build = builds.open(REF);
  build.request.resolve(buildkitCodec.decode('SolveRequest', new Uint8Array()));
  const source = { identifier: 'https://example.com/Dockerfile' };
  const def = [{ source }, { inputs: [{ digest: 'sha256:1' }] }].map((op) => buildkitCodec.encode('Op', op));
  const adding = remotes.add(build, { def, metadata: {} }, modules as never);
  await requested.promise;

  builds.end(build, () => remotes.forget(REF));
  await clock.advance(FORGOTTEN_AFTER_MS);
  const body = (async function* () {})();
  response.resolve({
    status: 200,
    headers: {},
    body,
    bytes: async () => Buffer.alloc(0),
    drop: () => undefined,
  });

  await t.throwsAsync(adding, { message: 'context canceled' });
  t.true(tree.isDeleted);
});
