import { spawnSync } from 'node:child_process';
import test from 'ava';
import { probeTables } from '#agent/net/kernel/probe.ts';

/** npm's own program `nft` can come first in PATH. */
const LOAD =
  'mount --bind /dev/null /etc/protocols; mount --bind /dev/null /etc/services; /usr/sbin/nft "$0"';

test('tables load on a machine without the names of protocols and services, as a minimal Debian is', async (t) => {
  const support = await probeTables(async (script) => {
    const { status, stderr } = spawnSync('unshare', ['--mount', '--net', 'sh', '-c', LOAD, script]);
    return status === 0 ? undefined : String(stderr);
  });
  t.deepEqual(support, { missing: [] });
});
