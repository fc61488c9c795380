import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { hasNewKernel } from '#deploy/node/swarm/reboot.ts';

test('reboot: is needed for a kernel that was installed since the boot, unless it is older', (t) => {
  const boot = mkdtempSync(join(tmpdir(), 'shoal-test-boot-'));
  t.teardown(() => rmSync(boot, { recursive: true }));
  for (const name of ['vmlinuz', 'vmlinuz-6.1.0-10-amd64', 'config-7.0.0'])
    writeFileSync(join(boot, name), '');
  t.true(hasNewKernel(boot, '6.1.0-9-amd64', 0));
  t.true(hasNewKernel(boot, '6.1.0-10-amd64', 0), 'an update may keep the name');
  t.false(hasNewKernel(boot, '6.12.3+deb13-amd64', 0));
  t.false(hasNewKernel(boot, '6.1.0-9-amd64', Infinity), 'the boot loader prefers the running one');
  t.false(hasNewKernel(join(boot, 'missing'), '6.1.0-9-amd64', 0));
});
