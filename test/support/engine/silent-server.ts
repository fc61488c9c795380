import { closeSync, mkdirSync, openSync } from 'node:fs';
import { unmountUnder } from '#agent/core/linux/files/mounts.ts';
import { mount } from '#agent/core/linux/sys.ts';

/**
 * Mounts a FUSE file system whose server never answers: calls on it wait like those on an NFS mount without a server.
 * Disposal makes them fail.
 */
export function mountSilentServer(folder: string): Disposable {
  mkdirSync(folder, { recursive: true });
  const fd = openSync('/dev/fuse', 'r+');
  mount('silent', folder, 'fuse', 0, `fd=${fd},rootmode=40000,user_id=0,group_id=0,allow_other`);
  return {
    [Symbol.dispose]: () => {
      closeSync(fd);
      unmountUnder(folder);
    },
  };
}
