import test from 'ava';
import { folderWith, openBuildServer } from './build-server.ts';

/* Options of `docker buildx build` that change how instructions run, with the real client. */

const BUILD = ['buildx', 'build', '--progress=plain'];

test('--allow: instructions have the machine network or all privileges if client and daemon agree', async (t) => {
  const server = await openBuildServer(t);
  const network = folderWith(t, { Dockerfile: 'FROM busybox\nRUN --network=host true\n' });
  const refused = await server.docker([...BUILD, network]);
  t.regex(refused.err, /network\.host is not allowed: build with --allow network\.host/);
  const { code, err } = await server.docker([...BUILD, '--allow', 'network.host', network]);
  t.is(code, 0, err);
  t.is(server.runner.requests.at(-1)?.network, 'host');

  const insecure = folderWith(t, { Dockerfile: 'FROM busybox\nRUN --security=insecure true\n' });
  const allow = [...BUILD, '--allow', 'security.insecure', insecure];
  t.regex(
    (await server.docker(allow)).err,
    /security\.insecure is not allowed by build daemon configuration/,
  );
  const other = await openBuildServer(t, undefined, { entitlements: ['security.insecure'] });
  const built = await other.docker(allow);
  t.is(built.code, 0, built.err);
  t.true(other.runner.requests.at(-1)?.host.Privileged);
});

test('--no-cache-filter: only the named stage is built anew', async (t) => {
  const server = await openBuildServer(t);
  const dockerfile = ['FROM busybox AS tools', 'RUN echo 1 > /a', 'FROM busybox', 'RUN echo 2 > /b'];
  const folder = folderWith(t, { Dockerfile: `${dockerfile.join('\n')}\nCOPY --from=tools /a /a\n` });
  await server.docker([...BUILD, folder]);
  const { length } = server.runner.requests;
  const { code, err } = await server.docker([...BUILD, '--no-cache-filter', 'Tools', folder]);
  t.is(code, 0, err);
  t.deepEqual(
    server.runner.requests.slice(length).map(({ args }) => args.at(-1)),
    ['echo 1 > /a'],
  );
});

test('BUILDKIT_* arguments: hostname and cache mounts of instructions; attestations are refused', async (t) => {
  const server = await openBuildServer(t);
  const command = 'RUN --mount=type=cache,target=/cache ls /cache && touch /cache/used';
  const folder = folderWith(t, { Dockerfile: `FROM busybox\nARG N\n${command}\n` });
  const build = async (...args: readonly string[]): Promise<string> => {
    const given = args.flatMap((arg) => ['--build-arg', arg]);
    return (await server.docker([...BUILD, ...given, folder])).err;
  };
  await build('N=1', 'BUILDKIT_CACHE_MOUNT_NS=one', 'BUILDKIT_SANDBOX_HOSTNAME=builder');
  t.is(server.runner.requests.at(-1)?.hostname, 'builder');
  t.regex(await build('N=2', 'BUILDKIT_CACHE_MOUNT_NS=one'), /^#\d+ \S+ used$/m);
  t.notRegex(await build('N=3', 'BUILDKIT_CACHE_MOUNT_NS=two'), /^#\d+ \S+ used$/m);
  t.regex(await build('BUILDKIT_ATTEST_SBOM='), /attestations \(sbom\): not implemented/);
});
