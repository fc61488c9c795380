import test from 'ava';
import { parseMountOptions, serverOf, withAddress } from '#agent/core/linux/files/volume-mount.ts';
import { MS } from '#agent/core/linux/sys.ts';

test('mount options: flags and propagation are taken out, and the last of two opposites counts', (t) => {
  t.deepEqual(parseMountOptions('defaults,ro,noexec,vers=4,rw,rshared,nosuid,constructor'.split(',')), {
    flags: MS.NOEXEC | MS.NOSUID,
    propagation: MS.SHARED | MS.REC,
    data: ['vers=4', 'constructor'],
  });
});

test('mount options: the server is that of addr, or else that of the device', (t) => {
  const host = (type: string, device: string, ...data: string[]) => serverOf(type, device, data)?.host;
  t.is(host('nfs', 'other:/export', 'clientaddr=10.0.0.2', 'addr=nas'), 'nas');
  t.is(host('nfs4', 'nas:/export'), 'nas');
  t.is(host('nfs', '[fd00::1]:/export'), 'fd00::1');
  t.is(host('cifs', '//nas/share'), 'nas');
  t.is(host('cifs', '//nas/share', 'ip=10.0.0.1'), '10.0.0.1');
  t.is(host('nfs', ':/export'), undefined);
  t.is(host('tmpfs', 'nas:/export', 'addr=nas'), undefined);
});

test('mount options: the name of a server becomes its address', async (t) => {
  t.deepEqual(await withAddress('nfs', ':/export', ['vers=4', 'addr=localhost']), [
    'addr=127.0.0.1',
    'vers=4',
  ]);
  t.deepEqual(await withAddress('cifs', '//localhost/share', ['password=a', '', 'b']), [
    'addr=127.0.0.1',
    'password=a',
    '',
    'b',
  ]);
});
