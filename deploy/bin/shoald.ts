import { checkNodeNetwork } from '#agent/net/open.ts';
import { messageOf } from '#proto/base/errors.ts';
import { checkOpts } from '../node/config/check-opts.ts';
import { type ReadOpts, readFlags } from '../node/config/flags.ts';
import { runDaemon } from '../node/daemon.ts';
import { removeEverything, removeNetwork } from '../node/remove-everything.ts';
import { stopContainers } from '../node/shutdown.ts';

function read(): ReadOpts {
  const config = readFlags(process.argv.slice(2));
  // A wrong setting must not prevent the removal of a daemon or the stop of its containers.
  const { removeEverything: all, removeNetwork: network, stopContainers: containers } = config.commands;
  if (!all && !network && !containers) checkOpts(config.opts);
  return config;
}

/** `shoal upgrade apply` runs this with the new package on every node before it installs one. */
function reportValid({ opts, ignored }: Pick<ReadOpts, 'opts' | 'ignored'>): void {
  checkNodeNetwork(opts);
  for (const { setting, because } of ignored) console.error(`shoald: ${setting} has no effect: ${because}`);
  console.log('configuration OK');
}

try {
  const { commands, ...config } = read();
  if (commands.validate) reportValid(config);
  else if (commands.removeEverything) await removeEverything(config.opts, commands);
  else if (commands.removeNetwork) await removeNetwork(config.opts);
  else if (commands.stopContainers) await stopContainers(config.opts);
  else await runDaemon(config, read);
  process.exit(0);
} catch (error) {
  console.error(`shoald: ${messageOf(error)}`);
  process.exit(1);
}
