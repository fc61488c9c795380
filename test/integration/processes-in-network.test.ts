import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import test from 'ava';
import { inNewNetworkNamespace } from '#agent/core/linux/sys.ts';
import { processesInNetwork } from '#test/support/processes.ts';

const STAY_IN_ANOTHER_NAMESPACE = `
  import { writeSync } from 'node:fs';
  import { inNewNetworkNamespace } from '${import.meta.resolve('#agent/core/linux/sys.ts')}';
  inNewNetworkNamespace(() => {
    writeSync(1, 'entered');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;

test('processes of a network namespace: include one whose main thread is in another namespace', async (t) => {
  const { namespace, child } = inNewNetworkNamespace(() => ({
    namespace: openSync('/proc/thread-self/ns/net', 'r'),
    child: spawn(process.execPath, ['--input-type=module', '--eval', STAY_IN_ANOTHER_NAMESPACE]),
  }));
  t.teardown(() => {
    child.kill('SIGKILL');
    closeSync(namespace);
  });
  await once(child.stdout, 'data');

  t.deepEqual(processesInNetwork(`/proc/self/fd/${namespace}`), [child.pid]);
});
