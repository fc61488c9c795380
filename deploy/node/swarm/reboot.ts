import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { release, uptime } from 'node:os';
import { join } from 'node:path';
import { runProgram } from '#agent/core/linux/processes/program.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeSelf } from '#proto/types/assignments.ts';
import type { NodeDescription } from '#proto/types/objects.ts';

/** Ubuntu's packages create it. Debian's kernels do so only if unattended-upgrades is installed. */
const REBOOT_REQUIRED = '/run/reboot-required';
/** The position of `starttime` in /proc/PID/stat, counted from the field after the name. */
const START_TIME_FIELD = 19;
const TICK_MS = 10;

/**
 * Only a daemon that is a service of systemd may reboot its machine: others run in containers, or in a cluster of `shoal up`.
 * The start of the first process is part of the id, because a server that is a container has the boot id of its host.
 */
function bootId(): string | undefined {
  if (process.env['SYSTEMD_EXEC_PID'] !== String(process.pid)) return undefined;
  return `${readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()}/${initStartTicks()}`;
}

function initStartTicks(): number {
  return Number(readFileSync('/proc/1/stat', 'latin1').split(') ').at(-1)?.split(' ')[START_TIME_FIELD]);
}

/**
 * Whether the running kernel or a newer one was installed in `folder` since the boot. One that was there before does not count:
 * the boot loader has passed it over, and would do so again.
 */
export function hasNewKernel(folder: string, running: string, bootedAtMs: number): boolean {
  const sortable = (name: string): string => name.replace(/\d+/g, (digits) => digits.padStart(9, '0'));
  return globSync('vmlinuz-[0-9]*', { cwd: folder })
    .filter((name) => sortable(name) >= sortable(`vmlinuz-${running}`))
    .some((name) => (statSync(join(folder, name), { throwIfNoEntry: false })?.ctimeMs ?? 0) > bootedAtMs);
}

function needsReboot(): boolean {
  const bootedAtMs = Date.now() - uptime() * 1_000 + initStartTicks() * TICK_MS;
  return existsSync(REBOOT_REQUIRED) || hasNewKernel('/boot', release(), bootedAtMs);
}

export function describeBoot(): Pick<NodeDescription, 'bootId' | 'needsReboot'> {
  const id = bootId();
  return id === undefined ? {} : { bootId: id, ...(needsReboot() && { needsReboot: true }) };
}

/** Returns the function that reboots the machine when the managers ask for it. */
export function rebootWhenAsked({
  conditions,
  log,
}: {
  readonly conditions: ConditionReporter;
  readonly log: Log;
}): (self: NodeSelf) => void {
  let asked: string | undefined;
  const reboot = async (): Promise<void> => {
    log.info('rebooting this machine, as the managers ask');
    const { code, stderr } = await runProgram('systemctl', ['reboot']);
    if (code !== 0) throw new Error(stderr.trim());
  };
  return ({ endsBoot }) => {
    if (endsBoot === asked) return;
    asked = endsBoot;
    conditions.clear(ConditionKind.RebootFailed);
    if (endsBoot === undefined || endsBoot !== bootId()) return;
    reboot().catch((error: unknown) =>
      conditions.set(ConditionKind.RebootFailed, `systemctl reboot: ${messageOf(error)}`),
    );
  };
}
