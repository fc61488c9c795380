import test from 'ava';
import { addressOfTask, imagePortsOf, portOfTask, whyNoPort } from '#proto/types/ingress/task-target.ts';

test('image ports: only valid TCP ports count, each once', (t) => {
  const keys = ['8080/tcp', '53/udp', '443', '443/tcp', '0/tcp', '70000/tcp', 'http', '9/sctp', '81/TCP'];
  t.deepEqual(imagePortsOf(Object.fromEntries(keys.map((key) => [key, {}]))), [81, 443, 8080]);
  t.deepEqual(imagePortsOf(null), []);
});

test('image ports: a large range is cut, and keeps port 80', (t) => {
  const range = Object.fromEntries(Array.from({ length: 5_000 }, (_, port) => [`${port + 1}/tcp`, {}]));
  t.deepEqual(imagePortsOf(range), [1, 2, 3, 4, 5, 6, 7, 8, 80]);
});

test('port of a task: the label, else the only port of the image, else 80 among several', (t) => {
  t.is(portOfTask({ port: 3000 }, [80]), 3000);
  t.is(portOfTask({ port: 3000 }, undefined), 3000);
  t.is(portOfTask({}, [8080]), 8080);
  t.is(portOfTask({}, [22, 80, 443]), 80);
  for (const ports of [[], [3000, 9090], undefined]) t.is(portOfTask({}, ports), undefined);
});

test('port of a task: the error names the ports and the label', (t) => {
  t.regex(whyNoPort([]), /exposes no TCP port: set the label shoal\.http\.port /);
  t.regex(whyNoPort([3000, 9090], 'api'), /\(3000, 9090\): set the label shoal\.http\.api\.port /);
});

test("address of a task: the ingress node's own among its mesh addresses, or its node's address", (t) => {
  t.is(addressOfTask({ meshAddr: '100.64.32.16' }, 19), '100.64.32.19');
  t.is(addressOfTask({ hostAddr: '10.90.0.2' }, 19), '10.90.0.2');
  t.is(addressOfTask({}, 19), undefined);
});
