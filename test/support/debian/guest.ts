import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { waitFor } from '../wait-for.ts';
import type { Fleet } from './fleet.ts';
import { guestRoot } from './root-folder.ts';

const BOOT_MS_MAX = 10 * 60_000;

interface Guest extends AsyncDisposable {
  /** Resolves when root can log in. */
  booted(): Promise<void>;
}

/** Runs in a copy of the root folder: ADDRESS, then the package and the public key as files in it. */
const PREPARE = `
  unset TMPDIR; cd /; dpkg -i shoal.deb; rm shoal.deb
  systemctl disable shoal.service shoal.socket haproxy.service
  install -D -m 644 key.pub ~root/.ssh/authorized_keys
  echo guest >/etc/hostname; : >/etc/resolv.conf; : >/etc/apt/sources.list
  printf '[Match]\\nName=eth0\\n[Network]\\nAddress=%s/24\\n' "$0" >/etc/systemd/network/eth0.network
  systemctl enable systemd-networkd
  systemctl mask ldconfig.service systemd-hwdb-update.service systemd-journal-catalog-update.service getty@.service serial-getty@.service apt-daily.timer
  find /etc/apparmor.d -maxdepth 1 -type f ! -name crun -delete
  mktirfs -o /boot/first-root -m no -M no --include-modules=virtio_pci,virtio_blk,ext4 "$(ls /lib/modules)"`;

/**
 * Starts Debian's own kernel under emulation, in the network of the servers, with Shoal installed but not started. It has what the
 * machine of the tests may lack: WireGuard, AppArmor and control groups of version 2. It says nothing about speed.
 */
export async function startGuest(
  { lan, laptop }: Fleet,
  address: string,
  deb: string,
  { memory = '2G' } = {},
): Promise<Guest> {
  const [root, disk] = [join(lan.folder, 'guest'), join(lan.folder, 'guest.disk')];
  await lan.mountMemory(root);
  await runCommand(['cp', '-aT', await guestRoot(), root]);
  await runCommand(['cp', deb, join(root, 'shoal.deb')]);
  await runCommand(['cp', join(laptop.home, 'key.pub'), root]);
  const inRoot = 'mount -t proc proc "$0/proc" && exec chroot "$0" sh -euc "$1" "$2"';
  await runCommand(['unshare', '--mount', '--net', 'sh', '-c', inRoot, root, PREPARE, address]);
  await runCommand(['mke2fs', '-q', '-t', 'ext4', '-d', root, disk, '12G']);
  await runCommand(
    [...lan.enter, 'ip', '-batch', '-'],
    'tuntap add guest mode tap\nlink set guest master lan up',
  );
  const kernel = readdirSync(join(root, 'boot')).find((name) => name.startsWith('vmlinuz')) ?? '';
  const [program, ...args] = [
    ...[...lan.enter, 'setpriv', '--pdeathsig', 'KILL', 'qemu-system-x86_64'],
    ...'-M q35 -accel tcg -cpu qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt -nodefaults -display none'.split(' '),
    ...['-m', memory],
    ...['-kernel', join(root, 'boot', kernel), '-initrd', join(root, 'boot/first-root')],
    ...[
      '-append',
      'root=/dev/vda rw quiet net.ifnames=0 mitigations=off systemd.default_timeout_start_sec=900',
    ],
    ...['-drive', `file=${disk},format=raw,if=virtio,cache=unsafe`, '-device', 'virtio-rng-pci'],
    ...[
      '-netdev',
      'tap,id=lan,ifname=guest,script=no,downscript=no',
      '-device',
      'virtio-net-pci,netdev=lan,romfile=',
    ],
  ];
  const qemu = spawn(program as string, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  const ended = once(qemu, 'exit');
  return {
    async booted() {
      await waitFor(
        'the guest has booted',
        () => laptop.output('ssh', `root@${address}`, 'true'),
        BOOT_MS_MAX,
      );
    },
    async [Symbol.asyncDispose]() {
      qemu.kill('SIGKILL');
      await ended;
    },
  };
}
