import { existsSync, readFileSync } from 'node:fs';
import { runProgram } from '#agent/core/linux/processes/program.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeSelf } from '#proto/types/assignments.ts';
import type { NodeDescription } from '#proto/types/objects.ts';

/** Debian's and Ubuntu's packages create it. */
const REBOOT_REQUIRED = '/run/reboot-required';
/** The position of `starttime` in /proc/PID/stat, counted from the field after the name. */
const START_TIME_FIELD = 19;

/**
 * Only a daemon that is a service of systemd may reboot its machine: others run in containers, or in a cluster of `shoal up`.
 * The start of the first process is part of the id, because a server that is a container has the boot id of its host.
 */
function bootId(): string | undefined {
  if (process.env['SYSTEMD_EXEC_PID'] !== String(process.pid)) return undefined;
  const fields = readFileSync('/proc/1/stat', 'latin1').split(') ').at(-1)?.split(' ');
  return `${readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()}/${fields?.[START_TIME_FIELD]}`;
}

export function describeBoot(): Pick<NodeDescription, 'bootId' | 'needsReboot'> {
  const id = bootId();
  return id === undefined ? {} : { bootId: id, ...(existsSync(REBOOT_REQUIRED) && { needsReboot: true }) };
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
