import test from 'ava';
import { LoadMeter } from '#agent/worker/load-meter.ts';
import type { TaskId } from '#proto/types/ids.ts';

const taskId = 't1' as TaskId;
const counts = (accepted: number) => ({ accepted, refused: 2, reset: 1 });
const usage = (cpuNs: number, connections?: number) => ({
  taskId,
  cpuNs,
  memoryBytes: 4_096,
  ...(connections === undefined ? {} : { connections: counts(connections) }),
});

test('loads: rates are measured between two calls, memory and connections are the newest', (t) => {
  const meter = new LoadMeter();
  t.deepEqual(meter.loads([usage(1e9, 10)], 1_000), []);
  t.deepEqual(meter.loads([usage(6e9, 35)], 11_000), [
    { taskId, nanoCpus: 5e8, memoryBytes: 4_096, connectionsPerSecond: 2.5, connections: counts(35) },
  ]);
});

test('loads: a container that started again is measured from the next call on', (t) => {
  const meter = new LoadMeter();
  meter.loads([usage(9e9)], 0);
  t.deepEqual(meter.loads([usage(1e9)], 10_000), []);
  t.deepEqual(meter.loads([usage(2e9)], 20_000), [{ taskId, nanoCpus: 1e8, memoryBytes: 4_096 }]);
});

test('loads: a task that ended and returned in between is not compared with its old counters', (t) => {
  const meter = new LoadMeter();
  meter.loads([usage(1e9)], 0);
  meter.loads([], 10_000);
  t.deepEqual(meter.loads([usage(3e9)], 20_000), []);
});

test('load meter: the machine’s counters become rates, and one that falls becomes 0', (t) => {
  const meter = new LoadMeter();
  const levels = { cpus: 2, memoryBytes: 1, memoryTotalBytes: 2, diskBytes: 3, diskTotalBytes: 4 };
  t.is(
    meter.machineLoad({ ...levels, cpuNs: 1e9, traffic: { receivedBytes: 5, sentBytes: 50 } }, 0),
    undefined,
  );
  t.deepEqual(
    meter.machineLoad({ ...levels, cpuNs: 16e9, traffic: { receivedBytes: 105, sentBytes: 0 } }, 10_000),
    {
      ...{ ...levels, nanoCpus: 15e8 },
      traffic: { receivedBytes: 10, sentBytes: 0 },
    },
  );
});
