import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';

/** Returns a log that reports a controller that throws or plans without end. The leader only logs that, and goes on. */
export function checkingControllers(log: Log, violate: (violation: string) => void): Log {
  return {
    debug: (message, fields) => log.debug(message, fields),
    info: (message, fields) => log.info(message, fields),
    warn: (message, fields) => log.warn(message, fields),
    error(message, fields) {
      log.error(message, fields);
      if (message.includes('controller')) violate(`leader: ${message}: ${messageOf(fields?.['err'] ?? '')}`);
    },
    child: (name) => checkingControllers(log.child(name), violate),
  };
}
