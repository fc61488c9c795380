import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import type { DebianServer } from './debian-server.ts';

const REPO = join(import.meta.dirname, '../../..');
const USER = 1000;
const HOME = '/user';
const REPLACED =
  'coreutils sed grep findutils diffutils tar gzip mawk bash dash util-linux perl-base apt dpkg';
/** BusyBox has a dpkg and an ar of its own, which a Mac or Alpine has not. */
const USE_BUSYBOX = `apt-get install busybox
  rm -rf $(dpkg -L ${REPLACED} | grep -E '^/usr/s?bin/') /usr/bin/awk /usr/bin/python3* /var/lib/dpkg /etc/apt /etc/debian_version
  for name in $(busybox --list | busybox grep -vE '^(dpkg.*|ar)$'); do [ -e "/usr/bin/$name" ] || busybox ln -sf busybox "/usr/bin/$name"; done`;

export type Tools = 'GNU' | 'BusyBox';

/** The user of a machine with the files of `laptopRoot`, who has no sudo, an SSH key, and Shoal's sources in ~/shoal. */
export class BareLaptop {
  readonly machine: DebianServer;

  private constructor(machine: DebianServer) {
    this.machine = machine;
  }

  static async open(machine: DebianServer, tools: Tools): Promise<BareLaptop> {
    const laptop = new BareLaptop(machine);
    await machine.run(`useradd -m -d ${HOME} -u ${USER} user`);
    await laptop.output('mkdir -m 700 .ssh; ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519');
    await laptop.copySources();
    if (tools === 'BusyBox') await machine.run(USE_BUSYBOX);
    return laptop;
  }

  /** Takes the files as they are now, committed or not, and nothing that Git ignores. */
  async copySources(): Promise<void> {
    const pack =
      'cd "$0"; git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | "$@"';
    await runCommand([
      'sh',
      '-ec',
      pack,
      REPO,
      ...this.commandFor('set -e; rm -rf shoal; mkdir shoal; tar -x -C shoal'),
    ]);
  }

  /** Returns a command of this machine that runs a script as after the user's login. */
  commandFor(script: string): [string, ...string[]] {
    const env = [`HOME=${HOME}`, 'USER=user', 'TERM=dumb', 'PATH=/usr/local/bin:/usr/bin:/bin'];
    return [
      ...this.machine.enter,
      `--setuid=${USER}`,
      `--setgid=${USER}`,
      'env',
      '-i',
      ...env,
      'sh',
      '-c',
      `cd || exit; . ./.profile; ${script}`,
    ];
  }

  /** Returns the output of a script. Throws at the first command that fails. */
  async output(script: string, input?: string): Promise<string> {
    return (await runCommand(this.commandFor(`set -e; ${script}`), input)).trim();
  }
}
