import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import { uniqueName } from '#test/support/unique-name.ts';

const REPO = join(import.meta.dirname, '../../..');
const FUNCTIONS = `
up() { "${REPO}/deploy/bin/shoal" up --name "$1" --managers 1 --workers 0 >&2; }
down() { "${REPO}/deploy/bin/shoal" down --name "$1" --yes >&2; }
mounts() { findmnt --raw --noheadings --output TARGET | grep ^/run/netns || true; }
trap 'down $A || true; down $B || true' EXIT
`;

/** Runs a script with an empty /run, as after a reboot, and returns its output. `$A` and `$B` are names for clusters. */
async function afterBoot(script: string): Promise<string> {
  using state = mkdtempDisposableSync(join(tmpdir(), 'shoal-local-'));
  const names = [`A=${uniqueName('a')}`, `B=${uniqueName('b')}`];
  const shell = ['env', ...names, 'sh', '-euc', FUNCTIONS + script];
  return await runCommand([join(REPO, 'test/run/isolate'), state.path, ...shell]);
}

test.serial(
  'the last local cluster removes the mount /run/netns that the first one has caused',
  async (t) => {
    t.is(await afterBoot('up $A; up $B; down $A; down $B; mounts; find /run -path "/run/shoal*"'), '');
  },
);

test.serial("shoal down keeps /run/netns with another program's namespace, which still works", async (t) => {
  const output = await afterBoot('up $A; ip netns add other; down $A; ip netns exec other true; mounts');
  t.is(output, '/run/netns\n/run/netns/other\n');
});

test.serial('shoal down keeps an empty mount /run/netns that was there before', async (t) => {
  t.is(await afterBoot('ip netns add other; ip netns del other; up $A; down $A; mounts'), '/run/netns\n');
});
