import { ShoalError } from '#proto/base/errors.ts';
import type { AttachmentRequest } from '../../../core/networks/node-network.ts';
import { ROUTE_DEVICE } from '../names.ts';
import { type AttachmentRecord, deviceOf } from '../sandbox-record.ts';

/** Interfaces that a container has, or may get later, besides those of its networks. */
const OTHER_DEVICES = ['lo', 'gw0', ROUTE_DEVICE];

interface DeviceFacts {
  /** The container's attachments so far. */
  readonly others: readonly AttachmentRecord[];
  /** The names that any of its networks requests. They are not given to another network. */
  readonly requested: readonly string[];
  readonly prefix: string | undefined;
}

/** Chooses the number and name of a container's interface. Throws CONFLICT, in Docker's words, if the name is taken. */
export function chooseDevice(
  wanted: AttachmentRequest,
  { others, requested, prefix = 'eth' }: DeviceFacts,
): Pick<AttachmentRecord, 'number' | 'device'> {
  const taken = [...OTHER_DEVICES, ...others.map(deviceOf)];
  if (wanted.device !== undefined && taken.includes(wanted.device))
    throw new ShoalError('CONFLICT', `error renaming interface to "${wanted.device}": file exists`);
  const number = firstFree((each) => others.some((on) => on.number === each));
  const device =
    wanted.device ?? `${prefix}${firstFree((each) => [...taken, ...requested].includes(`${prefix}${each}`))}`;
  return device === deviceOf({ number }) ? { number } : { number, device };
}

function firstFree(isTaken: (number: number) => boolean): number {
  let number = 0;
  while (isTaken(number)) number++;
  return number;
}
