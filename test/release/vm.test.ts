import { spawn } from 'node:child_process';
import { once } from 'node:events';
import test from 'ava';
import { listFiles, REPO } from '../run/files.ts';

/* Runs the tests that need Debian's own kernel in a virtual machine. */

/** The guest has its own /tmp and /var/lib, which would hide a checkout there. */
const FROM_MNT = 'mount --bind "$0" /mnt && exec /mnt/test/vm/run "$@"';

const COMMAND = `ava --serial --concurrency=1 ${listFiles('test/vm/*.test.ts').join(' ')}`;

test('guest: a daemon works with cgroup v2 alone, and with VLANs', async (t) => {
  t.timeout(55 * 60_000);
  const guest = spawn('unshare', ['--mount', 'sh', '-c', FROM_MNT, REPO, '--', COMMAND], {
    env: { VM_MINUTES: '50', ...process.env },
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  t.deepEqual(await once(guest, 'exit'), [0, null]);
});
