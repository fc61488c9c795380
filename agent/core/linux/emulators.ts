import { maybeReadText } from './files/maybe-read.ts';
import { pathsIn } from './files/mounts.ts';

const FOLDER = '/proc/sys/fs/binfmt_misc';
/** Position of the architecture in the header of an ELF file, and its values (elf.h, e_machine). */
const MACHINE_AT = 18;
const MACHINES: Readonly<Record<string, string>> = {
  '386': '0300',
  amd64: '3e00',
  arm: '2800',
  arm64: 'b700',
  loong64: '0201',
  mips64le: '0800',
  ppc64le: '1500',
  riscv64: 'f300',
  s390x: '0016',
};

/** True if the kernel runs programs of this architecture (GOARCH) with an emulator, also in containers. */
export function hasEmulatorFor(architecture: string, folder = FOLDER): boolean {
  // Without binfmt_misc, the folder is empty or missing.
  return pathsIn(folder).some((path) => emulates(maybeReadText(path, 'latin1') ?? '', architecture));
}

/** True if a binfmt_misc entry emulates this architecture and has the flag F, which containers need. Pure. */
export function emulates(entry: string, architecture: string): boolean {
  const magic = /^magic ([0-9a-f]+)$/m.exec(entry)?.[1] ?? '';
  const machine = magic.slice(MACHINE_AT * 2, MACHINE_AT * 2 + 4);
  const isOn = entry.startsWith('enabled') && /^flags: \w*F/m.test(entry) && /^offset 0$/m.test(entry);
  return isOn && magic.startsWith('7f454c46') && machine === MACHINES[architecture];
}
