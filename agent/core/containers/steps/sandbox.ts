import { closeSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { CoreModules } from '../../core-modules.ts';
import { accountsIn } from '../../files/accounts.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import { hostsFile } from '../../networks/etc-files.ts';
import { bindMount } from '../../oci/mounts.ts';
import { resolveUser } from '../../oci/user.ts';
import { BundleWriter, hostGatewaysOf } from '../bundle.ts';
import type { ContainerConfig } from '../container-types.ts';
import { setAttributes } from '../memory-files.ts';

/*
 * BuildKit runs steps in a sandbox that differs from a container: /etc/hosts and /etc/resolv.conf are read-only,
 * /etc/hostname is a file of the image like any other, and there is no /.dockerenv.
 */

export const SANDBOX_HOSTNAME = 'buildkitsandbox';

const MOUNTED_FILES = ['hosts', 'resolv.conf'];

/** Creates the lowest layer of sandboxes, with the mount points that each one needs, and returns its path. */
export function sandboxMountPoints(dataRoot: string): string {
  const root = join(dataRoot, 'sandbox-mount-points');
  for (const folder of ['dev', 'etc', 'proc', 'sys'])
    mkdirSync(join(root, folder), { recursive: true, mode: 0o755 });
  for (const file of MOUNTED_FILES) closeSync(openSync(join(root, 'etc', file), 'a', 0o644));
  return root;
}

/** Creates the missing folders of the working directory for the step's user. No process runs in `root` yet. */
function makeWorkdir(root: string, { WorkingDir = '/', User = '' }: ContainerConfig): void {
  if (User === '') return;
  const missing: string[] = [];
  for (let path = pathInRoot(root, WorkingDir); !existsSync(path); path = dirname(path))
    missing.unshift(path);
  if (missing.length === 0) return;
  const { uid, gid } = resolveUser(User, [], accountsIn(root));
  for (const path of missing) {
    mkdirSync(path);
    setAttributes(path, { uid, gid, mode: 0o755 }, undefined);
  }
}

export class SandboxBundleWriter extends BundleWriter {
  readonly #core: CoreModules;

  constructor(core: CoreModules) {
    super(core);
    this.#core = core;
  }

  override write(...[spec, prepared]: Parameters<BundleWriter['write']>): Promise<void> {
    const folder = this.#core.runtime.bundle(spec.id);
    // The daemon's user cannot create files through the mapped mount of a user namespace; crun then makes the folder.
    if (!this.#core.userNamespace) makeWorkdir(join(folder, 'rootfs'), spec.config);
    const readOnly = MOUNTED_FILES.map((file) =>
      bindMount(join(folder, file), `/etc/${file}`, ['rbind', 'rprivate', 'ro']),
    ).filter(({ destination }) => !spec.mounts.some((own) => own.destination === destination));
    return super.write(spec, { ...prepared, mounts: [...readOnly, ...prepared.mounts] });
  }

  override writeEtcFiles(...[spec, network]: Parameters<BundleWriter['writeEtcFiles']>): void {
    super.writeEtcFiles(spec, network);
    const folder = this.#core.runtime.bundle(spec.id);
    const own = `127.0.0.1\tlocalhost ${this.hostnameOf(spec)}\n::1\tlocalhost ip6-localhost ip6-loopback`;
    const facts = { host: true, addresses: [], hostGateways: hostGatewaysOf(this.#core) };
    writeFileSync(join(folder, 'hosts'), hostsFile(spec, facts, own));
    rmSync(join(folder, 'hostname'), { force: true });
  }
}
